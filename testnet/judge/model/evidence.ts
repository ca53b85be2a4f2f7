/** What `chaos` and `soak` must observe, so that finding no loss means something. */
import { Option } from "commander";
import { CoterieError } from "../../../src/core/errors.ts";
import type { OperationCounts } from "../checkers/inconclusive.ts";
import { lastLogLine } from "../../lab/processes/log-end.ts";
import { type LiveTestnet, processState } from "../../lab/processes/nodes.ts";
import type { NodeRecord } from "../../lab/record/schema.ts";
import { tally } from "./load.ts";
import type { Workload } from "./workload.ts";

export function allowInconclusiveOption(): Option {
  return new Option(
    "--allow-inconclusive",
    "pass even if a node takes no writes before or after the faults",
  );
}

export function inconclusiveError(reason: string): CoterieError {
  return new CoterieError("INCONCLUSIVE", `the run is inconclusive: ${reason}`, {
    hint: "--allow-inconclusive accepts such a run",
  });
}

/** Writes each kind of data on each node. Resolves with null, or says who took no write in time. */
export async function whyNoProgress(
  testnet: LiveTestnet,
  loads: readonly Workload[],
  when: "before" | "after",
  wait: { readonly timeoutMs: number; readonly signal: AbortSignal },
): Promise<string | null> {
  for (const node of testnet.record().nodes) {
    for (const load of loads) {
      if (await load.writeOne(node.index, wait)) continue;
      const what = `no write to ${load.kind} data within ${wait.timeoutMs / 1_000} s`;
      return withLog(node, `${when} the faults, node ${node.index} acknowledged ${what}`);
    }
  }
  return null;
}

/** Call it before each fault and before healing, since those would hide a crash. */
export function crashesOf(testnet: LiveTestnet): string[] {
  const ended = testnet.record().nodes.filter(({ process }) => processState(process) === "ended");
  return ended.map((node) => withLog(node, `the daemon of node ${node.index} exited by itself`));
}

function withLog(node: NodeRecord, text: string): string {
  const line = lastLogLine(node);
  return line === "" ? text : `${text}; its log ends with: ${line}`;
}

/** Only a refused change of a file has surely failed. A daemon may apply what it did not acknowledge. */
export function countWrites(loads: readonly Workload[]): OperationCounts {
  const { acknowledged, unanswered } = tally(loads);
  const failed = tally(loads.filter(({ kind }) => kind === "folder")).unanswered;
  return { ok: acknowledged, failed, unknown: unanswered - failed };
}
