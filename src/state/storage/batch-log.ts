/**
 * Stores received and local batches as bundles, under ascending batch numbers. Since a batch is one row, most of what is
 * sent to peers can be read as it is stored.
 *
 * A second row has the set of live entries of a batch; it is absent while all of them live. Once half are superseded, or half
 * of the bytes, the bundle is rewritten without them (their Merkle hashes remain), and when none lives it is removed.
 *
 * The change feed is built on the numbers: the revision of an entry is its batch number and its index in the batch.
 */
import { decodeUtf8, BinaryReader, BinaryWriter } from "../../core/codec.ts";
import { authorBytes, hashBytes, nonceBytes } from "../../core/ids.ts";
import { limits } from "../../core/limits.ts";
import type { StoreReader, StoreWriter } from "../../core/ports.ts";
import { decodeBundle, encodeBundle, type VerifiedBundle } from "../format/bundle.ts";
import { addHeader, dropHeader } from "./header-index.ts";
import { type Header, headerBytesMax, signatureBytes } from "../format/header.ts";
import { LeafSet } from "../format/merkle.ts";
import { batchRecordKey, liveIndexesKey, metaKey } from "./tables.ts";
import { addToUsage, type Usage, UsageCounter } from "./usage.ts";

/** The version and the network id precede the namespace in a header, see header.ts. */
const namespaceOffset = 1 + hashBytes;

/** A stored bundle. It is decoded only as far as needed, since most readers need a single entry. */
export class BatchRecord {
  readonly bundle: Uint8Array;
  readonly present: LeafSet;
  readonly #header: Uint8Array;
  /** Offsets of the entries by index; 0 for absent ones. */
  readonly #starts: Uint32Array;

  constructor(bundle: Uint8Array) {
    const reader = new BinaryReader(bundle);
    this.bundle = bundle;
    this.#header = reader.prefixed(headerBytesMax);
    reader.skip(signatureBytes);
    const count = readEntryCount(this.#header);
    this.present = LeafSet.decode(count, reader.bytes(Math.ceil(count / 8)));
    this.#starts = new Uint32Array(count);
    for (const index of this.present) {
      this.#starts[index] = reader.offset;
      reader.skipPrefixed();
    }
  }

  get namespace(): string {
    const header = new BinaryReader(this.#header);
    header.bytes(namespaceOffset);
    return decodeUtf8(header.prefixed(limits.namespaceBytesMax));
  }

  /** Author and nonce, 40 bytes. */
  get writer(): Uint8Array {
    return this.#afterNamespace().bytes(authorBytes + nonceBytes);
  }

  get stamp(): bigint {
    const header = this.#afterNamespace();
    header.skip(authorBytes + nonceBytes + 8 + hashBytes);
    return header.u64();
  }

  #afterNamespace(): BinaryReader {
    const header = new BinaryReader(this.#header);
    header.skip(namespaceOffset);
    header.skipPrefixed();
    return header;
  }

  entry(index: number): Uint8Array | undefined {
    if (!this.present.has(index)) return undefined;
    const start = this.#starts[index]!;
    return new BinaryReader(this.bundle.subarray(start)).prefixed(this.bundle.length);
  }

  /** Returns the bundle with only these entries, which must be present. */
  prune(kept: LeafSet): Uint8Array {
    const { encoded, signature, entries, tree } = decodeBundle(this.bundle);
    const chosen = [...kept].map((index) => entries.get(index)!);
    return encodeBundle({ encoded, signature }, kept, chosen, tree.prune(kept));
  }
}

/** Reads `count` without decoding the rest of the header, see header.ts. */
function readEntryCount(header: Uint8Array): number {
  const reader = new BinaryReader(header);
  reader.skip(namespaceOffset);
  reader.skipPrefixed();
  reader.skip(authorBytes + nonceBytes + 8 + hashBytes + 8);
  return reader.u16();
}

/** A store may return the same array for an unchanged row. */
const parsedRecords = new WeakMap<Uint8Array, BatchRecord>();

export function readBatchRecord(store: StoreReader, batchNumber: number): BatchRecord | undefined {
  const row = store.get(batchRecordKey(batchNumber));
  if (row === undefined) return undefined;
  return parsedRecords.getOrInsertComputed(row, () => new BatchRecord(row));
}

/** Call it when an index names an entry that its batch lacks. A batch that is still being applied has no row yet. */
export function reportLostEntry(store: StoreReader, batchNumber: number): void {
  if (batchNumber <= lastBatchNumber(store))
    store.reportInconsistency?.("a live entry is in no stored batch");
}

/** Returns the set of live entries of a batch. */
export function readLiveIndexes(
  store: StoreReader,
  batchNumber: number,
  present: LeafSet,
): LeafSet {
  const row = store.get(liveIndexesKey(batchNumber));
  return LeafSet.decode(present.count, row ?? present.bits);
}

/** Reads batches with a small cache. Use a new instance for each call, since the rows can change in between. */
export class BatchLogReader {
  readonly #store: StoreReader;
  readonly #cache = new Map<number, BatchRecord | undefined>();
  /** @internal The size of all batches that it has read. An entry keeps its whole batch in memory. */
  loadedBytes = 0;

  constructor(store: StoreReader) {
    this.#store = store;
  }

  get(batchNumber: number): BatchRecord | undefined {
    if (this.#cache.has(batchNumber)) return this.#cache.get(batchNumber);
    const found = readBatchRecord(this.#store, batchNumber);
    this.loadedBytes += found?.bundle.length ?? 0;
    if (this.#cache.size >= cachedRecordsMax) this.#cache.clear();
    this.#cache.set(batchNumber, found);
    return found;
  }
}

/** Each has at most about 1 MiB. */
const cachedRecordsMax = 16;

const lastBatchNumberKey = metaKey("arrival");

export function lastBatchNumber(store: StoreReader): number {
  const row = store.get(lastBatchNumberKey);
  return row === undefined ? 0 : new BinaryReader(row).u48();
}

/** More batches than a power failure can undo. */
const skippedNumbers = 2 ** 20;

/** Batch numbers over `from`, up to and including `to`, which are never used. */
export type SkippedNumbers = { readonly from: number; readonly to: number };

/**
 * The numbers to skip when a store is opened again: a power failure may have undone the last batches, and readers of the change feed
 * that saw them would miss others with the same numbers.
 */
export function numbersToSkip(store: StoreReader): SkippedNumbers {
  const from = lastBatchNumber(store);
  return { from, to: from + skippedNumbers };
}

/** Does nothing if they are skipped already. */
export function skipBatchNumbers(tx: StoreWriter, { to }: SkippedNumbers): void {
  if (lastBatchNumber(tx) < to) putLastBatchNumber(tx, to);
}

function putLastBatchNumber(tx: StoreWriter, last: number): void {
  tx.put(lastBatchNumberKey, new BinaryWriter().u48(last).finish());
}

type PendingCompaction = {
  readonly batchNumber: number;
  readonly live: LeafSet;
  readonly present: LeafSet;
  /** Sizes of the present entries, by index. */
  readonly sizes: ReadonlyMap<number, number>;
  readonly writer: Uint8Array;
  readonly removed: Usage;
};

/** Adds and compacts batches in one transaction. Call `finish` before it ends. */
export class BatchLogWriter {
  readonly #tx: StoreWriter;
  readonly #isKept: (header: Header, writer: Uint8Array) => boolean;
  readonly #pending = new Map<number, PendingCompaction>();
  readonly #usage: UsageCounter;
  readonly #before: number;
  #last: number;

  /** `isKept` returns true for headers that stay in the header index without live entries, see `keepHeader`. */
  constructor(tx: StoreWriter, isKept: (header: Header, writer: Uint8Array) => boolean) {
    this.#tx = tx;
    this.#isKept = isKept;
    this.#usage = new UsageCounter(tx);
    this.#before = lastBatchNumber(tx);
    this.#last = this.#before;
  }

  /** The number that `add` will use. */
  get nextNumber(): number {
    return this.#last + 1;
  }

  /** @internal The numbers of the batches that have lost an entry. Their records stay until `finish`. */
  get shrinking(): Iterable<number> {
    return this.#pending.keys();
  }

  /** Stores the live entries of a bundle. Returns true if its header proves that the writer forked. */
  add(signed: VerifiedBundle, live: LeafSet): boolean {
    const batchNumber = ++this.#last;
    const { bytes, entryCount, tree, entries, writer } = signed;
    const isWhole = live.size === entryCount;
    const added = { values: 0, deletions: 0 };
    const chosen: Uint8Array[] = [];
    for (const { index, encoded, entry } of entries) {
      if (!live.has(index)) continue;
      chosen.push(encoded);
      addToUsage(added, encoded.length, entry.body === undefined);
    }
    this.#usage.add(writer, added);
    const bundle = isWhole ? bytes : encodeBundle(signed, live, chosen, tree.prune(live));
    this.#tx.put(batchRecordKey(batchNumber), bundle);
    return addHeader(this.#tx, signed);
  }

  /** Marks an entry as superseded. */
  markDead(batchNumber: number, index: number, isDeletion: boolean): void {
    let pending = this.#pending.get(batchNumber);
    if (pending === undefined) {
      const row = readBatchRecord(this.#tx, batchNumber);
      if (row === undefined) return;
      const { present } = row;
      const live = readLiveIndexes(this.#tx, batchNumber, present);
      const sizes = new Map([...present].map((at) => [at, row.entry(at)!.length]));
      const removed = { values: 0, deletions: 0 };
      pending = { batchNumber, present, live, sizes, writer: row.writer.slice(), removed };
      this.#pending.set(batchNumber, pending);
    }
    pending.live.remove(index);
    addToUsage(pending.removed, pending.sizes.get(index)!, isDeletion);
  }

  finish(): void {
    for (const pending of this.#pending.values()) {
      this.#usage.add(pending.writer, pending.removed, -1);
      this.#compact(pending);
    }
    this.#usage.finish();
    if (this.#last !== this.#before) putLastBatchNumber(this.#tx, this.#last);
  }

  #compact({ batchNumber, live, present, sizes }: PendingCompaction): void {
    const left = live.size;
    const bytesOf = (set: LeafSet): number => [...set].reduce((sum, at) => sum + sizes.get(at)!, 0);
    if (left * 2 > present.size && bytesOf(live) * 2 > bytesOf(present)) {
      this.#tx.put(liveIndexesKey(batchNumber), live.bits);
      return;
    }
    const row = readBatchRecord(this.#tx, batchNumber);
    if (row === undefined) return;
    this.#tx.remove(liveIndexesKey(batchNumber));
    this.#tx.remove(batchRecordKey(batchNumber)); // also before a put: the store counts only removed rows as freed
    if (left > 0) {
      this.#tx.put(batchRecordKey(batchNumber), row.prune(live));
      return;
    }
    const { header, encoded } = decodeBundle(row.bundle);
    dropHeader(this.#tx, { header, encoded }, this.#isKept(header, row.writer));
  }
}
