/** Applies entries to the live ones and updates all indexes, by the rules in merge.ts. */
import { compareBytes } from "../../core/codec.ts";
import type { StoreWriter } from "../../core/ports.ts";
import { BatchLogWriter } from "./batch-log.ts";
import type { VerifiedBundle, VerifiedEntry } from "../format/bundle.ts";
import { deletionKey, deletionRow, isCollectable, readHorizon } from "./deletions.ts";
import { isScattered, isWorthCopying } from "./entry-copies.ts";
import { type Entry, mergeClasses } from "../format/entry.ts";
import { entriesDuring, entriesSupersededBy, type LiveEntry } from "./live-entries.ts";
import { LeafSet } from "../format/merkle.ts";
import { ValueCounter } from "./namespaces.ts";
import { itemsWithin } from "./range-index.ts";
import type { RangeIndexWriter } from "./range-index-writer.ts";
import { shardOf } from "./shards.ts";
import { rosterNamespace } from "../format/statements.ts";
import {
  descendingTimestamp,
  encodeKeyRow,
  type EntryMetadata,
  entryKey,
  type KeyRef,
  keyRefOf,
} from "./tables.ts";
import { ValueIndexWriter } from "./value-index.ts";
import { anyBody, type WriterStamp } from "../write.ts";
import type { LocalWriter } from "./writer.ts";

export type ApplyResult = {
  readonly applied: number;
  readonly known: number;
  readonly forked: boolean;
};

/** An entry that is about to become live. The others can still be read: those that it supersedes, and all of its key. */
export type Arrival = WriterStamp & {
  readonly keyRef: KeyRef;
  readonly entry: Entry;
  readonly superseded: readonly LiveEntry[];
  readonly live: () => Iterable<LiveEntry>;
};

export type ArrivalListener = {
  /** Called before an entry with an epoch is compared with the live ones. */
  onOffer(offer: Omit<Arrival, "superseded">): void;
  onArrival(arrival: Arrival): void;
};

/** The bundle that is being applied, with the entries of it that live so far. */
type BundleProgress = {
  readonly batchNumber: number;
  readonly signed: VerifiedBundle;
  readonly shard: string;
  readonly live: LeafSet;
  readonly hasCopies: boolean;
  lastApplied?: Entry;
};

/** Applies entries and updates all indexes, within one transaction. Call `finish` before it ends. */
export class LiveEntriesWriter {
  readonly #tx: StoreWriter;
  readonly #index: RangeIndexWriter;
  readonly #values: ValueCounter;
  readonly #valueIndex: ValueIndexWriter;
  readonly #batches: BatchLogWriter;
  readonly #horizon: bigint;
  readonly #listener: ArrivalListener;

  /** For `own` see `BatchLogWriter`. */
  constructor(
    tx: StoreWriter,
    index: RangeIndexWriter,
    own: LocalWriter,
    listener: ArrivalListener,
  ) {
    this.#listener = listener;
    this.#tx = tx;
    this.#index = index;
    this.#values = new ValueCounter(tx);
    this.#valueIndex = new ValueIndexWriter(tx);
    this.#batches = new BatchLogWriter(tx, (header, writer) => own.keeps(tx, header, writer));
    this.#horizon = readHorizon(tx);
  }

  /** Applies the entries of a bundle in their own order, which is often that of their keys, and then indexes them in the index's order. */
  apply(signed: VerifiedBundle): ApplyResult {
    const { entries, header } = signed;
    const live = new LeafSet(header.count);
    const shard = shardOf(header.namespace);
    const incoming: BundleProgress = {
      batchNumber: this.#batches.nextNumber,
      signed,
      shard,
      live,
      hasCopies: isScattered(entries),
    };
    let applied = 0;
    for (const verified of entries) if (this.#applyEntry(incoming, verified)) applied++;
    if (applied === 0) return { applied, known: entries.length, forked: false };
    const [ts, { batchNumber }] = [descendingTimestamp(header.stamp), incoming];
    for (const { hash, index } of entries.toSorted((a, b) => compareBytes(a.hash, b.hash)))
      if (live.has(index)) this.#index.insert(shard, { ts, id: hash }, { batchNumber, index });
    const forked = this.#batches.add(signed, live);
    return { applied, known: entries.length - applied, forked };
  }

  /** Removes a live entry that nothing supersedes. */
  withdraw(entry: EntryMetadata, batchNumber: number, isDeletion: boolean): void {
    this.#drop(entry, batchNumber, isDeletion);
    this.#valueIndex.onChanged(entry.keyRef, isDeletion ? 0 : -1);
  }

  /** @internal Removes entries that a later epoch has hidden. Call `onSwept` after the last of a key. */
  removeHidden(entries: readonly LiveEntry[]): void {
    for (const entry of entries) this.#drop(entry, entry.batchNumber, entry.isDeletion);
  }

  /** @internal */
  onSwept(keyRef: KeyRef): void {
    this.#valueIndex.onChanged(keyRef, -1);
  }

  #drop(entry: EntryMetadata, batchNumber: number, isDeletion: boolean): void {
    const { keyRef, stamp, hash, index } = entry;
    this.#index.remove(shardOf(keyRef.namespace), { ts: descendingTimestamp(stamp), id: hash });
    if (isDeletion) this.#tx.remove(deletionKey(stamp, { batchNumber, index }));
    else this.#values.add(keyRef.namespace, -1);
    this.#tx.remove(entryKey(entry));
    this.#batches.markDead(batchNumber, index, isDeletion);
  }

  /**
   * @internal Returns the numbers of the batches that may have this timestamp, from up to `limit` live entries. It adds all batches
   * that have lost an entry in this transaction, since the range index may no longer list them.
   */
  candidateBatches(namespace: string, stamp: bigint, limit: number): Set<number> {
    this.#index.flush();
    const from = { ts: descendingTimestamp(stamp), id: new Uint8Array(0) };
    const to = { ...from, ts: from.ts + 1n };
    const items = itemsWithin(this.#tx, shardOf(namespace), from, to).take(limit);
    return new Set([...items.map(({ batchNumber }) => batchNumber), ...this.#batches.shrinking]);
  }

  /** Writes all cached changes. */
  finish(): void {
    this.#index.flush();
    this.#values.finish();
    this.#batches.finish();
    this.#valueIndex.finish();
  }

  #applyEntry(incoming: BundleProgress, { entry, encoded, hash, index }: VerifiedEntry): boolean {
    const { batchNumber, signed } = incoming;
    const { writer } = signed;
    const { namespace, stamp } = signed.header;
    const isCollected = isCollectable(entry);
    const keyRef = keyRefOf(namespace, entry);
    const isDeletion = entry.body === undefined;
    const metadata = { keyRef, writer, range: entry.range, stamp, index, hash };
    const key = entryKey(metadata);
    const isSettled = isSiblingItem(entry, incoming.lastApplied) && this.#tx.get(key) === undefined;
    const live = (): Iterable<LiveEntry> => entriesDuring(this.#tx, keyRef, incoming);
    if (!isSettled && entry.epoch !== undefined)
      this.#listener.onOffer({ keyRef, entry, writer, stamp, live });
    const overwritten = isSettled
      ? []
      : entriesSupersededBy(this.#tx, keyRef, { key, entry, writer, stamp, hash }, incoming);
    if (overwritten === undefined) return false;
    // A deletion from before the horizon is collected already, unless its value is still here.
    if (isCollected && stamp < this.#horizon && !anyBody(overwritten)) return false;
    this.#listener.onArrival({ keyRef, entry, writer, stamp, superseded: overwritten, live });
    for (const row of overwritten) this.#remove(row, incoming);
    const locator = { batchNumber, index };
    if (!isDeletion) this.#values.add(namespace, 1);
    // With the copy of a statement, a repair keeps an admission or a removal whose batch is damaged.
    const isCopied =
      namespace === rosterNamespace || (incoming.hasCopies && isWorthCopying(entry, encoded));
    this.#tx.put(
      key,
      encodeKeyRow(locator, metadata, isDeletion, isCopied ? { writer, encoded } : undefined),
    );
    const overwrittenValues = overwritten.filter((row) => !row.isDeletion).length;
    this.#valueIndex.onChanged(keyRef, Number(!isDeletion) - overwrittenValues);
    if (isCollected) this.#tx.put(deletionKey(stamp, locator), deletionRow);
    incoming.live.add(index);
    incoming.lastApplied = entry;
    return true;
  }

  /** Removes a superseded entry. It can be in the same batch if the writer is malicious and writes a key twice. */
  #remove(row: LiveEntry, incoming: BundleProgress): void {
    const { keyRef, stamp, hash, batchNumber, index } = row;
    if (row.isDeletion) this.#tx.remove(deletionKey(stamp, row));
    else this.#values.add(keyRef.namespace, -1);
    if (keyRef.class !== mergeClasses.lastWriterWins) this.#tx.remove(row.key); // otherwise the new entry replaces the row
    if (batchNumber === incoming.batchNumber) return incoming.live.remove(index);
    this.#index.remove(incoming.shard, { ts: descendingTimestamp(stamp), id: hash });
    this.#batches.markDead(batchNumber, index, row.isDeletion);
  }
}

/**
 * True for two items of one log and epoch. In one bundle they also share writer and timestamp, so once one is applied, the other
 * supersedes nothing and is not superseded.
 */
function isSiblingItem(a: Entry, b: Entry | undefined): boolean {
  const isItem = (each: Entry): boolean =>
    each.class === mergeClasses.appendOnly && each.range === undefined;
  return (
    b !== undefined &&
    isItem(a) &&
    isItem(b) &&
    a.key === b.key &&
    a.type === b.type &&
    a.epoch === b.epoch
  );
}
