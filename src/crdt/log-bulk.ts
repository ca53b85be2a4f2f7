/**
 * Appends many items at once. Small ones go straight into checkpoints, instead of being signed, indexed and spread one by one and then
 * replaced. The items of such a checkpoint have the timestamp before its own, which no other write gets.
 */
import { encodeUtf8 } from "../core/codec.ts";
import { limits } from "../core/limits.ts";
import { encodeValue, type Value } from "../core/value.ts";
import { mergeClasses } from "../state/format/entry.ts";
import { type DeferredWrite, entryOverheadBytesMax, epochField, epochOf } from "../state/write.ts";
import { crdtLimits } from "./limits.ts";
import {
  checkpointItemBytes,
  encodeLogCheckpoint,
  logAppends,
  logCompact,
  logType,
} from "./log.ts";

/** A write, and the number of values that it appends. */
export type BulkWrite = { readonly write: DeferredWrite; readonly items: number };

/** Items before a checkpoint are never compacted. With at least this many in it, those are a small part of the log. */
const bulkItemsMin = 64;

/** The writes must be made in their order. */
export function logAppendAll(key: string, values: readonly Value[]): BulkWrite[] {
  const oneByOne = (run: readonly Value[]): BulkWrite[] =>
    logAppends(key, run).map((write) => ({ write, items: 1 }));
  if (values.length < bulkItemsMin) return oneByOne(values);
  const writes = runsOf(values).flatMap((run) =>
    run.length < crdtLimits.logCheckpointItemsMin
      ? oneByOne(run)
      : { write: checkpointOf(key, run), items: run.length },
  );
  if (writes.length === values.length) return oneByOne(values);
  return [{ write: logCompact(key), items: 0 }, ...writes];
}

/** Splits the values into runs that each fit in a checkpoint with one timestamp, unless a single value is larger. */
function runsOf(values: readonly Value[]): Value[][] {
  const runs: Value[][] = [];
  let room = 0;
  for (const value of values) {
    const bytes = checkpointItemBytes(1 + value.bytes.length);
    if (bytes > room || runs.at(-1)!.length === limits.batchEntriesMax) {
      runs.push([]);
      room = crdtLimits.logCheckpointBytesMax;
    }
    runs.at(-1)!.push(value);
    room -= bytes;
  }
  return runs;
}

function checkpointOf(key: string, values: readonly Value[]): DeferredWrite {
  const keyRef = { class: mergeClasses.appendOnly, type: logType, key };
  const bodies = values.map(encodeValue);
  const listed = bodies.reduce((sum, { length }) => sum + checkpointItemBytes(length), 0);
  const make: DeferredWrite["make"] = (live, at) => {
    const stamp = at.stamp - 1n;
    const body = encodeLogCheckpoint(bodies.map((each, index) => ({ stamp, index, body: each })));
    return { ...keyRef, body, epoch: epochField(epochOf(live)), range: { from: stamp, to: stamp } };
  };
  const bytes = listed + encodeUtf8(key).length + entryOverheadBytesMax;
  return { ...keyRef, bytes, alone: true, reservesStamp: true, make };
}
