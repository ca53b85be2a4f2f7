/**
 * The *open batch* has puts that are in the store but not signed yet. They share one timestamp, and become one signed batch when it is
 * *closed*. Nothing else changes the state in between, so a start that finds their rows signs the batch that the crash prevented. See
 * docs/internals/writing.md.
 */
import {
  BinaryReader,
  BinaryWriter,
  concatBytes,
  decodeUtf8,
  encodeUtf8,
} from "../../core/codec.ts";
import { limits } from "../../core/limits.ts";
import type { Store, StoreReader, StoreWriter } from "../../core/ports.ts";
import { decodeEntry, encodeEntry, type Entry, entryBytesUpperBound } from "../format/entry.ts";
import { stateLimits } from "../limits.ts";
import { liveEntries } from "../storage/live-entries.ts";
import { keyRefOf, metaKey, prefixEnd } from "../storage/tables.ts";
import { anyBody } from "../write.ts";
import type { UnsignedBatch } from "../storage/writer.ts";

const rowPrefix = metaKey("open/");
const rowKey = (index: number): Uint8Array => concatBytes(rowPrefix, Uint8Array.of(index));

export class OpenBatch {
  readonly #store: Store;
  #batch: UnsignedBatch | undefined;
  #rows: Uint8Array[];
  #bytes = 0;

  constructor(store: Store) {
    this.#store = store;
    const rows = readOpenRows(store);
    this.#rows = rows.map(({ key }) => key);
    // a repair can also find rows of batches that were closed
    const [newest] = rows.toSorted((a, b) => Number(b.stamp - a.stamp));
    if (newest === undefined) return;
    const { namespace, stamp } = newest;
    const entries = rows.filter((row) => row.stamp === stamp).map(({ entry }) => entry);
    this.#batch = { namespace, stamp, entries };
    this.#bytes = Infinity; // its timestamp is too old for more
  }

  get batch(): UnsignedBatch | undefined {
    return this.#batch;
  }

  /** True if the batch has a put to the namespace, of the type and key if those are given. */
  affects(namespace: string, type?: string, key?: string): boolean {
    if (this.#batch?.namespace !== namespace) return false;
    return this.#batch.entries.some(
      (entry) => entry.type === (type ?? entry.type) && entry.key === (key ?? entry.key),
    );
  }

  /** Returns how many values the batch adds to a namespace, less those that it deletes. */
  addedValues(namespace: string): number {
    if (this.#batch?.namespace !== namespace) return 0;
    let added = 0;
    for (const entry of this.#batch.entries) {
      if (entry.body !== undefined) added++;
      if (anyBody(liveEntries(this.#store, keyRefOf(namespace, entry)))) added--;
    }
    return added;
  }

  fits(namespace: string, entry: Entry): boolean {
    const entries = this.#batch?.entries ?? [];
    return (
      (this.#batch?.namespace ?? namespace) === namespace &&
      entries.length < limits.batchEntriesMax &&
      this.#bytes + entryBytesUpperBound(entry) <= stateLimits.openBatchBytesMax &&
      !entries.some(({ key }) => key === entry.key)
    );
  }

  /** For an entry that `fits`. The first calls `begin` for the timestamp, which is returned. Throws errors of the store. */
  add(namespace: string, entry: Entry, begin: (tx: StoreWriter) => bigint): bigint {
    const key = rowKey(this.#rows.length);
    this.#batch = this.#store.transaction((tx) => {
      const { stamp, entries } = this.#batch ?? { stamp: begin(tx), entries: [] };
      const row = new BinaryWriter().u64(stamp).prefixed(encodeUtf8(namespace));
      tx.put(key, row.bytes(encodeEntry(entry)).finish());
      return { namespace, stamp, entries: [...entries, entry] };
    });
    this.#rows.push(key);
    this.#bytes += entryBytesUpperBound(entry);
    return this.#batch.stamp;
  }

  /** `commit` signs the batch and removes its rows in one transaction. If it throws, the batch stays open. */
  close<T>(commit: (batch: UnsignedBatch, rows: readonly Uint8Array[]) => T): T | undefined {
    const batch = this.#batch;
    if (batch === undefined) return undefined;
    this.#batch = undefined; // or a read during the commit would close it again
    try {
      const committed = commit(batch, this.#rows);
      [this.#rows, this.#bytes] = [[], 0];
      return committed;
    } catch (error) {
      this.#batch = batch;
      throw error;
    }
  }
}

type OpenRow = Omit<UnsignedBatch, "entries"> & { readonly key: Uint8Array; readonly entry: Entry };

export function readOpenRows(store: StoreReader): OpenRow[] {
  return Array.from(store.range({ from: rowPrefix, to: prefixEnd(rowPrefix) }), (row) => {
    const reader = new BinaryReader(new Uint8Array(row.value));
    const [stamp, namespace] = [reader.u64(), decodeUtf8(reader.prefixed(reader.remaining))];
    const entry = decodeEntry(reader.bytes(reader.remaining));
    return { key: new Uint8Array(row.key), stamp, namespace, entry };
  });
}
