/**
 * Stores blocks in pack files and keeps an index of them. A block is appended to a pack (`append`) and flushed to disk
 * (`sync`). Its index row is written later, together with many others (`commit`), so the index never points to a block
 * that was lost in a power failure. Blocks without a row are tracked in memory; after a restart, they are found by
 * reading the ends of the packs.
 */
import PQueue from "p-queue";
import { CoterieError, toCoterieError } from "../../../../core/errors.ts";
import { limits } from "../../../../core/limits.ts";
import { freeingSpace } from "../../../../core/headroom.ts";
import { invariant } from "../../../../core/invariant.ts";
import type { Hasher, Log, Metrics, Store } from "../../../../core/ports.ts";
import { fileLimits } from "../limits.ts";
import {
  type AppendedBlock,
  BlockIndex,
  isSameLocation,
  type TouchedBlock,
} from "./block-index.ts";
import { isInnerKey, keyString, linkedKeys } from "../../transfer/cid.ts";
import {
  blockInRecord,
  checkOnThread,
  type BlockLocation,
  encodeRecordHeader,
  hasValidHash,
  PackFiles,
  recordBytes,
  scanRecords,
} from "./pack-files.ts";
import { recoverPacks } from "./recover-packs.ts";

export type PackLogDeps = {
  readonly store: Store;
  readonly folder: string;
  readonly log: Log;
  readonly metrics: Metrics;
  /** Size at which a new pack begins. */
  packBytes(): number;
};

export type NewBlock = {
  readonly key: Uint8Array;
  readonly bytes: Uint8Array;
  readonly links: readonly Uint8Array[];
  readonly epoch: number | undefined;
  readonly from?: BlockLocation;
};

export class PackLog {
  readonly index: BlockIndex;
  readonly #files: PackFiles;
  readonly #deps: PackLogDeps;
  /** Sizes of the packs that are complete. */
  readonly #sizes: Map<number, number>;
  #sealedBytes = 0;
  readonly #appends = new PQueue({ concurrency: 1 });
  readonly #commits = new PQueue({ concurrency: 1 });
  readonly #removals = new PQueue({ concurrency: 1 });
  #pending: (AppendedBlock | TouchedBlock)[] = [];
  #pendingLinks = 0;
  #pendingBytes = 0;
  readonly #places = new Map<string, BlockLocation>();
  /** True after a failed flush, until all pending blocks are on disk in a new pack. */
  #isFlushBroken = false;
  /** How many pending items are a block or link it, by its key. */
  readonly #pendingKeys = new Map<string, number>();
  /** How many were found since the start. */
  damagedBlocks = 0;
  readonly damagedPacks = new Set<number>();
  /** @internal Called with the key of each block that is found damaged. */
  readonly damageListeners: ((key: Uint8Array) => void)[] = [];

  private constructor(
    deps: PackLogDeps,
    files: PackFiles,
    index: BlockIndex,
    sizes: Map<number, number>,
  ) {
    this.#deps = deps;
    this.#files = files;
    this.index = index;
    this.#sizes = sizes;
  }

  static async open(deps: PackLogDeps): Promise<PackLog> {
    const files = await PackFiles.open(deps.folder);
    try {
      return await PackLog.#recover(deps, files);
    } catch (error) {
      await Promise.allSettled([files.close()]); // The first error is the one to report.
      throw error;
    }
  }

  static async #recover(deps: PackLogDeps, files: PackFiles): Promise<PackLog> {
    const index = new BlockIndex(deps.store);
    const sizes = await recoverPacks(files, index, deps);
    const log = new PackLog(deps, files, index, sizes);
    const last = Math.max(0, ...sizes.keys(), ...index.packs.keys());
    const size = sizes.get(last);
    const isShort = size !== undefined && size < (index.packs.get(last)?.indexedTo ?? 0);
    if (size !== undefined && size < deps.packBytes() && !isShort) {
      await files.openForAppend(last, size);
      sizes.delete(last);
    } else {
      await files.openForAppend(last + 1, 0);
    }
    for (const sealed of sizes.values()) log.#sealedBytes += sealed;
    return log;
  }

  get diskBytes(): number {
    return this.#sealedBytes + (this.#files.active?.size ?? 0);
  }

  get liveBytes(): number {
    return this.index.liveBytes + this.#pendingBytes;
  }

  /** Number of transactions needed for the rows that are still to be written. */
  get backlog(): number {
    const { indexGroupBlocks, indexGroupLinks } = fileLimits;
    return this.#pending.length / indexGroupBlocks + this.#pendingLinks / indexGroupLinks;
  }

  find(key: Uint8Array): BlockLocation | undefined {
    return this.#places.get(keyString(key)) ?? this.index.block(key)?.place;
  }

  /** As `find`, without blocks that are not committed, or whose pack was missing or too short at the start. */
  findOnDisk(key: Uint8Array): BlockLocation | undefined {
    const place = this.index.block(key)?.place;
    if (place === undefined) return undefined;
    const size = this.#sizes.get(place.pack) ?? this.#files.writtenBytes(place.pack) ?? 0;
    return place.at + recordBytes(place.length) <= size ? place : undefined;
  }

  /** True if a block without a row is this one or links it. */
  isPending(key: Uint8Array): boolean {
    return this.#pendingKeys.has(keyString(key));
  }

  /** Undefined if the block is not on this node. A damaged block is removed from the index. */
  async read(key: Uint8Array, hasher?: Hasher): Promise<Uint8Array | undefined> {
    for (;;) {
      const place = this.find(key);
      if (place === undefined) return undefined;
      const block = await this.#readAt(key, place, hasher);
      if (typeof block !== "string") return block;
      if (isSameLocation(this.find(key), place))
        await this.markMissing(key, place, block === "unreadable");
    }
  }

  async #readAt(
    key: Uint8Array,
    { pack, at, length }: BlockLocation,
    hasher?: Hasher,
  ): Promise<Uint8Array | "unreadable" | "damaged"> {
    const record = await this.#files.tryRead(pack, at, recordBytes(length));
    if (record === undefined) return "unreadable";
    const bytes = hasher ? await checkOnThread(record, key, hasher) : blockInRecord(record, key);
    if (bytes === undefined) return "damaged";
    return isInnerKey(key) && !hasValidHash({ key, bytes }) ? "damaged" : bytes;
  }

  /** @internal Tries the reads that have failed once more. A loose cable fails them too, and the blocks may exist nowhere else. */
  async retryUnreadable(signal: AbortSignal): Promise<void> {
    for (const { key, place } of this.index.unreadable()) {
      signal.throwIfAborted();
      const bytes = await this.#readAt(key, place);
      if (typeof bytes === "string") continue;
      this.index.markReadable({ key, place, links: linkedKeys(key, bytes) });
    }
  }

  /** Removes a damaged block from the index, so that it can be fetched again. */
  async markMissing(key: Uint8Array, place: BlockLocation, isUnreadable = false): Promise<void> {
    if (this.#places.has(keyString(key))) await this.commit();
    this.#deps.metrics.count("files.damaged_blocks");
    this.#deps.log.error("a block is damaged", { pack: place.pack, at: place.at });
    this.damagedBlocks++;
    this.damagedPacks.add(place.pack);
    this.index.markMissing(key, place, isUnreadable);
    for (const listener of this.damageListeners) listener(key);
  }

  /** Appends blocks to the current pack. They can be read once it resolves. */
  append(
    blocks: readonly NewBlock[],
    headroomBytes: number = fileLimits.filesHeadroomBytes,
  ): Promise<void> {
    return this.#appends.add(async () => {
      await this.#repairFlush();
      if ((this.#files.active?.size ?? 0) >= this.#deps.packBytes()) await this.#seal();
      const pieces = blocks.flatMap(({ key, bytes }) => [encodeRecordHeader(key, bytes), bytes]);
      const { pack, at: start } = await this.#files.append(joinSmallPieces(pieces), headroomBytes);
      let at = start;
      for (const { bytes, ...block } of blocks) {
        const place = { pack, at, length: bytes.length };
        this.#enqueue({ ...block, place });
        at += recordBytes(bytes.length);
      }
      // Sealing blocks appends, so it should find little left to flush.
      const step = fileLimits.writeBehindBytes;
      const isStepDone = Math.floor(at / step) > Math.floor(start / step);
      if (isStepDone && !this.#isFlushBroken) void this.#flush();
    });
  }

  /** Protects a stored block for a write session as if it had been written now. */
  touch(key: Uint8Array, epoch: number): void {
    this.#enqueue({ key, epoch });
  }

  /** Resolves when everything appended before is on disk. Does not block appends. */
  async sync(): Promise<void> {
    // during a repair, this would receive the error that belongs to the repair
    if (!this.#isFlushBroken) await this.#flush();
    if (this.#isFlushBroken) await this.#appends.add(() => this.#repairFlush());
    this.checkFiles();
  }

  /** @internal See `PackFiles.checkFiles`. */
  checkFiles(): void {
    this.#files.checkFiles();
  }

  /** Flushes everything appended before and writes its index rows. */
  commit(): Promise<void> {
    return this.#commits.add(async () => {
      // blocks appended from now on may not be flushed
      const count = this.#pending.length;
      if (count === 0) return this.checkFiles();
      await this.sync();
      for (let left = count; left > 0;) {
        const group = commitGroup(this.#pending, left);
        this.index.commit(group);
        this.#settle(group);
        left -= group.length;
      }
    });
  }

  /** Completes the current pack if at least this share of it is garbage, so that it can be collected. */
  sealIfGarbage(garbageMin: number): Promise<boolean> {
    return this.#appends.add(async () => {
      const { id, size } = this.#files.active ?? { id: 0, size: 0 };
      const row = this.index.packs.get(id);
      if (row === undefined || size - row.live < garbageMin * size) return false;
      // blocks without a row are not garbage
      if (row.indexedTo < size && row.indexedTo - row.live < garbageMin * size) return false;
      await this.#seal();
      return true;
    });
  }

  /** Complete packs whose records all have rows, except those with a missing block that may be readable again later. */
  *sealedPacks(): Iterable<{ readonly id: number; readonly size: number; readonly live: number }> {
    const spared = new Set(this.index.unreadable().map(({ place }) => place.pack));
    for (const [id, size] of this.#sizes) {
      if (spared.has(id)) continue;
      const row = this.index.packs.get(id);
      if (row !== undefined && row.indexedTo >= size) yield { id, size, live: row.live };
    }
  }

  /** Copies the live blocks of a part of a pack to the current pack. Returns where to continue; undefined at the end. */
  async moveLiveBlocks(pack: number, from: number): Promise<number | undefined> {
    const { copies, next } = await this.#readLiveBlocks(pack, from);
    if (copies.length > 0) await this.append(copies, limits.storeHeadroomBytes);
    return next;
  }

  /** @internal Copies one block to the current pack, unless it is damaged. */
  async moveBlock(key: Uint8Array, from: BlockLocation): Promise<void> {
    const bytes = await this.read(key);
    if (bytes === undefined) return;
    await this.append(
      [{ key, bytes, links: [], epoch: undefined, from }],
      limits.storeHeadroomBytes,
    );
  }

  /**
   * Empties a pack on a disk that has no room for a copy of it: moves the last part, truncates the pack, and repeats.
   * A pack with a live block that cannot be read stays as it is. No block may be collected or moved meanwhile.
   * @internal
   */
  async emptyFromEnd(pack: number): Promise<void> {
    await this.commit();
    const parts: { from: number; blocks: number; liveBefore: number }[] = [];
    let liveBytes = 0;
    for (let from: number | undefined = 0; from !== undefined;) {
      const { copies, next } = await this.#readLiveBlocks(pack, from);
      parts.push({ from, blocks: copies.length, liveBefore: liveBytes });
      for (const { bytes } of copies) liveBytes += recordBytes(bytes.length);
      from = next;
    }
    if (liveBytes !== this.index.packs.get(pack)?.live) return;
    for (const { from, blocks, liveBefore } of parts.toReversed()) {
      const { copies } = await this.#readLiveBlocks(pack, from);
      if (copies.length !== blocks) return;
      if (blocks > 0) await this.append(copies, freeingSpace.leavesBytes);
      await this.commit();
      // The count is lower if a read has found damage meanwhile.
      const { live = 0 } = this.index.packs.get(pack) ?? {};
      invariant(live <= liveBefore, "no needed block is cut off a pack");
      await this.#removals.add(() => this.#truncate(pack, from));
    }
  }

  /** The index goes first. After a crash in between, the end is indexed again, as garbage. */
  async #truncate(pack: number, size: number): Promise<void> {
    const before = this.#sizes.get(pack);
    if (before === undefined) return;
    this.index.markTruncated(pack, size);
    this.#sizes.set(pack, size);
    this.#sealedBytes -= before - size;
    await this.#deps.store.flushed();
    await this.#files.truncate(pack, size);
  }

  async #readLiveBlocks(
    pack: number,
    from: number,
  ): Promise<{ copies: NewBlock[]; next: number | undefined }> {
    const bytes = await this.#files.read(pack, from, fileLimits.collectBytes);
    const { records, to } = scanRecords(bytes);
    const copies = records.flatMap(({ key, bytes: block, at }) => {
      const place = { pack, at: from + at, length: block.length };
      if (!isSameLocation(this.find(key), place)) return [];
      return [{ key, bytes: block, links: [], epoch: undefined, from: place }];
    });
    const size = this.#sizes.get(pack) ?? 0;
    return { copies, next: to === 0 || from + to >= size ? undefined : from + to };
  }

  /** Deletes packs without live blocks. Runs one after the other, so that no pack is subtracted twice. */
  removeEmptyPacks(): Promise<void> {
    return this.#removals.add(async () => {
      const empty = [...this.sealedPacks()].filter(({ live }) => live === 0);
      if (empty.length === 0) return;
      const ids = empty.map(({ id }) => id);
      invariant(
        this.#places.values().every(({ pack }) => !ids.includes(pack)),
        "a removed pack has no block that awaits its row",
      );
      await this.#deps.store.flushed(); // or a power failure could bring back rows that point into them
      await this.#files.remove(ids);
      this.index.forgetPacks(ids);
      for (const { id, size } of empty) {
        this.#sizes.delete(id);
        this.#sealedBytes -= size;
      }
    });
  }

  async close(): Promise<void> {
    try {
      await this.commit();
      await this.sync();
    } finally {
      await this.#files.close();
    }
  }

  /** Flushes the current pack and begins the next. Runs in the queue of appends. */
  async #seal(): Promise<void> {
    await this.#flush();
    await this.#repairFlush();
    await this.#beginNextPack();
  }

  async #beginNextPack(): Promise<void> {
    const { id, size } = this.#activePack();
    await this.#files.openForAppend(id + 1, 0);
    this.#sizes.set(id, size);
    this.#sealedBytes += size;
  }

  #activePack(): { readonly id: number; readonly size: number } {
    const { active } = this.#files;
    if (active === undefined) throw new Error("no pack is being written");
    return active;
  }

  async #flush(): Promise<void> {
    try {
      await this.#files.sync();
    } catch (error) {
      this.#isFlushBroken = true;
      const { code, message: reason } = toCoterieError(error);
      this.#deps.log.error("a pack could not be flushed", { code, reason });
    }
  }

  /**
   * Writes all pending blocks to a new pack and flushes it, if a flush has failed. A second flush of the same pack would
   * succeed without having written anything, since the kernel gives up pages that it could not write. Runs in the queue of
   * appends.
   */
  async #repairFlush(): Promise<void> {
    if (!this.#isFlushBroken) return;
    const blocks = this.#pending.filter((item) => "place" in item);
    const { id } = this.#activePack();
    const isFailedRepair =
      !this.index.packs.has(id) && blocks.every(({ place }) => place.pack !== id);
    if (isFailedRepair) await this.#files.openForAppend(id, 0);
    else await this.#beginNextPack();
    const moved = new Map<AppendedBlock | TouchedBlock, AppendedBlock>();
    for (const block of blocks) moved.set(block, await this.#copy(block));
    await this.#files.sync();
    this.#isFlushBroken = false;
    this.#pending = this.#pending.map((item) => moved.get(item) ?? item);
    for (const { key, place } of moved.values()) this.#places.set(keyString(key), place);
    // what has no row in the other packs is garbage now, and must not be indexed after a restart
    for (const [pack, size] of this.#sizes) {
      if ((this.index.packs.get(pack)?.indexedTo ?? 0) < size) this.index.markIndexed(pack, size);
    }
  }

  async #copy(block: AppendedBlock): Promise<AppendedBlock> {
    const { pack, at, length } = block.place;
    const record = await this.#files.read(pack, at, recordBytes(length));
    if (blockInRecord(record, block.key) === undefined) {
      throw new CoterieError("STORE_FAILED", "the disk lost blocks while they were written", {
        hint: "check the disk, restart the daemon, and add the files again",
      });
    }
    const place = await this.#files.append([record], limits.storeHeadroomBytes);
    return { ...block, place: { ...place, length } };
  }

  #enqueue(item: AppendedBlock | TouchedBlock): void {
    this.#pending.push(item);
    this.#count(item, 1);
    if (!("place" in item)) return;
    this.#pendingLinks += item.links.length;
    this.#pendingBytes += recordBytes(item.place.length);
    this.#places.set(keyString(item.key), item.place);
  }

  #settle(group: readonly (AppendedBlock | TouchedBlock)[]): void {
    this.#pending.splice(0, group.length);
    for (const item of group) {
      this.#count(item, -1);
      if (!("place" in item)) continue;
      this.#pendingLinks -= item.links.length;
      this.#pendingBytes -= recordBytes(item.place.length);
      const name = keyString(item.key);
      if (isSameLocation(this.#places.get(name), item.place)) this.#places.delete(name);
    }
  }

  #count(item: AppendedBlock | TouchedBlock, by: 1 | -1): void {
    const keys = "place" in item ? [item.key, ...item.links] : [item.key];
    for (const name of keys.map(keyString)) {
      const count = (this.#pendingKeys.get(name) ?? 0) + by;
      if (count > 0) this.#pendingKeys.set(name, count);
      else this.#pendingKeys.delete(name);
    }
  }
}

/** The first items, at most `max` and as many as fit into one transaction. */
function commitGroup(
  pending: readonly (AppendedBlock | TouchedBlock)[],
  max: number,
): (AppendedBlock | TouchedBlock)[] {
  let links = 0;
  const end = pending.findIndex((item, index) => {
    if (index === 0) return false;
    links += "place" in item ? item.links.length : 0;
    return (
      index >= Math.min(max, fileLimits.indexGroupBlocks) || links > fileLimits.indexGroupLinks
    );
  });
  return pending.slice(0, end < 0 ? max : end);
}

/** Joins headers and small blocks, since each piece costs time in the system call. */
function joinSmallPieces(pieces: readonly Uint8Array[]): Uint8Array[] {
  const joined: Uint8Array[] = [];
  let small: Uint8Array[] = [];
  const flush = (): void => {
    if (small.length > 0) joined.push(Buffer.concat(small));
    small = [];
  };
  for (const piece of pieces) {
    if (piece.length <= fileLimits.packPieceJoinedBytes) {
      small.push(piece);
    } else {
      flush();
      joined.push(piece);
    }
  }
  flush();
  return joined;
}
