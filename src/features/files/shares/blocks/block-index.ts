/**
 * Index of the blocks on this node: where each is, and how many others need it. Every change is one transaction.
 *
 * Blocks are reference-counted: the count is the number of stored blocks that link it, plus one if it is a root. So pinning
 * writes one row, however large the DAG is; after unpinning, the garbage collector visits only blocks that became garbage, a
 * few at a time. DAGs have no cycles, so counting finds all garbage.
 *
 * A block with count 0 is not deleted at once, because a file's leaves are written before the blocks that link to them.
 * Such a block becomes a *candidate* for deletion, as does every block that was just written, and records the epoch of
 * its write session (the zero count table of Deutsch and Bobrow, "An efficient, incremental, automatic garbage
 * collector", CACM 19:9, 1976). The collector skips candidates whose session is still open.
 *
 * An inner block that is lost keeps its references, since its links are unknown. When it goes for good, a recount is due (`recount.ts`).
 */
import { freeingSpace } from "../../../../core/headroom.ts";
import type { Store, StoreReader, StoreWriter } from "../../../../core/ports.ts";
import { fileLimits } from "../limits.ts";
import { isInnerKey } from "../../transfer/cid.ts";
import {
  type BlockRow,
  cachedKey,
  decodeBlockRow,
  decodePackRow,
  decodeRootRow,
  decodeU48,
  encodeBlockRow,
  encodePackRow,
  encodeRootRow,
  encodeU48,
  indexVersion,
  keyOfCached,
  keySuffix,
  packKey,
  type PackRow,
  type RetentionReason,
  type RootRow,
  rowKey,
  rowKinds,
  rowRange,
} from "./index-rows.ts";
import { type BlockLocation, recordBytes } from "./pack-files.ts";

/** A block that was appended to a pack and has no row yet. */
export type AppendedBlock = {
  readonly key: Uint8Array;
  readonly links: readonly Uint8Array[];
  readonly place: BlockLocation;
  /** Undefined for a copy made by the garbage collector. */
  readonly epoch: number | undefined;
  /** The original location of such a copy. */
  readonly from?: BlockLocation;
};
/** A block that was written again while it was already stored. */
export type TouchedBlock = { readonly key: Uint8Array; readonly epoch: number };

export type KeyedRoot = RootRow & { readonly key: Uint8Array };
type KeyedBlock = BlockRow & { readonly key: Uint8Array };

const absentBlock: BlockRow = { refs: 0, place: undefined, linked: false };
const metaKey = rowKey(rowKinds.meta);
const miscountedKey = rowKey(rowKinds.miscounted);

export class BlockIndex {
  readonly #store: Store;
  /** Cached rows of all packs. */
  readonly #packs = new Map<number, PackRow>();
  readonly #changed = new Map<number, PackRow | undefined>();
  #liveBytes = 0;
  #cachedBytes = 0;

  /** True until `markCreated` was called for this store. */
  readonly isNew: boolean;
  /** @internal How often since the start a count was found or left wrong. */
  miscounts = 0;
  /** @internal Called for each block that was written, once it has its row. */
  onStored: ((key: Uint8Array, links: readonly Uint8Array[]) => void) | undefined;

  constructor(store: Store) {
    this.#store = store;
    this.isNew = store.get(metaKey) === undefined;
    for (const { key, value } of store.range(rowRange(rowKinds.packs))) {
      const id = new DataView(key.buffer, key.byteOffset + 2).getUint32(0);
      this.#remember(id, decodePackRow(value));
    }
    for (const row of this.roots()) this.#cachedBytes += cachedBytesOf(row);
  }

  /** Size of all records that are or may be needed. */
  get liveBytes(): number {
    return this.#liveBytes;
  }

  /** Size of all DAGs that are only cached. Blocks that several of them share are counted several times. */
  get cachedBytes(): number {
    return this.#cachedBytes;
  }

  get packs(): ReadonlyMap<number, PackRow> {
    return this.#packs;
  }

  markCreated(): void {
    this.#store.transaction((tx) => tx.put(metaKey, Uint8Array.of(indexVersion)));
  }

  block(key: Uint8Array): BlockRow | undefined {
    return readBlock(this.#store, key);
  }

  /** Writes the rows of appended blocks. */
  commit(items: readonly (AppendedBlock | TouchedBlock)[]): void {
    this.#change((tx) => {
      for (const item of items) {
        if ("place" in item) this.#add(tx, item);
        if (item.epoch === undefined || readBlock(tx, item.key) === undefined) continue;
        tx.put(rowKey(rowKinds.candidates, item.key), encodeU48(item.epoch));
      }
    });
    for (const item of items)
      if ("place" in item && item.epoch !== undefined) this.onStored?.(item.key, item.links);
  }

  /** Marks a pack as indexed up to an offset. */
  markIndexed(pack: number, to: number): void {
    this.#change((tx) => this.#tally(tx, pack, 0, to));
  }

  /** @internal Records that a pack will be truncated. No live block may lie beyond `size`. */
  markTruncated(pack: number, size: number): void {
    this.#change((tx) => {
      const row = { live: this.#packs.get(pack)?.live ?? 0, indexedTo: size };
      tx.put(packKey(pack), encodePackRow(row));
      this.#changed.set(pack, row);
    });
  }

  /** Removes the rows of packs whose files are gone. */
  forgetPacks(packs: readonly number[]): void {
    if (packs.length === 0) return; // A start on a full disk must not need a transaction.
    this.#change((tx) => {
      for (const id of packs) {
        tx.remove(packKey(id));
        this.#changed.set(id, undefined);
      }
    });
  }

  /** Up to `limit` candidates from epochs before `before`, and the key at which to continue; undefined at the end. */
  candidates(
    before: number,
    from: Uint8Array | undefined,
    limit: number,
  ): { keys: Uint8Array[]; next: Uint8Array | undefined } {
    const keys: Uint8Array[] = [];
    let seen = 0;
    for (const { key, value } of this.#store.range(rowRange(rowKinds.candidates, from))) {
      if (seen++ === limit) return { keys, next: keySuffix(key) };
      if (decodeU48(value) < before) keys.push(keySuffix(key));
    }
    return { keys, next: undefined };
  }

  /**
   * Decides on candidates: needed ones are no longer candidates; the others are removed, and the counts of their links
   * decrease. `links` were read at `place`. They are undefined for a block that was needed when it was examined; it remains a
   * candidate if that has changed. A root stays whatever its count. Returns the keys of removed blocks.
   */
  collect(
    examined: readonly {
      readonly key: Uint8Array;
      readonly place: BlockLocation | undefined;
      readonly links: readonly Uint8Array[] | undefined;
    }[],
    before: number,
  ): Uint8Array[] {
    const gone: Uint8Array[] = [];
    this.#change((tx) => {
      for (const { key, place, links } of examined) {
        const epoch = tx.get(rowKey(rowKinds.candidates, key));
        if (epoch === undefined || decodeU48(epoch) >= before) continue;
        const row = readBlock(tx, key);
        const isKnown = links !== undefined && isSameLocation(row?.place, place);
        if (row?.refs === 0 && !isKnown) continue; // moved or became garbage just now: next time
        tx.remove(rowKey(rowKinds.candidates, key));
        if (row === undefined || row.refs > 0) continue;
        if (readRoot(tx, key) !== undefined) {
          this.#link(tx, key);
          this.#markMiscounted(tx);
          continue;
        }
        this.#remove(tx, key, row);
        if (place !== undefined) this.#tally(tx, place.pack, -recordBytes(place.length));
        if (row.linked) for (const link of links ?? []) this.#unlink(tx, link);
        gone.push(key);
      }
    });
    return gone;
  }

  /** Records that the block at this location is lost. The location is remembered if only its read has failed. */
  markMissing(key: Uint8Array, place: BlockLocation, isUnreadable = false): void {
    this.#change((tx) => {
      const row = readBlock(tx, key);
      if (row === undefined || !isSameLocation(row.place, place)) return;
      this.#tally(tx, place.pack, -recordBytes(place.length));
      writeBlock(tx, key, { ...row, place: undefined });
      if (row.refs === 0) tx.put(rowKey(rowKinds.candidates, key), encodeU48(0));
      if (isUnreadable) tx.put(rowKey(rowKinds.unreadable, key), encodeBlockRow(row));
    });
  }

  /** @internal The blocks that are still missing after a failed read, and where they were. It forgets the others. */
  unreadable(): { key: Uint8Array; place: BlockLocation }[] {
    const rows = Array.from(this.#store.range(rowRange(rowKinds.unreadable)), ({ key, value }) => ({
      key: keySuffix(key),
      place: decodeBlockRow(value).place!,
    }));
    const { missing = [], settled } = Object.groupBy(rows, ({ key }) =>
      this.isAbsent(key) ? "missing" : "settled",
    );
    if (settled !== undefined) {
      this.#change((tx) => {
        for (const { key } of settled) tx.remove(rowKey(rowKinds.unreadable, key));
      });
    }
    return missing;
  }

  /** @internal Reindexes an unreadable block after a successful read, unless it was removed meanwhile. */
  markReadable(block: Omit<AppendedBlock, "epoch">): void {
    const isRemembered = this.#store.get(rowKey(rowKinds.unreadable, block.key)) !== undefined;
    if (isRemembered) this.commit([{ ...block, epoch: 0 }]);
  }

  /** @internal True for a block that has a row, but is not on this node. */
  isAbsent(key: Uint8Array): boolean {
    const row = this.block(key);
    return row !== undefined && row.place === undefined;
  }

  /** @internal True until a recount has made all counts exact. */
  get isMiscounted(): boolean {
    return this.#store.get(miscountedKey) !== undefined;
  }

  /** @internal */
  markCounted(): void {
    this.#change((tx) => tx.remove(miscountedKey));
  }

  /** @internal Records that the references of these lost blocks are about to be taken back. */
  forgetLinks(keys: readonly Uint8Array[]): void {
    this.#change((tx) => {
      for (const key of keys) {
        const row = readBlock(tx, key);
        if (row !== undefined) writeBlock(tx, key, { ...row, linked: false });
      }
      tx.put(miscountedKey, new Uint8Array(0));
    });
  }

  /** @internal Sets the counts of rows that were just read. `countOf` returns the number of blocks that link one. */
  correctCounts(
    rows: readonly KeyedBlock[],
    countOf: (key: Uint8Array) => number,
    mayLower: boolean,
  ): void {
    this.#change((tx) => {
      for (const { key, ...row } of rows) {
        const refs = countOf(key) + Number(readRoot(tx, key) !== undefined);
        if (refs > row.refs || (mayLower && refs < row.refs)) this.#setRefs(tx, key, row, refs);
      }
    });
  }

  root(key: Uint8Array): RootRow | undefined {
    return readRoot(this.#store, key);
  }

  *roots(): Iterable<KeyedRoot> {
    for (const { key, value } of this.#store.range(rowRange(rowKinds.roots))) {
      yield { key: keySuffix(key), ...decodeRootRow(value) };
    }
  }

  /** The least recently used root that is only cached. */
  oldestCached(): Uint8Array | undefined {
    for (const { key } of this.#store.range({ ...rowRange(rowKinds.cached), limit: 1 })) {
      return keyOfCached(key);
    }
    return undefined;
  }

  /** Changes the row of a root. Without a reason to keep it, it stops being a root. */
  updateRoot(key: Uint8Array, change: (row: RootRow | undefined) => RootRow): void {
    const before = this.root(key);
    const after = change(before);
    this.#change((tx) => {
      if (before !== undefined && isOnlyCached(before)) tx.remove(cachedKey(before.usedAt, key));
      if (after.reasons.length > 0) tx.put(rowKey(rowKinds.roots, key), encodeRootRow(after));
      else tx.remove(rowKey(rowKinds.roots, key));
      if (isOnlyCached(after)) tx.put(cachedKey(after.usedAt, key), new Uint8Array(0));
      const was = before !== undefined;
      const is = after.reasons.length > 0;
      if (is && !was) this.#link(tx, key);
      if (was && !is) this.#unlink(tx, key);
    });
    this.#cachedBytes += cachedBytesOf(after) - cachedBytesOf(before);
  }

  *blocks(from?: Uint8Array): Iterable<BlockRow & { readonly key: Uint8Array }> {
    for (const { key, value } of this.#store.range(rowRange(rowKinds.blocks, from))) {
      yield { key: keySuffix(key), ...decodeBlockRow(value) };
    }
  }

  /** @internal As `blocks`, for a caller that waits between pages. Each page is read when it is requested. */
  *blockPages(from?: Uint8Array): Generator<readonly KeyedBlock[], void> {
    const size = fileLimits.collectBlocks;
    do {
      const rows: KeyedBlock[] = Iterator.from(this.blocks(from))
        .take(size + 1)
        .toArray();
      from = rows[size]?.key;
      yield rows.slice(0, size);
    } while (from !== undefined);
  }

  /** Updates the cached rows of packs after the transaction is committed. New blocks stop long before the headroom, so all changes may use it. */
  #change(work: (tx: StoreWriter) => void): void {
    this.#changed.clear();
    this.#store.transaction(work, freeingSpace);
    for (const [id, row] of this.#changed) this.#remember(id, row);
  }

  #add(tx: StoreWriter, { key, links, place, from, epoch }: AppendedBlock): void {
    const row = readBlock(tx, key) ?? (epoch === undefined ? undefined : absentBlock);
    const end = place.at + recordBytes(place.length);
    // garbage from the start: a second copy, or a copy of a block that was removed or moved meanwhile
    const isNeeded =
      row !== undefined && (from === undefined ? !row.place : isSameLocation(row.place, from));
    this.#tally(tx, place.pack, isNeeded ? recordBytes(place.length) : 0, end);
    if (!isNeeded) return;
    if (from !== undefined) this.#tally(tx, from.pack, -recordBytes(from.length));
    writeBlock(tx, key, { refs: row.refs, place, linked: true });
    if (!row.linked) for (const link of links) this.#link(tx, link);
  }

  #link(tx: StoreWriter, key: Uint8Array): void {
    const row = readBlock(tx, key) ?? absentBlock;
    writeBlock(tx, key, { ...row, refs: row.refs + 1 });
  }

  #unlink(tx: StoreWriter, key: Uint8Array): void {
    const row = readBlock(tx, key);
    if (row !== undefined && row.refs > 0) this.#setRefs(tx, key, row, row.refs - 1);
  }

  #setRefs(tx: StoreWriter, key: Uint8Array, row: BlockRow, refs: number): void {
    if (refs === 0 && row.place === undefined) return this.#remove(tx, key, row);
    writeBlock(tx, key, { ...row, refs });
    const candidate = rowKey(rowKinds.candidates, key);
    // a block that a session wrote keeps the epoch of that session
    if (refs === 0 && tx.get(candidate) === undefined) tx.put(candidate, encodeU48(0));
  }

  #remove(tx: StoreWriter, key: Uint8Array, { linked, place }: BlockRow): void {
    tx.remove(rowKey(rowKinds.blocks, key));
    if (linked && place === undefined && isInnerKey(key)) this.#markMiscounted(tx);
  }

  #markMiscounted(tx: StoreWriter): void {
    tx.put(miscountedKey, new Uint8Array(0));
    this.miscounts++;
  }

  #tally(tx: StoreWriter, id: number, by: number, indexedTo = 0): void {
    const row = this.#changed.get(id) ?? this.#packs.get(id) ?? { indexedTo: 0, live: 0 };
    const after = { indexedTo: Math.max(row.indexedTo, indexedTo), live: row.live + by };
    tx.put(packKey(id), encodePackRow(after));
    this.#changed.set(id, after);
  }

  #remember(id: number, row: PackRow | undefined): void {
    this.#liveBytes += (row?.live ?? 0) - (this.#packs.get(id)?.live ?? 0);
    if (row === undefined) this.#packs.delete(id);
    else this.#packs.set(id, row);
  }
}

export function isOnlyCached({ reasons }: RootRow): boolean {
  return reasons.length === 1 && reasons[0] === ("cached" satisfies RetentionReason);
}

function cachedBytesOf(row: RootRow | undefined): number {
  return row !== undefined && isOnlyCached(row) ? row.bytes : 0;
}

export function isSameLocation(
  a: BlockLocation | undefined,
  b: BlockLocation | undefined,
): boolean {
  return a?.pack === b?.pack && a?.at === b?.at;
}

function readBlock(tx: StoreReader, key: Uint8Array): BlockRow | undefined {
  const value = tx.get(rowKey(rowKinds.blocks, key));
  return value === undefined ? undefined : decodeBlockRow(value);
}

function writeBlock(tx: StoreWriter, key: Uint8Array, row: BlockRow): void {
  tx.put(rowKey(rowKinds.blocks, key), encodeBlockRow(row));
}

function readRoot(tx: StoreReader, key: Uint8Array): RootRow | undefined {
  const value = tx.get(rowKey(rowKinds.roots, key));
  return value === undefined ? undefined : decodeRootRow(value);
}
