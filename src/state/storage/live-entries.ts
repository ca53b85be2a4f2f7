/**
 * The live entries of each key, and which of them a new one supersedes. live-entries-writer.ts applies new ones.
 *
 * A log can have very many live entries, so a new entry is not compared with all of them. All live entries of a key are
 * in its newest epoch; sweep-rows.ts hides older ones until they are removed. In classes `perWriter` and `appendOnly`, an entry can only supersede entries of its own writer. No live
 * checkpoint of a writer contains another, so sorting them by end also sorts them by start: to find the one that contains
 * a timestamp, it is enough to check the first that ends at or after it.
 */
import { BinaryReader, BinaryWriter, concatBytes, decodeUtf8 } from "../../core/codec.ts";
import type { RangeOptions, StoreReader } from "../../core/ports.ts";
import { BatchLogReader, lastBatchNumber, reportLostEntry } from "./batch-log.ts";
import type { VerifiedBundle } from "../format/bundle.ts";
import { decodeEntry, mergeClasses, type TimestampRange } from "../format/entry.ts";
import { supersedesEntry, type VersionedEntry } from "../merge.ts";
import {
  decodeKeyRow,
  type EntryBytes,
  entryKeyPrefix,
  type EntryMetadata,
  type KeyRef,
  keyRefOf,
  type KeyRow,
  keyTextOf,
  prefixEnd,
  typePrefix,
} from "./tables.ts";
import { firstVisible, hidingEpoch, writersOf } from "./sweep-rows.ts";

/** A bundle whose entries are being applied; it is not in the store yet. */
type IncomingBundle = {
  readonly batchNumber: number;
  readonly signed: Pick<VerifiedBundle, "writer" | "entries">;
};

/** Reads entries from stored batches, or from the bundle that is being applied. */
class EntrySource {
  readonly #store: StoreReader;
  readonly #batches: BatchLogReader;
  readonly #incoming: IncomingBundle | undefined;

  constructor(store: StoreReader, incoming?: IncomingBundle, batches = new BatchLogReader(store)) {
    this.#store = store;
    this.#batches = batches;
    this.#incoming = incoming;
  }

  /** Returns undefined if the entry does not live any more. `key` is that of its row. */
  read(key: Uint8Array, { batchNumber, index, copy }: KeyRow): EntryBytes | undefined {
    if (copy !== undefined) return copy;
    if (batchNumber === this.#incoming?.batchNumber) {
      const { writer, entries } = this.#incoming.signed;
      const { encoded } = required(entries.find((entry) => entry.index === index));
      return { writer, encoded };
    }
    const batch = this.#batches.get(batchNumber);
    const encoded = batch?.entry(index);
    if (encoded !== undefined) return { writer: batch!.writer, encoded };
    const row = this.#store.get(key);
    if (row !== undefined && new BinaryReader(row).u48() === batchNumber)
      reportLostEntry(this.#store, batchNumber);
    return undefined;
  }
}

/** Throws if a live entry has no bytes, which means that the store is inconsistent. */
function required<T>(value: T | undefined): T {
  if (value === undefined) throw new RangeError("a live entry is in no stored batch");
  return value;
}

/** A live entry, with its metadata from the row and its bytes from the batch. */
export class LiveEntry {
  readonly #keyRef: KeyRef;
  readonly #row: KeyRow;
  readonly #source: EntrySource;
  #bytes: EntryBytes | undefined;
  /** Key of its row in the store. */
  readonly key: Uint8Array;

  /** Without `bytes`, they are read on first use, which must be in the same turn of the event loop. */
  constructor(
    keyRef: KeyRef,
    key: Uint8Array,
    row: KeyRow,
    source: EntrySource,
    bytes?: EntryBytes,
  ) {
    this.#keyRef = keyRef;
    this.key = key;
    this.#row = row;
    this.#source = source;
    this.#bytes = bytes;
  }

  #read(): EntryBytes {
    this.#bytes ??= required(this.#source.read(this.key, this.#row));
    return this.#bytes;
  }

  get keyRef(): KeyRef {
    return this.#keyRef;
  }

  get stamp(): bigint {
    return this.#row.stamp;
  }

  get hash(): Uint8Array {
    return this.#row.hash;
  }

  get range(): TimestampRange | undefined {
    return this.#row.range;
  }

  get isDeletion(): boolean {
    return this.#row.isDeletion;
  }

  get batchNumber(): number {
    return this.#row.batchNumber;
  }

  get index(): number {
    return this.#row.index;
  }

  get writer(): Uint8Array {
    return this.#row.writer ?? this.#read().writer;
  }

  get encoded(): Uint8Array {
    return this.#read().encoded;
  }

  /** Its position in the change feed. */
  get revision(): bigint {
    return revisionOf(this.#row.batchNumber, this.#row.index);
  }
}

/** What the readers of values need of an entry, which the history also has for erased ones. */
export type ReadEntry = Omit<EntryMetadata, "keyRef"> & { readonly encoded: Uint8Array };

/** Revisions ascend by batch number, then by the index in the batch, which is less than 128. */
export function revisionOf(batchNumber: number, index: number): bigint {
  return (BigInt(batchNumber) << 7n) | BigInt(index);
}

export const lastRevisionOf = (batchNumber: number): bigint => revisionOf(batchNumber + 1, 0) - 1n;

/** A revision that is not below any existing one. */
export function lastRevision(store: StoreReader): bigint {
  return lastRevisionOf(lastBatchNumber(store));
}

/**
 * Yields the live entries of a key, sorted by writer and timestamp; in logs, items precede checkpoints. With a filter, it reads
 * only the selected ones; class `lastWriterWins` has none.
 */
export function liveEntries(
  store: StoreReader,
  keyRef: KeyRef,
  filter?: EntryFilter,
): Generator<LiveEntry> {
  const source = new EntrySource(store);
  return filter === undefined
    ? entriesOf(store, keyRef, source)
    : filteredEntries(store, keyRef, source, filter);
}

/** As `liveEntries`, while a bundle is being applied. */
export function entriesDuring(
  store: StoreReader,
  keyRef: KeyRef,
  incoming: IncomingBundle,
): Generator<LiveEntry> {
  return entriesOf(store, keyRef, new EntrySource(store, incoming));
}

function* entriesOf(store: StoreReader, keyRef: KeyRef, source: EntrySource): Generator<LiveEntry> {
  const prefix = entryKeyPrefix(keyRef, "items");
  if (keyRef.class === mergeClasses.lastWriterWins) {
    const value = store.get(prefix);
    if (value === undefined) return;
    const row = decodeKeyRow(keyRef, prefix.length, prefix, value);
    yield new LiveEntry(keyRef, prefix, row, source, source.read(prefix, row));
    return;
  }
  yield* filteredEntries(store, keyRef, source, { rows: "items" });
  if (keyRef.class === mergeClasses.appendOnly) {
    yield* filteredEntries(store, keyRef, source, { rows: "checkpoints" });
  }
}

/**
 * Yields the live entries in a range of the keys table, which lies within one type of another class than `appendOnly`. Their bytes are
 * loaded on first use, so read them in the same turn of the event loop.
 * @internal
 */
export function* liveEntriesBetween(
  store: StoreReader,
  space: Omit<KeyRef, "key">,
  range: Pick<RangeOptions, "from" | "to" | "expectedRows">,
  batches?: BatchLogReader,
): Generator<LiveEntry> {
  const source = new EntrySource(store, undefined, batches);
  const keyAt = typePrefix(space.namespace, space.class, space.type).length;
  for (const { key, value } of store.range(range)) {
    const text = keyTextOf(key, keyAt);
    const keyRef = keyRefOf(space.namespace, { ...space, key: decodeUtf8(text) });
    yield new LiveEntry(
      keyRef,
      key,
      decodeKeyRow(keyRef, keyAt + text.length + 1, key, value),
      source,
    );
  }
}

/** A new entry with the store key that it would have. */
type IncomingEntry = VersionedEntry & { readonly key: Uint8Array };

/** Returns the live entries that x supersedes; undefined if x is already known or is superseded itself. */
export function entriesSupersededBy(
  store: StoreReader,
  keyRef: KeyRef,
  x: IncomingEntry,
  incoming?: IncomingBundle,
): LiveEntry[] | undefined {
  if (x.entry.class === mergeClasses.lastWriterWins) {
    return registerOverwrittenBy(store, keyRef, x, incoming);
  }
  if (store.get(x.key) !== undefined) return undefined;
  const overwritten: LiveEntry[] = [];
  for (const row of comparableEntries(store, keyRef, x, new EntrySource(store, incoming))) {
    const y = versionedOf(row);
    if (supersedesEntry(y, x)) return undefined;
    if (supersedesEntry(x, y)) overwritten.push(row);
  }
  return overwritten;
}

/**
 * `covered`: x is known or superseded. `newer`: it supersedes a live entry. The order is transitive, so the first live entry that is
 * comparable decides, however many x would supersede.
 */
export function compareWithLive(
  store: StoreReader,
  keyRef: KeyRef,
  x: IncomingEntry,
): "covered" | "newer" | "unrelated" {
  if (x.entry.class === mergeClasses.lastWriterWins) {
    const overwritten = registerOverwrittenBy(store, keyRef, x);
    return overwritten === undefined ? "covered" : overwritten.length > 0 ? "newer" : "unrelated";
  }
  if (store.get(x.key) !== undefined) return "covered";
  for (const row of comparableEntries(store, keyRef, x, new EntrySource(store))) {
    const y = versionedOf(row);
    if (supersedesEntry(y, x)) return "covered";
    if (supersedesEntry(x, y)) return "newer";
  }
  return "unrelated";
}

function versionedOf({ encoded, writer, stamp, hash }: LiveEntry): VersionedEntry {
  return { entry: decodeEntry(encoded), writer, stamp, hash };
}

/** In class `lastWriterWins`, a live entry need not be read unless it is a deletion, which can have an epoch. */
function registerOverwrittenBy(
  store: StoreReader,
  keyRef: KeyRef,
  x: IncomingEntry,
  incoming?: IncomingBundle,
): LiveEntry[] | undefined {
  const value = store.get(x.key);
  if (value === undefined) return [];
  const row = decodeKeyRow(keyRef, x.key.length, x.key, value);
  const live = new LiveEntry(keyRef, x.key, row, new EntrySource(store, incoming));
  const entry = row.isDeletion ? decodeEntry(live.encoded) : plainRegister;
  const y = { entry, writer: x.writer, stamp: row.stamp, hash: row.hash };
  return supersedesEntry(x, y) ? [live] : undefined;
}

/** Stands for a value, of which only the timestamp and hash count. */
const plainRegister = { class: mergeClasses.lastWriterWins, type: "register", key: "" };

function comparableEntries(
  store: StoreReader,
  keyRef: KeyRef,
  x: VersionedEntry,
  source: EntrySource,
): Iterable<LiveEntry> {
  const { class: entryClass, epoch = 0n } = x.entry;
  const concernsWriter =
    entryClass === mergeClasses.perWriter || entryClass === mergeClasses.appendOnly;
  if (!concernsWriter || liveEpoch(store, keyRef, source, x.writer) !== epoch) {
    return entriesOf(store, keyRef, source);
  }
  if (entryClass === mergeClasses.appendOnly) return comparableLogEntries(store, keyRef, x, source);
  return filteredEntries(store, keyRef, source, { rows: "items", writer: x.writer });
}

function liveEpoch(
  store: StoreReader,
  keyRef: KeyRef,
  source: EntrySource,
  writer: Uint8Array,
): bigint | undefined {
  const isLog = keyRef.class === mergeClasses.appendOnly;
  const [last] = isLog ? filteredEntries(store, keyRef, source, lastItemOf(writer)) : [];
  const [row] = last ? [last] : entriesOf(store, keyRef, source);
  return row && (decodeEntry(row.encoded).epoch ?? 0n);
}

/**
 * @internal Selects the entry of a log that tells its epoch at the least cost. The first one may follow thousands of rows that
 * checkpoints have removed, and a read steps over each until the store has rewritten them.
 */
export function lastItemOf(writer: Uint8Array): EntryFilter {
  return { rows: "items", writer, reverse: true, limit: 1 };
}

function* comparableLogEntries(
  store: StoreReader,
  keyRef: KeyRef,
  { entry, stamp, writer }: VersionedEntry,
  source: EntrySource,
): Generator<LiveEntry> {
  const { range } = entry;
  const end = range?.to ?? stamp;
  const checkpoints: EntryFilter = { rows: "checkpoints", writer };
  yield* filteredEntries(store, keyRef, source, { ...checkpoints, from: end, limit: 1 });
  if (range === undefined) return;
  yield* filteredEntries(store, keyRef, source, { rows: "items", writer, ...range });
  const endsBefore = { from: range.from, to: range.to - 1n, reverse: true };
  for (const row of filteredEntries(store, keyRef, source, { ...checkpoints, ...endsBefore })) {
    if (row.range !== undefined && row.range.from < range.from) return;
    yield row;
  }
}

/** Selects entries of a key by writer. Those of a writer can be reversed, and selected by timestamp (checkpoints by the end of their range). */
export type EntryFilter = {
  readonly rows: "items" | "checkpoints";
  readonly writer?: Uint8Array | undefined;
  readonly from?: bigint;
  readonly to?: bigint | undefined;
  readonly reverse?: boolean;
  readonly limit?: number;
};

function filteredEntries(
  store: StoreReader,
  keyRef: KeyRef,
  source: EntrySource,
  filter: EntryFilter,
): Generator<LiveEntry> {
  const epoch = keyRef.class === mergeClasses.appendOnly ? hidingEpoch(store, keyRef) : undefined;
  return epoch === undefined
    ? entriesInRows(store, keyRef, source, filter)
    : visibleEntries(store, keyRef, source, filter, epoch);
}

/** Leaves out the entries before an epoch, which wait for their sweep. */
function* visibleEntries(
  store: StoreReader,
  keyRef: KeyRef,
  source: EntrySource,
  { limit = Infinity, ...filter }: EntryFilter,
  epoch: bigint,
): Generator<LiveEntry> {
  let left = limit;
  for (const writer of filter.writer ? [filter.writer] : writersOf(store, keyRef, filter.rows)) {
    const first =
      hidingEpoch(store, keyRef) === undefined ? 0n : firstVisible(store, keyRef, writer);
    if (first === undefined) continue;
    const from = (filter.from ?? 0n) > first ? filter.from! : first;
    for (const row of entriesInRows(store, keyRef, source, { ...filter, writer, from })) {
      if ((decodeEntry(row.encoded).epoch ?? 0n) < epoch) continue;
      yield row;
      if (--left === 0) return;
    }
  }
}

/** @internal Yields the entries of a log or document, including hidden ones. */
export function* storedEntries(store: StoreReader, keyRef: KeyRef): Generator<LiveEntry> {
  for (const rows of ["items", "checkpoints"] as const)
    yield* entriesInRows(store, keyRef, new EntrySource(store), { rows });
}

function* entriesInRows(
  store: StoreReader,
  keyRef: KeyRef,
  source: EntrySource,
  { rows, writer, from, to, ...order }: EntryFilter,
): Generator<LiveEntry> {
  const base = entryKeyPrefix(keyRef, rows);
  const prefix = writer === undefined ? base : concatBytes(base, writer);
  const range = {
    from: from === undefined ? prefix : withStamp(prefix, from),
    to: to === undefined ? prefixEnd(prefix) : withStamp(prefix, to + 1n),
  };
  for (const { key, value } of store.range({ ...range, ...order })) {
    const row = decodeKeyRow(keyRef, base.length, key, value);
    // undefined if the entry was superseded since, while the reader waited between two entries
    const bytes = source.read(key, row);
    if (bytes !== undefined) yield new LiveEntry(keyRef, key, row, source, bytes);
  }
}

function withStamp(prefix: Uint8Array, stamp: bigint): Uint8Array {
  return new BinaryWriter().bytes(prefix).u64(stamp).finish();
}
