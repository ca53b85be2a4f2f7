/**
 * Brings items of a log back at their original positions. They go into checkpoints with their own timestamps, whose origin names their
 * writer. A checkpoint replaces its signer's entries in its range, so each is signed by a spare writer (run-writer.ts) that has none there.
 * A reader therefore still finds each signer's items in order, and 0.9.0 takes them for the signer's own.
 */
import { concatBytes, encodeUtf8 } from "../core/codec.ts";
import { equals } from "uint8arrays/equals";
import { CoterieError } from "../core/errors.ts";
import { limits } from "../core/limits.ts";
import { decodeEntry, type TimestampRange } from "../state/format/entry.ts";
import { originOf, withOrigin } from "../state/format/extensions.ts";
import type { State } from "../state/state.ts";
import type { EntryFilter, LiveEntry } from "../state/storage/live-entries.ts";
import { writersOf } from "../state/storage/sweep-rows.ts";
import type { KeyRef } from "../state/storage/tables.ts";
import { type DeferredWrite, entryOverheadBytesMax, epochField, epochOf } from "../state/write.ts";
import { crdtLimits } from "./limits.ts";
import {
  checkpointItemBytes,
  compareItems,
  encodeLogCheckpoint,
  itemsOf,
  type LogItem,
} from "./log.ts";

/** Items of one writer, in order. */
type Run = readonly LogItem[];

/** Groups items for checkpoints. An item that is larger than a checkpoint should be stays alone. */
export function* runsOf(items: Iterable<LogItem>): Generator<Run, void> {
  let run: LogItem[] = [];
  let bytes = 0;
  for (const item of items) {
    const [last, size] = [run.at(-1), checkpointItemBytes(item.body.length)];
    const fits =
      run.length < crdtLimits.logRestoredItemsMax &&
      bytes + size <= crdtLimits.logCheckpointBytesMax;
    if (last && !(fits && equals(last.writer, item.writer) && compareItems(last, item) < 0)) {
      yield run;
      [run, bytes] = [[], 0];
    }
    run.push(item);
    bytes += size;
  }
  if (run.length > 0) yield run;
}

const rangeOf = (run: Run): TimestampRange => ({ from: run[0]!.stamp, to: run.at(-1)!.stamp });

/** Yields a writer's checkpoints that overlap a range. They are sorted by their ends, and so also by their starts. */
function* overlapping(
  select: (filter: EntryFilter) => Iterable<LiveEntry>,
  writer: Uint8Array,
  { from, to }: TimestampRange,
): Generator<LiveEntry> {
  for (const row of select({ rows: "checkpoints", writer, from })) {
    if (row.range!.from > to) return;
    yield row;
  }
}

/** Returns the items that no undo has restored, or none before a revision. */
export function notRestored(state: State, keyRef: KeyRef, run: Run, before?: bigint): Run {
  let missing = run;
  const select = (filter: EntryFilter): Iterable<LiveEntry> => state.live(keyRef, filter);
  for (const signer of writersOf(
    state.reader(keyRef.namespace, keyRef.type),
    keyRef,
    "checkpoints",
  )) {
    for (const row of overlapping(select, signer, rangeOf(run))) {
      const origin = originOf(decodeEntry(row.encoded))?.subarray(0, run[0]!.writer.length);
      if (origin === undefined || !equals(origin, run[0]!.writer)) continue;
      if (before === undefined || row.revision < before) missing = without(missing, itemsOf(row));
    }
  }
  return missing;
}

function without(run: Run, present: Run): Run {
  let at = 0;
  return run.filter((item) => {
    while (at < present.length && compareItems(present[at]!, item) < 0) at++;
    return at === present.length || compareItems(present[at]!, item) > 0;
  });
}

/** Returns a write for each run. One makes no entry if another undo has taken its spare writer meanwhile. */
export function logRestores(
  state: State,
  keyRef: KeyRef,
  runs: readonly Run[],
  onAccepted: (run: Run) => void,
): DeferredWrite[] {
  const select = (filter: EntryFilter): Iterable<LiveEntry> => state.live(keyRef, filter);
  /** Where the checkpoints of each spare writer end, once these are written. */
  const ends: bigint[] = [];
  return runs.map((run) => {
    const range = rangeOf(run);
    const isTaken = (spare: number): boolean =>
      (ends[spare] ?? -1n) >= range.from ||
      !overlapping(select, state.author.runWriter.spare(spare), range).next().done;
    let spareWriter = 0;
    while (isTaken(spareWriter)) spareWriter++;
    ends[spareWriter] = range.to;
    return { ...checkpointOf(keyRef, run), spareWriter, onAccepted: () => onAccepted(run) };
  });
}

function checkpointOf({ class: entryClass, type, key }: KeyRef, run: Run): DeferredWrite {
  const name = { class: entryClass, type, key };
  const [range, listed] = [rangeOf(run), encodeLogCheckpoint(run)];
  const body = listed.subarray(0, limits.valueBytesMax);
  const origin = concatBytes(run[0]!.writer, listed.subarray(body.length));
  const make: DeferredWrite["make"] = (live, { writer, stamp }) => {
    if (range.to >= stamp) {
      throw new CoterieError("CONFLICT", "the log has items that are dated in the future", {
        hint: "check this machine's clock",
      });
    }
    if (!overlapping((filter) => live.select(filter), writer, range).next().done) return undefined;
    return withOrigin({ ...name, body, epoch: epochField(epochOf(live)), range }, origin);
  };
  const bytes = body.length + origin.length + encodeUtf8(key).length + entryOverheadBytesMax;
  return { ...name, bytes, alone: true, make };
}
