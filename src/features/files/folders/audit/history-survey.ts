/** The part of a survey that looks for late writes to the files in history, which the engine does only hourly. */
import { createYielder } from "../../../../core/concurrency.ts";
import { historyDirectory, type Scanned } from "../disk/folder-disk.ts";
import { hasChanged, strayAt, untouchedUntilMs } from "../engine/history-files.ts";
import { folderLimits } from "../limits.ts";
import type { AuditDeps } from "./parts.ts";
import type { Rereading, Unchanged } from "./rereading.ts";

/**
 * Resolves with the files whose stat data has changed or is unknown, and hands the others to `rereading`. Call it before the directories
 * are surveyed, since the engine can move such a file there at any time.
 */
export async function surveyHistory(
  { clock, disk, index }: AuditDeps,
  rereading: Rereading,
): Promise<string[]> {
  const [{ children, problem }] = (await disk.scan([{ path: historyDirectory }])) as [Scanned];
  if (problem !== undefined) throw new Error(`${historyDirectory}: ${problem}`);
  const files = new Map(children);
  const breathe = createYielder(clock);
  const late: string[] = [];
  const unchanged: Unchanged[] = [];
  for (const [path, past] of index.allHistory()) {
    if (files.size === 0) break;
    await breathe();
    const found = files.get(past.file!);
    if (found === undefined) continue;
    files.delete(past.file!);
    if (found.kind === "unknown" || hasChanged(found, past)) late.push(past.file!);
    else unchanged.push({ ...past, path, found });
  }
  for (const [file, found] of files) {
    const stray = strayAt(file);
    if (stray === undefined || found.kind === "absent") continue;
    if (found.kind === "unknown" || found.stat.mtimeMs > untouchedUntilMs(stray)) late.push(file);
  }
  // A small folder can have a large history, so settled files in it have a budget of their own.
  const bytes = unchanged.reduce((sum, { stat }) => sum + (stat?.size ?? 0), 0);
  const skipsSettled = bytes > folderLimits.surveyedBytesMax && (await rereading.readsSettled());
  if (skipsSettled) rereading.isComplete = false;
  await rereading.add(unchanged.filter(({ stat }) => !skipsSettled || !stat?.isSettled));
  return late;
}
