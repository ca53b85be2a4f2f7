/**
 * Version vector: for each writer, the timestamp up to which this store has taken in all of its entries. They live here, or
 * were overwritten or deleted since. So an entry that is covered, but not here, is obsolete, even if the deletion that
 * removed it was collected.
 *
 * A node vouches for what it wrote itself, and a store that was moved or copied for what its former writer had written by then. After a
 * repair, a restore or a fork, it cannot know what it lacks, and vouches for no former writer. Two nodes with equal states have taken
 * in the same entries, so each then knows what the other one knows.
 */
import { equals } from "uint8arrays/equals";
import { BinaryReader, BinaryWriter, concatBytes } from "../core/codec.ts";
import type { Store, StoreReader } from "../core/ports.ts";
import { tables } from "./tables.ts";
import { lastSettledStamp } from "./unshared-writes.ts";
import type { WriterStamp } from "./write.ts";

const tableStart = Uint8Array.of(tables.versions);
const tableEnd = Uint8Array.of(tables.versions + 1);

export function versionKey(writer: Uint8Array): Uint8Array {
  return concatBytes(tableStart, writer);
}

export function encodeVersion(stamp: bigint): Uint8Array {
  return new BinaryWriter().u64(stamp).finish();
}

/** Call this when a store takes a new writer although it has all that the former one wrote, before the new one writes. */
export function vouchForFormerWriter(store: Store, writer: Uint8Array): void {
  store.transaction((tx) => tx.put(versionKey(writer), encodeVersion(lastSettledStamp(tx))));
}

/** `own` is the current writer of the store. */
export function versionOfWriter(
  store: StoreReader,
  writer: Uint8Array,
  own: Uint8Array,
): bigint | undefined {
  if (equals(writer, own)) return lastSettledStamp(store);
  const row = store.get(versionKey(writer));
  return row && decodeVersion(row);
}

export class VersionVector {
  readonly #store: Store;
  readonly #ownWriter: () => Uint8Array;
  /** The key at which `next` continues. */
  #cursor: Uint8Array | undefined;

  constructor(store: Store, ownWriter: () => Uint8Array) {
    this.#store = store;
    this.#ownWriter = ownWriter;
  }

  get(writer: Uint8Array): bigint | undefined {
    return versionOfWriter(this.#store, writer, this.#ownWriter());
  }

  /** Returns at most `limit` versions: this node's, then those of the writers after the ones that the last call returned. */
  next(limit: number): WriterStamp[] {
    const writer = this.#ownWriter();
    const own = [{ writer, stamp: lastSettledStamp(this.#store) }];
    const cursor = this.#cursor ?? versionKey(writer);
    const after = this.#read(cursor, tableEnd, limit - own.length);
    const others = [...after, ...this.#read(tableStart, cursor, limit - own.length - after.length)];
    const last = others.at(-1);
    this.#cursor = last ? concatBytes(versionKey(last.writer), Uint8Array.of(0)) : cursor;
    return [...own, ...others].slice(0, Math.max(0, limit));
  }

  #read(from: Uint8Array, to: Uint8Array, limit: number): WriterStamp[] {
    if (limit <= 0) return [];
    return Array.from(this.#store.range({ from, to, limit }), ({ key, value }) => {
      return { writer: key.slice(1), stamp: decodeVersion(value) };
    });
  }

  /** Call this when both states are equal. `upTo`: entries with later timestamps were not compared. */
  merge(theirs: readonly WriterStamp[], upTo: bigint): void {
    const own = this.#ownWriter();
    const newer = theirs
      .map(({ writer, stamp }) => ({ writer, stamp: stamp < upTo ? stamp : upTo }))
      .filter(({ writer, stamp }) => (this.get(writer) ?? -1n) < stamp && !equals(writer, own));
    if (newer.length === 0) return;
    this.#store.transaction((tx) => {
      for (const { writer, stamp } of newer) tx.put(versionKey(writer), encodeVersion(stamp));
    });
  }
}

function decodeVersion(row: Uint8Array): bigint {
  return new BinaryReader(row).u64();
}
