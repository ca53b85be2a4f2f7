/**
 * Keeps the periodic checks that go over all paths or all history out of a large folder's start. A clean stop notes how long they may
 * wait, which is less than they would have waited without the stop. After a crash there is no note, so they run at once.
 */
import { toCoterieError } from "../../../../core/errors.ts";
import { folderLimits } from "../limits.ts";
import { needsFirstScan } from "../model/phase.ts";
import { folderTables, JsonTable, writeUnlessFull } from "../store/json-table.ts";
import type { Parts } from "./assemble.ts";

const delayKey = "checksInMs";

const notesOf = ({ index }: Parts): JsonTable<number> =>
  new JsonTable(index.store, folderTables.meta);

export function startChecks(parts: Parts): void {
  const { history, index, uncovered, verifier } = parts;
  const notes = notesOf(parts);
  const delayMs = notes.get(delayKey);
  // A note that stayed would postpone the checks after each crash.
  const isTaken =
    delayMs !== undefined && writeUnlessFull(index.store, () => notes.set(delayKey, undefined));
  if (!isTaken || needsFirstScan(index.meta)) return verifier.scrub();
  for (const part of [history, uncovered, verifier]) part.postpone(delayMs);
}

/** Call it when an open folder has stopped. Its store may be closed already. */
export function postponeChecks(parts: Parts): void {
  const { clock, history, log, verifier } = parts;
  const leftMs = Math.floor(Math.min(history.dueMs, verifier.dueMs) - clock.monotonicMs());
  const delayMs = Math.min(leftMs - folderLimits.restartCountsMs, folderLimits.postponedMsMax);
  try {
    if (delayMs > 0 && isLarge(parts)) notesOf(parts).set(delayKey, delayMs);
  } catch (error) {
    log.debug("could not postpone a folder's checks", { reason: toCoterieError(error).message });
  }
}

function isLarge({ index }: Parts): boolean {
  const { checkedAtStartMax } = folderLimits;
  const past = [...index.allHistory().take(checkedAtStartMax + 1)];
  return index.totals.files + past.length > checkedAtStartMax;
}
