/**
 * Lists live entries in the order in which they were stored. Each has a revision, which is larger than all earlier ones.
 * Superseded entries leave the feed, so a reader that resumes from its last revision gets the latest state of every
 * changed key, but may miss states in between.
 */
import { BoundedQueue } from "../core/bounded-queue.ts";
import type { Clock, StoreReader } from "../core/ports.ts";
import {
  BatchRecord,
  lastBatchNumber,
  readLiveIndexes,
  type SkippedNumbers,
} from "./storage/batch-log.ts";
import { decodeEntry, type Entry } from "./format/entry.ts";
import { type LiveEntry, revisionOf } from "./storage/live-entries.ts";
import type { State } from "./state.ts";
import { batchNumberOf, batchRecordKey, keyRefOf, tables } from "./storage/tables.ts";

/** A revision that is not below any existing one. */
export function lastRevision(store: StoreReader): bigint {
  return lastRevisionOf(lastBatchNumber(store));
}

const lastRevisionOf = (batchNumber: number): bigint => revisionOf(batchNumber + 1, 0) - 1n;
const batchOf = (revision: bigint): number => Number(revision >> 7n);

/** True if a reader can have this revision only from batches that a power failure undid. */
export function isSkipped(revision: bigint, { from, to }: SkippedNumbers): boolean {
  return revision > lastRevisionOf(from) && revision < lastRevisionOf(to);
}

/** A live entry in the feed. */
export type Change = Pick<
  LiveEntry,
  "revision" | "keyRef" | "writer" | "stamp" | "index" | "range" | "encoded"
> & {
  /** @internal The feed has to decode each entry, which spares its readers that work. */
  readonly decoded?: Entry;
};

/** Returns at most `limit` changes after revision `after`, in order. A key with several live entries can occur repeatedly. */
export function changesAfter(store: StoreReader, after: bigint, limit: number): Change[] {
  const changes: Change[] = [];
  const from = batchRecordKey(batchOf(after + 1n));
  for (const row of store.range({ from, to: Uint8Array.of(tables.batches + 1) })) {
    const number = batchNumberOf(row.key);
    const batch = new BatchRecord(row.value);
    const { namespace, writer, stamp } = batch;
    for (const index of readLiveIndexes(store, number, batch.present)) {
      const revision = revisionOf(number, index);
      if (revision <= after) continue;
      if (changes.length >= limit) return changes;
      const encoded = batch.entry(index);
      if (encoded === undefined) continue;
      const entry = decodeEntry(encoded);
      const { range } = entry;
      const keyRef = keyRefOf(namespace, entry);
      changes.push({ revision, keyRef, writer, stamp, index, range, encoded, decoded: entry });
    }
  }
  return changes;
}

/**
 * Yields the batches with revisions over `after` as they are stored, including any superseded entries, and the revision at the end of each.
 * @internal
 */
export function* bundlesAfter(
  store: StoreReader,
  after: bigint,
): Generator<{ readonly bundle: Uint8Array; readonly end: bigint }> {
  const from = batchRecordKey(batchOf(after + 1n));
  for (const { key, value } of store.range({ from, to: Uint8Array.of(tables.batches + 1) }))
    yield { bundle: value, end: lastRevisionOf(batchNumberOf(key)) };
}

/** A stored batch with only its live entries. A superseded one would live again in a copy, if its deletion has been collected. */
export type RawBatchRecord = {
  readonly batchNumber: number;
  readonly bundle: Uint8Array;
  /** Number of entries in the bundle. */
  readonly entries: number;
};

/** Returns batches with numbers over `after`, in order, until they have `maxBytes`. */
export function batchRecordsAfter(
  store: StoreReader,
  after: number,
  maxBytes: number,
): RawBatchRecord[] {
  const found: RawBatchRecord[] = [];
  let bytes = 0;
  const from = batchRecordKey(after + 1);
  for (const { key, value } of store.range({ from, to: Uint8Array.of(tables.batches + 1) })) {
    const [batchNumber, batch] = [batchNumberOf(key), new BatchRecord(value)];
    const live = readLiveIndexes(store, batchNumber, batch.present);
    const bundle = live.size === batch.present.size ? value : batch.prune(live);
    found.push({ batchNumber, bundle, entries: live.size });
    bytes += value.length;
    if (bytes >= maxBytes) break;
  }
  return found;
}

/** Changes read from the store at a time. */
const changesPerPage = 256;

/**
 * Pages of changes after revision `after`, then new changes as they happen. A page is empty if there were none, or if values
 * were removed (`State.remove`). `node.onChange` calls its listener after each change until the function it returned is called.
 */
export async function* followChanges(
  source: {
    readonly state: Pick<State, "changesAfter">;
    readonly node: { onChange(listener: () => void): () => void };
    readonly clock: Clock;
  },
  after: bigint,
  signal: AbortSignal,
  limit = changesPerPage,
): AsyncGenerator<readonly Change[], void> {
  const { state, node, clock } = source;
  let last = after;
  const changed = new BoundedQueue<true>(1);
  const stop = node.onChange(() => changed.put(true));
  try {
    for (;;) {
      const page = state.changesAfter(last, limit);
      yield page;
      last = page.at(-1)?.revision ?? last;
      // A short page has exhausted its last batch, which need not be read again.
      if (page.length > 0 && page.length < limit) last = lastRevisionOf(batchOf(last));
      if (page.length < limit) await changed.take(signal);
      else await clock.sleep(0, signal);
    }
  } finally {
    stop();
  }
}
