/** Finds programs and daemons that have failed by themselves. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { escapeText } from "../../../src/cli/format.ts";
import { CoterieError } from "../../../src/core/errors.ts";
import type { NodeRecord } from "../record/schema.ts";
import { lastLogLine, logEnd } from "./log-end.ts";
import { isBeingKilled, processState } from "./nodes.ts";
import { programExit } from "./program.ts";

export type Crash = { readonly pid: number; readonly text: string };

export function findCrashes(nodes: readonly NodeRecord[]): Crash[] {
  return nodes.flatMap((node) => [...daemonCrash(node), ...programCrash(node)]);
}

/** Describes the daemons of these nodes that have crashed, or returns undefined. Unless they `mayStop`, any exit counts. */
export function daemonCrashText(nodes: readonly NodeRecord[], mayStop = true): string | undefined {
  const texts = nodes.flatMap((node) => daemonCrash(node, mayStop)).map(({ text }) => text);
  return texts.length === 0 ? undefined : texts.join("; ");
}

/** Throws `SCENARIO_FAILED` if the daemon of one of these nodes has crashed. */
export function checkDaemons(nodes: readonly NodeRecord[], options?: { hint: string }): void {
  const text = daemonCrashText(nodes);
  if (text !== undefined) throw new CoterieError("SCENARIO_FAILED", text, options);
}

/** A daemon that stops in an orderly way, as on `coterie down`, removes its `lock.pid`. */
function daemonCrash(node: NodeRecord, mayStop = true): Crash[] {
  if (node.process === null || isBeingKilled(node) || processState(node.process) !== "ended")
    return [];
  const { pid } = node.process;
  const lock = join(node.dataDir, "lock.pid");
  const wasAbrupt = existsSync(lock) && Number(readFileSync(lock, "utf8")) === pid;
  const hasCrashed = wasAbrupt || logEnd(node).includes("the store has failed");
  if (!hasCrashed && mayStop) return [];
  const what = hasCrashed ? "crashed" : "exited by itself";
  return [{ pid, text: withLog(`the daemon on node ${node.index} ${what}`, node) }];
}

/** A program that exits with 0 may have done its work. */
function programCrash(node: NodeRecord): Crash[] {
  if (node.program === null || isBeingKilled(node) || processState(node.program) !== "ended")
    return [];
  const exit = programExit(node) ?? "a signal";
  if (exit === "exit code 0") return [];
  const text = withLog(`the program on node ${node.index} crashed with ${exit}`, node);
  return [{ pid: node.program.pid, text }];
}

function withLog(text: string, node: NodeRecord): string {
  const line = escapeText(lastLogLine(node));
  return line === "" ? text : `${text}; its log ends with: ${line}`;
}
