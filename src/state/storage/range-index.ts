/**
 * The range index: the live entries of each shard in reconciliation order (the newest first, then by hash), in pages
 * with 32 entries on average, and three levels of sums over them for fingerprints.
 *
 * It is a deterministic skip list, similar to a prolly tree. A keyed hash of an entry's id decides whether the entry
 * begins a page: it does if the hash ends in 5 zero bits. With 9, 13 or 17 zero bits it also begins a sum of level 1, 2
 * or 3, so each sum covers 16 nodes of the level below on average. The key is a secret of the store and the boundaries
 * are never sent, so nobody can choose ids that make pages very long or short. Since ids are hashes already, a universal
 * hash is sufficient.
 */
import { compareBytes, concatBytes, BinaryReader } from "../../core/codec.ts";
import { sha256 } from "../../core/identity.ts";
import { hashBytes } from "../../core/ids.ts";
import type { Bound, StoreReader, SyncItem } from "../../core/ports.ts";
import {
  endBound,
  type EntryLocator,
  keyAfter,
  locatorBytes,
  pageKey,
  pagesEnd,
  positionBytesOf,
} from "./tables.ts";

/** Levels of sums above the pages. */
export const indexLevels = 3;
const pageBits = 5;
const levelBits = 4;
const idWords = 8;

export class BoundaryHasher {
  /** A mask and a factor for each word of an id. */
  readonly #keys: Int32Array;

  constructor(salt: Uint8Array) {
    const key = concatBytes(
      ...[1, 2].map((half) => sha256(concatBytes(salt, Uint8Array.of(half)))),
    );
    const view = new DataView(key.buffer);
    this.#keys = Int32Array.from({ length: 2 * idWords }, (_, index) => view.getInt32(index * 4));
  }

  /** Returns what begins at an entry: 0 nothing, 1 a page, 2 also a sum of level 1, and so on. */
  heightOf(id: Uint8Array): number {
    const hash = this.#hash(id);
    let height = 0;
    for (let zeros = pageBits; height <= indexLevels; zeros += levelBits) {
      if (hash % 2 ** zeros !== 0) break;
      height++;
    }
    return height;
  }

  /** The factors are odd, so that all bits of a word matter. The high bits are mixed best. */
  #hash(id: Uint8Array): number {
    let hash = 0;
    for (let index = 0; index < idWords; index++) {
      const at = index * 4;
      const word = id[at]! | (id[at + 1]! << 8) | (id[at + 2]! << 16) | (id[at + 3]! << 24);
      const mixed = Math.imul(word ^ this.#keys[index]!, this.#keys[idWords + index]! | 1);
      hash = Math.imul(hash ^ mixed ^ (mixed >>> 15), 0x2c1b3c6d);
      hash ^= hash >>> 13;
    }
    return (Math.imul(hash, 0x297a2d39) ^ (hash >>> 16)) >>> 8;
  }
}

const positionBytes = 8 + hashBytes;
export const itemBytes = positionBytes + locatorBytes;
/** Offset of the entry hash in an item. */
export const idOffset = 8;

/** Returns the index of the first item at or after a position, in the first `length` bytes of a page. */
export function lowerBoundIn(page: Uint8Array, position: Uint8Array, length = page.length): number {
  let low = 0;
  let high = length / itemBytes;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (isBefore(page, middle * itemBytes, position)) low = middle + 1;
    else high = middle;
  }
  return low;
}

function isBefore(page: Uint8Array, at: number, position: Uint8Array): boolean {
  for (let index = 0; index < position.length; index++) {
    const difference = page[at + index]! - position[index]!;
    if (difference !== 0) return difference < 0;
  }
  return false; // a position can be a prefix, which sorts first
}

export function positionAt(page: Uint8Array, index: number): Uint8Array {
  const from = index * itemBytes;
  return page.subarray(from, from + positionBytes);
}

export function encodeItem(position: Uint8Array, locator: EntryLocator): Uint8Array {
  const item = new Uint8Array(itemBytes);
  writeItem(item, 0, position, locator);
  return item;
}

export function writeItem(
  page: Uint8Array,
  at: number,
  position: Uint8Array,
  { batchNumber, index }: EntryLocator,
): void {
  page.set(position, at);
  let rest = batchNumber;
  for (let byte = at + positionBytes + 5; byte >= at + positionBytes; byte--) {
    page[byte] = rest % 256;
    rest = Math.floor(rest / 256);
  }
  page[at + itemBytes - 1] = index;
}

/** Decodes the 40 bytes of a position. */
export function decodePosition(position: Uint8Array): SyncItem {
  const reader = new BinaryReader(position);
  return { ts: reader.u64(), id: reader.bytes(hashBytes) };
}

type PageItem = SyncItem & EntryLocator;

export function itemAt(page: Uint8Array, index: number): PageItem {
  const from = index * itemBytes;
  const reader = new BinaryReader(page.subarray(from, from + itemBytes));
  const ts = reader.u64();
  const id = reader.bytes(hashBytes);
  return { ts, id, batchNumber: reader.u48(), index: reader.u8() };
}

type IndexPage = { readonly key: Uint8Array; readonly items: Uint8Array };

/** Returns the page that contains a position or would contain it. */
function pageAt(store: StoreReader, shard: string, position: Uint8Array): IndexPage | undefined {
  const range = { from: pageKey(shard), to: keyAfter(pageKey(shard, position)) };
  for (const row of store.range({ ...range, reverse: true, limit: 1 })) {
    return { key: row.key, items: row.value };
  }
  return undefined;
}

/** Yields the pages from the one that contains `from` up to `to`. */
export function* pagesFrom(
  store: StoreReader,
  shard: string,
  from: Bound,
  to: Bound,
): Generator<IndexPage> {
  const start = pageAt(store, shard, positionBytesOf(from))?.key ?? pageKey(shard);
  const end = to.ts >= endBound.ts ? pagesEnd(shard) : pageKey(shard, positionBytesOf(to));
  if (compareBytes(start, end) >= 0) return;
  for (const row of store.range({ from: start, to: end })) yield { key: row.key, items: row.value };
}

/** Yields the items with `from <= position < to`, as one array per page. */
export function* runsWithin(
  store: StoreReader,
  shard: string,
  from: Bound,
  to: Bound,
): Generator<Uint8Array> {
  const first = positionBytesOf(from);
  const last = to.ts >= endBound.ts ? undefined : positionBytesOf(to);
  if (last !== undefined && compareBytes(first, last) >= 0) return;
  for (const { items } of pagesFrom(store, shard, from, to)) {
    const start = lowerBoundIn(items, first);
    const end = last === undefined ? items.length / itemBytes : lowerBoundIn(items, last);
    if (start < end) yield items.subarray(start * itemBytes, end * itemBytes);
  }
}

/** Yields the items with `from <= position < to`, in order. */
export function* itemsWithin(
  store: StoreReader,
  shard: string,
  from: Bound,
  to: Bound,
): Generator<PageItem> {
  for (const run of runsWithin(store, shard, from, to)) {
    for (let index = 0; index < run.length / itemBytes; index++) yield itemAt(run, index);
  }
}

/** Returns where the entry at exactly this position is stored, if it lives. */
export function locate(store: StoreReader, shard: string, item: Bound): EntryLocator | undefined {
  const position = positionBytesOf(item);
  const page = pageAt(store, shard, position);
  if (page === undefined) return undefined;
  const index = lowerBoundIn(page.items, position);
  if (index * itemBytes >= page.items.length) return undefined;
  return compareBytes(positionAt(page.items, index), position) === 0
    ? itemAt(page.items, index)
    : undefined;
}
