/**
 * A *queue* lists versions of the history in the order in which they were added. Its keys count bytes, so its size is the difference of two
 * keys. For example, versions that take 200 and 350 bytes with their overhead get the keys 0 and 200, and the next one gets 550.
 */
import { BinaryReader, BinaryWriter } from "../core/codec.ts";
import type { Row, StoreReader, StoreWriter } from "../core/ports.ts";
import { prefixEnd } from "../state/storage/tables.ts";

/** `key` is that of the version's row. */
export type Queued = {
  readonly key: Uint8Array;
  readonly bytes: number;
  readonly replacedMs: number;
};

export type QueueRow = Queued & { readonly position: number };

export class HistoryQueue {
  readonly #store: StoreReader;
  readonly #prefix: Uint8Array;
  #first = 0;
  #next = 0;

  constructor(store: StoreReader, prefix: Uint8Array) {
    this.#store = store;
    this.#prefix = prefix;
  }

  get bytes(): number {
    return this.#next - this.#first;
  }

  /** Finds both ends. Call it at the start, and now and then, since an aborted transaction leaves them wrong. */
  findEnds(): void {
    const last = this.#lastBefore(prefixEnd(this.#prefix));
    if (last !== undefined) this.#next = Math.max(this.#next, last.position + last.bytes);
    this.#first = this.rows(0).next().value?.position ?? this.#next;
  }

  push(tx: StoreWriter, { key, bytes, replacedMs }: Queued): void {
    const row = new BinaryWriter().u32(bytes).u48(replacedMs).bytes(key);
    tx.put(this.#keyOf(this.#next), row.finish());
    this.#next += bytes;
  }

  /** Removes the oldest row. */
  shift(tx: StoreWriter, { position, bytes }: QueueRow): void {
    tx.remove(this.#keyOf(position));
    this.#first = position + bytes;
  }

  /** The oldest first. */
  *rows(from = this.#first): Generator<QueueRow, undefined> {
    for (const row of this.#store.range({ from: this.#keyOf(from), to: prefixEnd(this.#prefix) }))
      yield this.#decode(row);
  }

  /** Returns the row that has this one of the `bytes`. */
  rowAt(offset: number): QueueRow | undefined {
    return this.#lastBefore(this.#keyOf(this.#first + offset + 1));
  }

  #lastBefore(to: Uint8Array): QueueRow | undefined {
    const [row] = this.#store.range({ from: this.#keyOf(0), to, reverse: true, limit: 1 });
    return row && this.#decode(row);
  }

  #keyOf(position: number): Uint8Array {
    return new BinaryWriter().bytes(this.#prefix).u48(position).finish();
  }

  #decode({ key, value }: Row): QueueRow {
    const position = new BinaryReader(key.subarray(this.#prefix.length)).u48();
    const row = new BinaryReader(value);
    return { position, bytes: row.u32(), replacedMs: row.u48(), key: row.bytes(row.remaining) };
  }
}
