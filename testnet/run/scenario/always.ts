/** Checks that must hold at all times: they are repeated during all later steps of a scenario. */
import { setTimeout as sleep } from "node:timers/promises";
import { plural } from "../../../src/cli/format.ts";
import { activeFaults } from "../../lab/faults/active-faults.ts";
import { readHistory } from "../../lab/record/history-file.ts";
import { lastLogLine } from "../../lab/processes/log-end.ts";
import { programExit } from "../../lab/processes/program.ts";
import { readRecord } from "../../lab/record/testnet.ts";
import { nodeState } from "../../lab/processes/nodes.ts";
import type { CheckResult } from "./check-result.ts";
import type { Evidence } from "./evidence.ts";
import type { ModelAction } from "./parse.ts";

const pauseMsMin = 100;
/** Checks take a quarter of the time at most: those of long histories keep this process busy. */
const pausePerCheck = 3;

/** One check. The last one is made when all later steps are done. */
export type RepeatedCheck = (isLast: boolean) => Promise<CheckResult>;

/** Repeats the check until it fails or `done` aborts, and once more then. A failure names the faults of that moment. */
export async function runAlways(
  check: RepeatedCheck,
  dir: string,
  done: AbortSignal,
): Promise<CheckResult> {
  for (let runs = 1; ; runs++) {
    const startedAt = performance.now();
    const isLast = done.aborted;
    const result = await check(isLast);
    const { ok, seen } = result;
    if (result.inconclusive) return result;
    if (!ok)
      return { ...result, seen: seen.replace(/:?$/m, (end) => ` (${faultsText(dir)})${end}`) };
    if (isLast) return { ...result, seen: seen === "" ? `held ${plural(runs, "time")}` : seen };
    await sleep(pauseAfter(startedAt), undefined, { signal: done }).catch(() => undefined); // one more run follows
  }
}

/** How many milliseconds to pause after a check that began at `startedAt`. */
export function pauseAfter(startedAt: number): number {
  return Math.max(pauseMsMin, pausePerCheck * (performance.now() - startedAt));
}

export function injectedFaultTexts(dir: string): string[] {
  const { record } = readRecord(dir);
  const faults = activeFaults(record, record.nodes.map(nodeState));
  return faults.filter(({ kind }) => kind !== "ended").map(({ label }) => label);
}

function faultsText(dir: string): string {
  const faults = injectedFaultTexts(dir);
  return faults.length === 0 ? "no fault at that time" : `during ${faults.join(", ")}`;
}

/** Fails when the program on a node has ended, though no command has killed it. `startedAt` is that of the scenario. */
export function programCheck(dir: string, startedAt: number): RepeatedCheck {
  return async () => {
    const { nodes } = readRecord(dir).record;
    const ended = nodes.find((node) => node.program !== null && programExit(node) !== undefined);
    if (ended === undefined) return { ok: true, seen: "" };
    const after = `after ${((performance.now() - startedAt) / 1_000).toFixed(1)} s`;
    const how = [programExit(ended), lastLogLine(ended)].filter(Boolean).join(": ");
    return {
      ok: false,
      seen: `the program on node ${ended.index} exited unexpectedly ${after}: ${how}`,
    };
  };
}

/**
 * Checks the history while clients still write it. What contradicts a model does so whatever follows, but for one case: two
 * attempts to `lead` at once, of which one will `fail`. So a contradiction counts when the next check finds it too.
 */
export function growingHistoryCheck(action: ModelAction, evidence: Evidence): RepeatedCheck {
  let wasWrong = false;
  return async (isLast) => {
    if (isLast) return evidence.checkModel(action);
    const result = await checkSoFar(action, evidence);
    const isWrong = !result.ok;
    if (isWrong && wasWrong) return result;
    wasWrong = isWrong;
    return { ok: true, seen: "" };
  };
}

/** A history without a verdict, such as an empty one, may have one later. The last check reports it otherwise. */
async function checkSoFar(action: ModelAction, { dir, checks }: Evidence): Promise<CheckResult> {
  try {
    const problems = await checks.run("findProblems", readHistory(dir), action.model, action);
    return { ok: problems.length === 0, seen: problems.join("\n") };
  } catch {
    return { ok: true, seen: "" };
  }
}
