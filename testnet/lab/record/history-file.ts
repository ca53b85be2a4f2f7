/** Where the clients of a program under test write their operations; see `checkers/history.ts`. */
import { existsSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { humanBytes } from "../../../src/cli/format.ts";
import { CoterieError } from "../../../src/core/errors.ts";
import { renameSync } from "../../../src/host/platform/files/rename.ts";
import { testnetLimits } from "../limits.ts";

export const historyFileName = "history.jsonl";
export const journalFileName = "messages.jsonl";
export const stopWritesFileName = "stop-writes";
/** Histories of testnets that were in the folder before. */
export const keptHistory = /^history-.*\.jsonl$/;

export function historyPath(dir: string): string {
  return join(dir, historyFileName);
}

/** While this file exists, the clients of an eventually consistent program should only read. */
export function stopWritesPath(dir: string): string {
  return join(dir, stopWritesFileName);
}

/** The messages of Maelstrom programs; see `maelstrom/message-journal.ts`. */
export function journalPath(dir: string): string {
  return join(dir, journalFileName);
}

/** Where the beginning of a log or journal is kept when it first reaches its limit. */
export function firstPartPath(path: string): string {
  return `${path}.first`;
}

export function hasHistory(dir: string): boolean {
  return existsSync(historyPath(dir));
}

function isTooLarge(dir: string): boolean {
  return statSync(historyPath(dir)).size > testnetLimits.historyBytesMax;
}

/** The whole lines of the history: clients may be writing another one. Throws `NOT_FOUND` or `TOO_LARGE`. */
export function readHistory(dir: string): string {
  if (!hasHistory(dir)) {
    throw new CoterieError("NOT_FOUND", "no client has written to the file COTERIE_HISTORY");
  }
  if (isTooLarge(dir)) {
    const message = `a history must be at most ${humanBytes(testnetLimits.historyBytesMax)}`;
    throw new CoterieError("TOO_LARGE", message, { hint: "record fewer operations" });
  }
  const text = readFileSync(historyPath(dir), "utf8");
  return text.slice(0, text.lastIndexOf("\n") + 1);
}

/** Puts the history where it survives `down` and the next `up`. Returns its path, or undefined if no client wrote to it. */
export function keepHistory(dir: string): string | undefined {
  const path = historyPath(dir);
  if (!existsSync(path)) return undefined;
  if (!isTooLarge(dir) && !readFileSync(path, "utf8").includes('"invoke"')) return undefined;
  const kept = join(dir, `history-${timeInName(new Date())}.jsonl`);
  renameSync(path, kept);
  return kept;
}

/** Such as `2026-03-01T12-30-00`. */
export function timeInName(time: Date): string {
  return time.toISOString().slice(0, 19).replaceAll(":", "-");
}
