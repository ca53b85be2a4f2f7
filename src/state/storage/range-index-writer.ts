/**
 * Updates the range index. The nodes used last are cached, since new entries mostly change the same few
 * nodes and the entries that they supersede are often adjacent. `flush` writes them.
 */
import { compareBytes, concatBytes } from "../../core/codec.ts";
import type { Row, StoreWriter, SyncItem } from "../../core/ports.ts";
import { Accumulator, rangeFingerprint } from "./fingerprints.ts";
import {
  decodePosition,
  encodeItem,
  indexLevels,
  itemBytes,
  lowerBoundIn,
  type BoundaryHasher,
  positionAt,
  writeItem,
} from "./range-index.ts";
import {
  endBound,
  type EntryLocator,
  keyAfter,
  pageKey,
  pagesEnd,
  positionBytesOf,
  sumKey,
  sumLevelEnd,
} from "./tables.ts";

/** A page or a sum. Positions have 40 bytes. `begins` is undefined for the first node, `next` for the last one. */
type IndexNode = {
  readonly begins: Uint8Array | undefined;
  /** Where the next node of the same kind begins. */
  next: Uint8Array | undefined;
  dirty: boolean;
};
type PageNode = IndexNode & { items: Uint8Array; length: number };
type SumNode = IndexNode & { readonly sum: Accumulator };

const cachedNodesMax = 16;
const pageBytesInitial = 64 * itemBytes;

function isWithin({ begins, next }: IndexNode, position: Uint8Array): boolean {
  return (
    (begins === undefined || compareBytes(begins, position) <= 0) &&
    (next === undefined || compareBytes(position, next) < 0)
  );
}

/** Store keys of one kind of node in one shard. */
type NodeRows = {
  /** Key of the node that begins at a position, or of the first node. */
  key(begins?: Uint8Array): Uint8Array;
  end: Uint8Array;
};

/** Caches the last used nodes of one kind in one shard, the latest first. */
class NodeCache<T extends IndexNode> {
  readonly #tx: StoreWriter;
  readonly #rows: NodeRows;
  readonly #decode: (node: IndexNode, row: Uint8Array | undefined) => T;
  readonly #encode: (node: T) => Uint8Array;
  readonly #nodes: T[] = [];

  constructor(
    tx: StoreWriter,
    rows: NodeRows,
    decode: (node: IndexNode, row: Uint8Array | undefined) => T,
    encode: (node: T) => Uint8Array,
  ) {
    this.#tx = tx;
    this.#rows = rows;
    this.#decode = decode;
    this.#encode = encode;
  }

  /** Returns the node that contains a position. */
  at(position: Uint8Array): T {
    const latest = this.#nodes[0];
    if (latest !== undefined && isWithin(latest, position)) return latest;
    const index = this.#nodes.findIndex((node) => isWithin(node, position));
    const node = index < 0 ? this.#load(position) : this.#nodes.splice(index, 1)[0]!;
    this.#keep(node);
    return node;
  }

  /** Adds a new node that was split off from `before`. It is also stored, since `#load` finds the boundaries in the store. */
  split(before: T, node: T): void {
    before.next = node.begins;
    this.#tx.put(this.#rows.key(node.begins), this.#encode(node));
    this.#keep(node);
  }

  /** Removes a node and returns the previous one, which now includes its range. */
  merge(gone: T, position: Uint8Array): T {
    this.#tx.remove(this.#rows.key(gone.begins));
    this.#nodes.splice(this.#nodes.indexOf(gone), 1);
    const before = this.#nodes.find(
      ({ next }) => next !== undefined && compareBytes(next, position) === 0,
    );
    if (before === undefined) return this.at(position);
    before.next = gone.next;
    return before;
  }

  flush(): void {
    for (const node of this.#nodes) this.#put(node);
  }

  #keep(node: T): void {
    this.#nodes.unshift(node);
    if (this.#nodes.length > cachedNodesMax) this.#put(this.#nodes.pop()!);
  }

  #put(node: T): void {
    if (!node.dirty) return;
    node.dirty = false;
    const row = this.#encode(node);
    const key = this.#rows.key(node.begins);
    if (row.length > 0) this.#tx.put(key, row);
    else this.#tx.remove(key); // an empty first page
  }

  #load(position: Uint8Array): T {
    const { key, end } = this.#rows;
    const at = key(position);
    const first = key();
    let found: Row | undefined;
    const upTo = { from: first, to: keyAfter(at), reverse: true, limit: 1 };
    for (const row of this.#tx.range(upTo)) found = row;
    let next: Uint8Array | undefined;
    for (const row of this.#tx.range({ from: keyAfter(at), to: end, limit: 1 })) next = row.key;
    const begins = found?.key.slice(first.length);
    const node = {
      begins: begins?.length === 0 ? undefined : begins,
      next: next?.slice(first.length),
      dirty: false,
    };
    return this.#decode(node, found?.value);
  }
}

function pageCache(tx: StoreWriter, shard: string): NodeCache<PageNode> {
  const rows = {
    key: (begins?: Uint8Array) => pageKey(shard, begins),
    end: pagesEnd(shard),
  };
  const decode = (node: IndexNode, row: Uint8Array = new Uint8Array(0)): PageNode => {
    const items = new Uint8Array(row.length + itemBytes); // a copy, with room for the usual change
    items.set(row);
    return Object.assign(node, { items, length: row.length });
  };
  return new NodeCache(tx, rows, decode, ({ items, length }) => items.subarray(0, length));
}

function sumCache(tx: StoreWriter, shard: string, level: number): NodeCache<SumNode> {
  const rows = {
    key: (begins?: Uint8Array) => sumKey(shard, level, begins),
    end: sumLevelEnd(shard, level),
  };
  const decode = (node: IndexNode, row: Uint8Array | undefined): SumNode =>
    Object.assign(node, { sum: row === undefined ? new Accumulator() : Accumulator.decode(row) });
  return new NodeCache(tx, rows, decode, ({ sum }) => sum.encode());
}

class ShardIndex {
  readonly #tx: StoreWriter;
  readonly #shard: string;
  readonly #pages: NodeCache<PageNode>;
  readonly #sums: readonly NodeCache<SumNode>[];

  constructor(tx: StoreWriter, shard: string) {
    this.#tx = tx;
    this.#shard = shard;
    this.#pages = pageCache(tx, shard);
    this.#sums = Array.from({ length: indexLevels }, (_, index) => sumCache(tx, shard, index + 1));
  }

  insert(height: number, item: SyncItem, locator: EntryLocator): void {
    const position = positionBytesOf(item);
    this.#insertIntoPage(height, position, locator);
    for (const [index, sums] of this.#sums.entries()) {
      const node = sums.at(position);
      node.sum.add(item.id);
      node.dirty = true;
      if (height > index + 1) this.#splitSum(index + 1, position, item, node);
    }
  }

  remove(height: number, item: SyncItem): void {
    const position = positionBytesOf(item);
    for (const [index, sums] of this.#sums.entries()) {
      const node = sums.at(position);
      node.sum.subtract(item.id);
      node.dirty = true;
      if (height > index + 1) {
        const before = sums.merge(node, position);
        before.sum.addSum(node.sum);
        before.dirty = true;
      }
    }
    this.#removeFromPage(height, position);
  }

  flush(): void {
    this.#pages.flush();
    for (const sums of this.#sums) sums.flush();
  }

  #insertIntoPage(height: number, position: Uint8Array, locator: EntryLocator): void {
    const page = this.#pages.at(position);
    const at = lowerBoundIn(page.items, position, page.length) * itemBytes;
    page.dirty = true;
    if (height > 0) {
      const items = concatBytes(
        encodeItem(position, locator),
        page.items.subarray(at, page.length),
      );
      const { next } = page;
      page.length = at;
      const begun = { begins: position, next, dirty: false, items, length: items.length };
      this.#pages.split(page, begun);
      return;
    }
    if (page.length + itemBytes > page.items.length) {
      const larger = new Uint8Array(Math.max(2 * page.items.length, pageBytesInitial));
      larger.set(page.items.subarray(0, page.length));
      page.items = larger;
    }
    page.items.copyWithin(at + itemBytes, at, page.length);
    writeItem(page.items, at, position, locator);
    page.length += itemBytes;
  }

  #removeFromPage(height: number, position: Uint8Array): void {
    const page = this.#pages.at(position);
    const rest = page.items.subarray(0, page.length);
    if (height > 0) {
      const before = this.#pages.merge(page, position);
      before.items = concatBytes(before.items.subarray(0, before.length), rest.subarray(itemBytes));
      before.length = before.items.length;
      before.dirty = true;
      return;
    }
    const index = lowerBoundIn(rest, position);
    if (compareBytes(positionAt(rest, index), position) !== 0) {
      throw new RangeError("the entry is not in the range index");
    }
    page.items.copyWithin(index * itemBytes, (index + 1) * itemBytes, page.length);
    page.length -= itemBytes;
    page.dirty = true;
  }

  /** Splits a sum before `item`, which is already in its page. The new node is calculated from the level below. */
  #splitSum(level: number, position: Uint8Array, item: SyncItem, node: SumNode): void {
    this.#pages.flush();
    for (const sums of this.#sums.slice(0, level - 1)) sums.flush();
    const { next } = node;
    const to = next === undefined ? endBound : decodePosition(next);
    const sum = rangeFingerprint(this.#tx, this.#shard, item, to, level - 1);
    node.sum.subtractSum(sum);
    this.#sums[level - 1]!.split(node, { begins: position, next, dirty: false, sum });
  }
}

/** The range indexes of all shards. It can serve a further transaction if the last was committed, and no other changed them. */
export class RangeIndexWriter {
  readonly #tx: StoreWriter;
  readonly #boundaries: BoundaryHasher;
  readonly #shards = new Map<string, ShardIndex>();

  constructor(tx: StoreWriter, boundaries: BoundaryHasher) {
    this.#tx = tx;
    this.#boundaries = boundaries;
  }

  writesTo(tx: StoreWriter): boolean {
    return tx === this.#tx;
  }

  insert(shard: string, item: SyncItem, locator: EntryLocator): void {
    this.#of(shard).insert(this.#boundaries.heightOf(item.id), item, locator);
  }

  /** Throws a `RangeError` if the item is not in the index. */
  remove(shard: string, item: SyncItem): void {
    this.#of(shard).remove(this.#boundaries.heightOf(item.id), item);
  }

  flush(): void {
    for (const index of this.#shards.values()) index.flush();
  }

  #of(shard: string): ShardIndex {
    return this.#shards.getOrInsertComputed(shard, () => new ShardIndex(this.#tx, shard));
  }
}
