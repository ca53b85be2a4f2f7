/**
 * Lists live entries in the order in which they were stored. Each has a revision, which is larger than all earlier ones.
 * Superseded entries leave the feed, so a reader that resumes from its last revision gets the latest state of every
 * changed key, but may miss states in between.
 */
import { BoundedQueue } from "../core/bounded-queue.ts";
import { limits } from "../core/limits.ts";
import type { Clock, StoreReader } from "../core/ports.ts";
import { BatchRecord, readLiveIndexes, type SkippedNumbers } from "./storage/batch-log.ts";
import { decodeEntry, type Entry } from "./format/entry.ts";
import {
  lastRevision,
  lastRevisionOf,
  type LiveEntry,
  revisionOf,
} from "./storage/live-entries.ts";
import type { State } from "./state.ts";
import {
  batchNumberOf,
  batchRecordKey,
  isSameKey,
  type KeyRef,
  keyRefOf,
  tables,
} from "./storage/tables.ts";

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

/** @internal Which changes a reader wants, and how many at a time. */
export type FeedQuery = {
  /** The batches of other namespaces are not decoded. */
  readonly namespace?: string;
  readonly selects?: (keyRef: KeyRef) => boolean;
  readonly limit?: number | undefined;
};

/** @internal */
export function changesOfKey(keyRef: KeyRef): SelectingQuery {
  return { namespace: keyRef.namespace, selects: (each) => isSameKey(each, keyRef) };
}

type SelectingQuery = FeedQuery & Required<Pick<FeedQuery, "namespace" | "selects">>;

/** @internal The selected changes up to the revision `through`. A key with several live entries can occur repeatedly. */
export type FeedPage = {
  readonly changes: readonly Change[];
  readonly through: bigint;
  /** True if the feed ends there. */
  readonly isLast: boolean;
};

const pageChanges = 256;
/** A change keeps its whole batch in memory, as long as a stalled reader keeps its page. */
const pageBytes = 128 * 1024;

/** @internal Returns the next changes after a revision. The page ends with the batch that exceeds `bytesMax`, selected or not. */
export function feedPage(
  store: StoreReader,
  after: bigint,
  { namespace: wanted, selects, limit = pageChanges }: FeedQuery,
  bytesMax = pageBytes,
): FeedPage {
  const changes: Change[] = [];
  let bytes = 0;
  const from = batchRecordKey(batchOf(after + 1n));
  for (const row of store.range({ from, to: Uint8Array.of(tables.batches + 1) })) {
    const number = batchNumberOf(row.key);
    const batch = new BatchRecord(row.value);
    const { namespace, writer, stamp } = batch;
    const isWanted = namespace === (wanted ?? namespace);
    for (const index of isWanted ? readLiveIndexes(store, number, batch.present) : []) {
      const revision = revisionOf(number, index);
      if (revision <= after) continue;
      if (changes.length >= limit) return { changes, through: revision - 1n, isLast: false };
      const encoded = batch.entry(index);
      if (encoded === undefined) continue;
      const entry = decodeEntry(encoded);
      const { range } = entry;
      const keyRef = keyRefOf(namespace, entry);
      if (selects?.(keyRef) === false) continue;
      changes.push({ revision, keyRef, writer, stamp, index, range, encoded, decoded: entry });
    }
    bytes += row.value.length;
    if (bytes >= bytesMax) return { changes, through: lastRevisionOf(number), isLast: false };
  }
  return { changes, through: lastRevision(store), isLast: true };
}

/**
 * Returns the next changes after revision `after`, in order: at most `limit`, and about as many bytes as the largest batch. Only an empty
 * result means that there are no more.
 */
export function changesAfter(store: StoreReader, after: bigint, limit: number): Change[] {
  for (let from = after; ;) {
    const { changes, through, isLast } = feedPage(store, from, { limit }, limits.batchBytesMax);
    if (changes.length > 0 || isLast || limit === 0) return [...changes];
    from = through;
  }
}

/** @internal Yields all changes after a revision, and holds only a page of them at a time. */
export function* eachChangeAfter(state: State, after: bigint): Generator<Change> {
  for (let page = state.changesAfter(after, pageChanges); page.length > 0;) {
    yield* page;
    page = state.changesAfter(page.at(-1)!.revision, pageChanges);
  }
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

/** @internal Up to the revision `passed`, the reader has had all of its changes before this page. */
export type FollowedPage = FeedPage & { readonly passed: bigint };

/** A reader passes the changes of other keys this long after the first of them, without reading any. */
const passingDelayMs = 1_000;

/** `behind`: the feed may have changes for the reader. `passing`: it has only those of other keys, and a timer runs. */
type ReaderState =
  | { readonly name: "behind" | "current" }
  | { readonly name: "passing"; readonly cancel: () => void };

/**
 * Pages of changes after revision `after`, then new changes as they happen. A page is empty if there were none, or if values
 * were removed (`State.remove`). `node.onChange` calls its listener in the turn of each change, until the function it returned is called.
 * @internal
 */
export async function* followChanges(
  { state, node, clock }: FeedSource,
  after: bigint,
  query: SelectingQuery,
  signal: AbortSignal,
): AsyncGenerator<FollowedPage, void> {
  const woken = new BoundedQueue<true>(1);
  const isSelected = (keyRef: KeyRef): boolean =>
    keyRef.namespace === query.namespace && query.selects(keyRef);
  let reader: ReaderState = { name: "behind" };
  let passed = after;
  const become = (name: "behind" | "current"): void => {
    if (reader.name === "passing") reader.cancel();
    reader = { name };
  };
  const stop = node.onChange((keys) => {
    if (keys.some(isSelected)) become("behind");
    if (reader.name === "behind") {
      woken.put(true);
      return;
    }
    if (reader.name === "current")
      reader = { name: "passing", cancel: clock.after(passingDelayMs, () => woken.put(true)) };
    if (keys.some(({ namespace }) => namespace === query.namespace))
      passed = lastRevision(state.signed);
  });
  try {
    for (let last = after; ;) {
      const through = state.revision(); // It may close the open batch, and so call the listener.
      const page: FeedPage =
        reader.name === "behind"
          ? state.feedPage(last, query)
          : { changes: [], through, isLast: true };
      last = page.through;
      become(page.isLast ? "current" : "behind");
      yield { ...page, passed };
      await (page.isLast ? woken.take(signal) : clock.sleep(0, signal));
    }
  } finally {
    stop();
    become("current");
  }
}

export type FeedSource = {
  readonly state: State;
  readonly node: { onChange(listener: (keys: readonly KeyRef[]) => void): () => void };
  readonly clock: Clock;
};
