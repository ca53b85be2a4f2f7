/**
 * The earlier versions of registers, as this node had them. They are not replicated. A second table has them in the order in which they
 * were replaced, and the oldest go first. Its keys count bytes, so the size of the history is the difference of two keys.
 */
import { BinaryReader, BinaryWriter } from "../core/codec.ts";
import { authorBytes, systemNamespaces } from "../core/ids.ts";
import type { Store, StoreWriter } from "../core/ports.ts";
import { decodeEntry } from "./entry.ts";
import { timestampMs } from "./hybrid-clock.ts";
import type { LiveEntry } from "./live-entries.ts";
import { prefixEnd, tables } from "./tables.ts";

export type HistoryLimits = { readonly ageMs: number; readonly bytes: number };

/** Without a body, it is a deletion. */
export type PastEntry = {
  readonly author: Uint8Array;
  readonly stamp: bigint;
  readonly body: Uint8Array | undefined;
};

/** What the store needs for two rows, besides their keys and values. */
const overheadBytes = 64;
/** One transaction: some milliseconds. */
const prunedMax = 256;

const sinceKey = Uint8Array.of(tables.history);
const queueEnd = Uint8Array.of(tables.historyQueue + 1);
const queueKey = (position: number): Uint8Array =>
  new BinaryWriter().u8(tables.historyQueue).u48(position).finish();
const positionOf = (key: Uint8Array): number => new BinaryReader(key.subarray(1)).u48();
const versionsPrefix = (namespace: string, key: string): BinaryWriter =>
  new BinaryWriter().u8(tables.history).text(namespace).u8(0).text(key).u8(0);

export class History {
  readonly #store: Store;
  #limits: HistoryLimits = { ageMs: 0, bytes: 0 };
  /** Positions in the queue. After a transaction that was rolled back, `prune` finds the first one again. */
  #first = 0;
  #next = 0;

  constructor(store: Store) {
    this.#store = store;
  }

  get isOn(): boolean {
    return this.#limits.ageMs > 0 && this.#limits.bytes > 0;
  }

  /** A key whose oldest known version was written at or after this time did not exist here before. Unix ms. */
  get completeSinceMs(): number {
    const row = this.#store.get(sinceKey);
    return row === undefined ? Infinity : new BinaryReader(row).u48();
  }

  /** Call it before the first write. `nowMs` must be later than every timestamp in the store. Throws errors of the store. */
  start(limits: HistoryLimits, nowMs: number): void {
    this.#limits = limits;
    const queue = { from: queueKey(0), to: queueEnd, limit: 1 };
    for (const { key } of this.#store.range(queue)) this.#first = positionOf(key);
    for (const { key, value } of this.#store.range({ ...queue, reverse: true })) {
      this.#next = positionOf(key) + new BinaryReader(value).u32();
    }
    if (this.isOn === this.completeSinceMs < Infinity) return;
    this.#store.transaction((tx) => (this.isOn ? putSince(tx, nowMs) : tx.remove(sinceKey)));
  }

  /** Call it in the transaction in which an entry with this timestamp supersedes the register. */
  record(tx: StoreWriter, replaced: LiveEntry, by: bigint): void {
    const { namespace, type, key } = replaced.keyRef;
    if (!this.isOn || type !== "register" || systemNamespaces.includes(namespace)) return;
    const rowKey = versionsPrefix(namespace, key).u48(this.#next).finish();
    const { body = new Uint8Array(0) } = decodeEntry(replaced.encoded);
    const author = replaced.writer.subarray(0, authorBytes);
    const row = new BinaryWriter().bytes(author).u64(replaced.stamp);
    tx.put(rowKey, row.u8(Number(replaced.isDeletion)).bytes(body).finish());
    const bytes = 2 * rowKey.length + authorBytes + body.length + overheadBytes;
    const queued = new BinaryWriter().u32(bytes).u48(timestampMs(by)).bytes(rowKey);
    tx.put(queueKey(this.#next), queued.finish());
    this.#next += bytes;
    // a little more than needed, so that few writes pay for it
    if (this.#next - this.#first > this.#limits.bytes) this.#drop(tx, 0.99 * this.#limits.bytes, 0);
  }

  /** The latest first. */
  *versions(namespace: string, key: string): Generator<PastEntry> {
    if (!this.isOn) return;
    const from = versionsPrefix(namespace, key).finish();
    for (const { value } of this.#store.range({ from, to: prefixEnd(from), reverse: true })) {
      const row = new BinaryReader(value);
      const [author, stamp, isDeletion] = [row.bytes(authorBytes), row.u64(), row.u8() === 1];
      yield { author, stamp, body: isDeletion ? undefined : row.bytes(row.remaining) };
    }
  }

  /** Removes some of what is over the limits. Returns true if more may be. Throws errors of the store. */
  prune(nowMs: number): boolean {
    const [oldest] = this.#store.range({ from: queueKey(0), to: queueEnd, limit: 1 });
    if (oldest === undefined) return false;
    this.#first = positionOf(oldest.key);
    const { ageMs, bytes } = this.#limits;
    return this.#store.transaction((tx) => this.#drop(tx, this.isOn ? bytes : 0, nowMs - ageMs));
  }

  #drop(tx: StoreWriter, bytesMax: number, beforeMs: number): boolean {
    let [dropped, sinceMs] = [0, 0];
    for (const { key, value } of tx.range({ from: queueKey(this.#first), to: queueEnd })) {
      const row = new BinaryReader(value);
      const [position, bytes, replacedMs] = [positionOf(key), row.u32(), row.u48()];
      const isWithin = this.#next - position <= bytesMax && replacedMs >= beforeMs;
      if (isWithin || dropped === prunedMax) break;
      tx.remove(row.bytes(row.remaining));
      tx.remove(key);
      this.#first = position + bytes;
      sinceMs = Math.max(sinceMs, replacedMs + 1);
      dropped++;
    }
    if (sinceMs > this.completeSinceMs) putSince(tx, sinceMs);
    return dropped === prunedMax;
  }
}

function putSince(tx: StoreWriter, ms: number): void {
  tx.put(sinceKey, new BinaryWriter().u48(Math.floor(ms)).finish());
}
