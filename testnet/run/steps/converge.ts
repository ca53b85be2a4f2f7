import type { CommandContext } from "../../../src/cli/context.ts";
import { escapeText } from "../../../src/cli/format.ts";
import { CoterieError, exitCodes } from "../../../src/core/errors.ts";
import { checkDaemons } from "../../lab/processes/crashes.ts";
import { runInterruptibly } from "../../lab/processes/interruptible.ts";
import { type LiveNode, liveNodes, nodeState, selectedNodes } from "../../lab/processes/nodes.ts";
import { checkHasDaemons } from "../../lab/processes/program.ts";
import { formatNodeSet } from "../../lab/record/node-set.ts";
import type { NodeRecord, TestnetRecord } from "../../lab/record/schema.ts";
import { commandFor, openTestnet } from "../../lab/record/testnet.ts";
import { differenceLines } from "../../judge/evidence/differences.ts";
import type { Remark } from "../../judge/verdict/compare.ts";
import { uncheckedLines, waitForVerdict } from "../../judge/verdict/verdict.ts";

type ConvergeOptions = { readonly dir: string; readonly timeout?: number };

export async function converge(
  { out }: CommandContext,
  set: string | undefined,
  { dir, timeout: timeoutMs = 30_000 }: ConvergeOptions,
): Promise<number> {
  const { record } = openTestnet(dir);
  checkHasDaemons(
    record,
    "converge",
    "to run a check of your own, see: coterie testnet exec --help",
  );
  if (set === undefined) checkNoCrash(dir);
  const live = nodesToCompare(dir, record, set);
  return runInterruptibly(async (signal) => {
    const verdict = await waitForVerdict(live, { timeoutMs, signal });
    if (!verdict.agree) {
      if (set === undefined) checkNoCrash(dir);
      const lines = await differenceLines(live, verdict, signal);
      const message = `no agreement within ${timeoutMs / 1_000} s: ${lines.join(";\n  ")}`;
      throw new CoterieError("TIMEOUT", message, {
        hint: `is the network partitioned? see: ${commandFor(dir, "status")}`,
      });
    }
    const { answers, compared } = verdict;
    const { entries, digest } = answers[0]!;
    const nodes = answers.map(({ index }) => index);
    const tookMs = Math.round(verdict.tookMs);
    const unchecked = [...(set === undefined ? absences(record.nodes) : []), ...verdict.unchecked];
    if (out.json) await out.printJson({ tookMs, nodes, entries, digest, compared, unchecked });
    else
      await out.printWrapped(
        `${nodes.length} ${nodes.length === 1 ? "node agrees" : "nodes agree"} after ${tookMs} ms: ${entries} ${entries === 1 ? "entry" : "entries"}, digest ${digest.slice(0, 16)}`,
      );
    if (compared.length > 1) out.noteUnlessJson(`compared: ${escapeText(compared.join(", "))}`);
    for (const line of uncheckedLines({ unchecked })) out.noteUnlessJson(escapeText(line));
    return exitCodes.ok;
  });
}

function checkNoCrash(dir: string): void {
  checkDaemons(openTestnet(dir).record.nodes, {
    hint: `restart it with: ${commandFor(dir, "start NODE")}; or name the nodes to compare`,
  });
}

/** Throws `NOT_RUNNING` if there is none, or if one that was named does not run. */
function nodesToCompare(dir: string, record: TestnetRecord, set: string | undefined): LiveNode[] {
  const wanted = set === undefined ? record.nodes : selectedNodes(set, record);
  const live = liveNodes(wanted);
  if (set !== undefined && live.length < wanted.length) {
    throw new CoterieError("NOT_RUNNING", `not all of the nodes ${set} are running`, {
      hint: `see which with: ${commandFor(dir, "status")}`,
    });
  }
  if (live.length > 0) return live;
  throw new CoterieError("NOT_RUNNING", "no node of this testnet is running", {
    hint: `start them with: ${commandFor(dir, `start 0-${record.nodes.length - 1}`)}`,
  });
}

function absences(nodes: readonly NodeRecord[]): Remark[] {
  return [...Map.groupBy(nodes, nodeState)]
    .filter(([state]) => state !== "running")
    .map(([state, alike]) => ({
      data: `data on ${formatNodeSet(alike.map(({ index }) => index))}`,
      text: state,
    }));
}
