/**
 * The block store of this node. Blocks are in pack files (`PackLog`); `GarbageCollector` removes those that nothing needs when
 * the space is wanted. This class adds the queue of writes, the quota, a cache, and the reasons to keep each root.
 */
import type { CID } from "multiformats/cid";
import { createYielder } from "../../../../core/concurrency.ts";
import { CoterieError, toCoterieError } from "../../../../core/errors.ts";
import type { Clock, Hasher } from "../../../../core/ports.ts";
import { fileLimits, quotaAdvice } from "../limits.ts";
import { transferLimits } from "../../transfer/limits.ts";
import type { FilesUsage } from "../schemas.ts";
import { SizedCache } from "../sized-cache.ts";
import { AwaitedBlocks } from "./awaited-blocks.ts";
import { isOnlyCached } from "./block-index.ts";
import {
  type Blocks,
  cidFromKey,
  isValidBlock,
  keyFromCid,
  keyString,
  linkedKeys,
} from "../../transfer/cid.ts";
import { GarbageCollector } from "./garbage-collector.ts";
import type { RetentionReason, RootRow } from "./index-rows.ts";
import { recordBytes } from "./pack-files.ts";
import { type NewBlock, PackLog, type PackLogDeps } from "./pack-log.ts";

export type BlockStoreDeps = Omit<PackLogDeps, "packBytes"> & {
  readonly clock: Clock;
  /** Depends on the quota by default. */
  readonly packBytes?: number;
  /** May change at any time. */
  quotaBytes(): number;
};

/** Until it ends, blocks written since it began are not collected, even if they were stored before. */
export type WriteSession = Disposable;

export type RetainedRoot = RootRow & { readonly cid: CID };

export type BlockCheck = { readonly cid: CID; readonly bytes: number; readonly intact: boolean };

type PendingWrite = {
  readonly blocks: readonly NewBlock[];
  readonly bytes: number;
  resolve(): void;
  reject(reason: unknown): void;
};

export class BlockStore implements Blocks {
  readonly #deps: BlockStoreDeps;
  readonly #packs: PackLog;
  readonly #collector: GarbageCollector;
  readonly #awaited = new AwaitedBlocks();
  readonly #cache = new SizedCache<Uint8Array>(fileLimits.blockCacheBytesMax);
  readonly #sessions = new Set<number>();
  readonly #rootListeners: ((cid: CID) => void)[] = [];
  #epoch = 1;
  readonly #queue: PendingWrite[] = [];
  #writing: Promise<void> | undefined;
  #isCommitting = false;

  private constructor(deps: BlockStoreDeps, packs: PackLog) {
    this.#deps = deps;
    this.#packs = packs;
    this.#collector = new GarbageCollector({
      packs,
      clock: deps.clock,
      log: deps.log,
      quotaBytes: () => deps.quotaBytes(),
      oldestSession: () => (this.#sessions.size === 0 ? undefined : Math.min(...this.#sessions)),
      onRemoved: (keys) => {
        for (const key of keys) this.#cache.drop(keyString(key));
      },
    });
    // A fetch would take a cached block for stored, and never replace it.
    packs.damageListeners.push((key) => this.#cache.drop(keyString(key)));
  }

  /** Opens the packs in a folder, updates the index, and collects what an interrupted run left. */
  static async open(deps: BlockStoreDeps): Promise<BlockStore> {
    const packBytes = (): number => deps.packBytes ?? packBytesOf(deps.quotaBytes());
    const store = new BlockStore(deps, await PackLog.open({ ...deps, packBytes }));
    store.#collector.wake();
    return store;
  }

  has(cid: CID): boolean {
    return this.#packs.find(keyFromCid(cid)) !== undefined;
  }

  claim(cid: CID): boolean {
    if (!this.has(cid)) return false;
    this.#packs.touch(keyFromCid(cid), this.#epoch);
    if (this.#packs.backlog > 1) this.#commitSoon();
    return true;
  }

  /** Length of a block in bytes; undefined if it is not on this node. */
  lengthOf(cid: CID): number | undefined {
    return this.#packs.find(keyFromCid(cid))?.length;
  }

  /** As `lengthOf`, for a block that is committed and whose pack is still there. */
  lengthOnDisk(cid: CID): number | undefined {
    return this.#packs.findOnDisk(keyFromCid(cid))?.length;
  }

  /** How many were found since the start. */
  get damagedBlocks(): number {
    return this.#packs.damagedBlocks;
  }

  /** Undefined if the block is not on this node or is damaged. A hasher takes its check off this thread. */
  async get(cid: CID, signal?: AbortSignal, hasher?: Hasher): Promise<Uint8Array | undefined> {
    signal?.throwIfAborted();
    const key = keyFromCid(cid);
    const name = keyString(key);
    const cached = this.#cache.get(name);
    if (cached !== undefined) return cached;
    const bytes = await this.#packs.read(key, hasher);
    // a large block would displace many small ones
    if (bytes !== undefined && bytes.length <= fileLimits.cachedBlockBytesMax)
      this.#cache.put(name, bytes);
    return bytes;
  }

  /** As `get`, but waits for a block that is not here yet, until the signal aborts. */
  getOnArrival(cid: CID, until: AbortSignal, hasher?: Hasher): Promise<Uint8Array | undefined> {
    return this.has(cid)
      ? this.get(cid, undefined, hasher)
      : this.#awaited.wait(keyString(keyFromCid(cid)), until);
  }

  async putMany(
    blocks: readonly { readonly cid: CID; readonly bytes: Uint8Array }[],
  ): Promise<void> {
    if (blocks.length === 0) return;
    const prepared = blocks.map(({ cid, bytes }) => this.#prepare(cid, bytes));
    const bytes = prepared.reduce((sum, block) => sum + recordBytes(block.bytes.length), 0);
    await new Promise<void>((resolve, reject) => {
      this.#queue.push({ blocks: prepared, bytes, resolve, reject });
      this.#writing ??= this.#write();
    });
  }

  async flush(): Promise<void> {
    await this.#writing;
    await this.#packs.sync();
  }

  /** Flushes and indexes the blocks that can be read now. Unlike `flush`, it does not wait for queued writes. */
  commit(): Promise<void> {
    return this.#packs.commit();
  }

  /** @internal Throws `STORE_LOST` if a pack is no longer at its path. */
  checkFiles(): void {
    this.#packs.checkFiles();
  }

  session(): WriteSession {
    const epoch = ++this.#epoch;
    this.#sessions.add(epoch);
    return {
      [Symbol.dispose]: () => {
        this.#sessions.delete(epoch);
        this.#collector.wake();
      },
    };
  }

  /**
   * Keeps a root and all blocks under it, stored now or later. Resolves when this and the blocks are on disk. `whole` says
   * that all blocks are here; `bytes` is the size of the DAG.
   */
  async retain(cid: CID, reason: RetentionReason, facts: { whole?: boolean; bytes?: number } = {}) {
    await this.#packs.commit();
    const usedAt = this.#deps.clock.wallMs();
    this.#updateRoot(cid, (row) => ({
      reasons: [...new Set([...(row?.reasons ?? []), reason])],
      complete: facts.whole ?? row?.complete ?? false,
      usedAt,
      bytes: facts.bytes ?? row?.bytes ?? 0,
    }));
    if (reason === "pinned") await this.#deps.store.flushed(); // for shares, a write to the state follows
  }

  /** Counts blocks that were fetched for a part of a cached DAG, so that their space is reported as free. */
  addCachedBytes(cid: CID, bytes: number): void {
    const row = this.root(cid);
    if (bytes === 0 || row?.complete !== false || !isOnlyCached(row)) return;
    // readers that overlap may have fetched a block twice
    const { liveBytes, cachedBytes } = this.usage();
    this.#updateRoot(cid, () => ({
      ...row,
      bytes: row.bytes + Math.max(0, Math.min(bytes, liveBytes - cachedBytes)),
    }));
  }

  /** Records that blocks under a root are missing. */
  markIncomplete(cid: CID): void {
    const row = this.root(cid);
    if (row !== undefined) this.#updateRoot(cid, () => ({ ...row, complete: false }));
  }

  /** @internal Records that all blocks under a root are on disk again. */
  markComplete(cid: CID): void {
    const row = this.root(cid);
    if (row?.complete === false) this.#updateRoot(cid, () => ({ ...row, complete: true }));
  }

  /** @internal Calls the listener whenever a read finds a damaged block. */
  onDamage(listener: () => void): void {
    this.#packs.damageListeners.push(listener);
  }

  /** Removes a reason to keep a root. Without any, its blocks may be collected. */
  release(cid: CID, reason: RetentionReason): void {
    if (this.root(cid) === undefined) return;
    this.#updateRoot(cid, (row) => ({
      reasons: (row?.reasons ?? []).filter((one) => one !== reason),
      complete: row?.complete ?? false,
      usedAt: row?.usedAt ?? 0,
      bytes: row?.bytes ?? 0,
    }));
    this.#collector.wake();
  }

  /** Not called for the eviction of a root that is only cached. */
  onRootChange(listener: (cid: CID) => void): void {
    this.#rootListeners.push(listener);
  }

  root(cid: CID): RootRow | undefined {
    return this.#packs.index.root(keyFromCid(cid));
  }

  *roots(): Iterable<RetainedRoot> {
    for (const { key, ...row } of this.#packs.index.roots()) yield { cid: cidFromKey(key), ...row };
  }

  usage(): FilesUsage {
    const { diskBytes, liveBytes, index } = this.#packs;
    const quotaBytes = this.#deps.quotaBytes();
    return { quotaBytes, diskBytes, liveBytes, cachedBytes: index.cachedBytes };
  }

  /** Recounts all references and collects all garbage; returns the bytes freed on disk. */
  async collect(signal: AbortSignal): Promise<number> {
    await this.#collector.recount(signal);
    return this.#collector.collectAll(signal);
  }

  /** @internal See `GarbageCollector.trim`. */
  trim(signal: AbortSignal): Promise<number> {
    return this.#collector.trim(signal);
  }

  /**
   * Turns all that is only cached into garbage.
   * @internal
   */
  evictAll(signal: AbortSignal): Promise<void> {
    return this.#collector.evictAll(signal);
  }

  /** Reads every block and compares it with its CID. Damaged ones are removed from the index. */
  async *verify(signal: AbortSignal): AsyncGenerator<BlockCheck> {
    for await (const { key } of this.#stored(signal)) {
      const check = await this.#check(key);
      if (check !== undefined) yield check;
    }
  }

  /**
   * As `verify`, for one block. Unlike `get`, it never answers from the cache.
   * @internal
   */
  async isIntact(cid: CID): Promise<boolean> {
    return (await this.#check(keyFromCid(cid)))?.intact === true;
  }

  /**
   * As `verify`, for the blocks of packs that are missing, too short, or have shown damage.
   * @internal
   */
  async verifySuspects(signal: AbortSignal): Promise<void> {
    const packs = this.#packs;
    const breathe = createYielder(this.#deps.clock);
    const suspects = [...packs.damagedPacks];
    for await (const { key, pack } of this.#stored(signal)) {
      if (packs.damagedPacks.has(pack) || packs.findOnDisk(key) === undefined)
        await this.#check(key);
      await breathe();
    }
    for (const pack of suspects) packs.damagedPacks.delete(pack);
  }

  /** The blocks on this node, after another attempt at those whose read has failed. */
  async *#stored(signal: AbortSignal): AsyncGenerator<{ key: Uint8Array; pack: number }> {
    await this.#packs.commit();
    await this.#packs.retryUnreadable(signal);
    for (const page of this.#packs.index.blockPages()) {
      for (const { key, place } of page) {
        signal.throwIfAborted();
        if (place !== undefined) yield { key, pack: place.pack };
      }
    }
  }

  async close(): Promise<void> {
    await this.#collector.stop();
    await this.#writing;
    await this.#packs.close();
  }

  #updateRoot(cid: CID, change: (row: RootRow | undefined) => RootRow): void {
    this.#packs.index.updateRoot(keyFromCid(cid), change);
    for (const listener of this.#rootListeners) listener(cid.toV1());
  }

  async #check(key: Uint8Array): Promise<BlockCheck | undefined> {
    const cid = cidFromKey(key);
    const bytes = await this.#packs.read(key);
    // The result must also hold for the next `get`, and memory can go bad too.
    this.#cache.drop(keyString(key));
    const row = this.#packs.index.block(key);
    if (row === undefined) return undefined; // collected meanwhile
    if (bytes === undefined) return { cid, bytes: 0, intact: false };
    const intact = isValidBlock(cid, bytes);
    if (!intact && row.place !== undefined) await this.#packs.markMissing(key, row.place);
    return { cid, bytes: bytes.length, intact };
  }

  #prepare(cid: CID, bytes: Uint8Array): NewBlock {
    if (bytes.length > transferLimits.blockBytesMax) {
      const size = `${bytes.length} bytes, more than the limit of ${transferLimits.blockBytesMax}`;
      throw new CoterieError("BAD_BLOCK", `a block has ${size}`);
    }
    const key = keyFromCid(cid);
    return { key, bytes, links: linkedKeys(key, bytes), epoch: this.#epoch };
  }

  /** Writes the queue in groups, and their index rows from time to time. */
  async #write(): Promise<void> {
    while (this.#queue.length > 0) {
      const group = this.#nextGroup();
      try {
        await this.#writeGroup(group);
        for (const { resolve } of group) resolve();
      } catch (error) {
        for (const { reject } of group) reject(error);
      }
    }
    this.#writing = undefined;
  }

  #nextGroup(): PendingWrite[] {
    let bytes = 0;
    const over = this.#queue.findIndex((waiting, index) => {
      bytes += waiting.bytes;
      return index > 0 && bytes > fileLimits.packGroupBytes;
    });
    return this.#queue.splice(0, over < 0 ? this.#queue.length : over);
  }

  async #writeGroup(group: readonly PendingWrite[]): Promise<void> {
    const { fresh, known } = this.#sorted(group.flatMap(({ blocks }) => blocks));
    for (const { key, epoch } of known) this.#packs.touch(key, epoch ?? 0);
    const bytes = fresh.reduce((sum, block) => sum + recordBytes(block.bytes.length), 0);
    if (fresh.length > 0) {
      if (!(await this.#collector.makeRoom(bytes))) throw quotaExceeded(this.usage());
      await this.#packs.append(fresh);
      for (const block of fresh) this.#awaited.arrived(keyString(block.key), block.bytes);
      this.#collector.packsGrew();
    }
    if (this.#packs.backlog > 4) await this.#packs.commit();
    else if (this.#packs.backlog > 1) this.#commitSoon();
  }

  #sorted(blocks: readonly NewBlock[]): { fresh: NewBlock[]; known: NewBlock[] } {
    const fresh = new Map<string, NewBlock>();
    const known: NewBlock[] = [];
    for (const block of blocks) {
      const name = keyString(block.key);
      if (fresh.has(name) || this.#packs.find(block.key) !== undefined) known.push(block);
      else fresh.set(name, block);
    }
    return { fresh: [...fresh.values()], known };
  }

  #commitSoon(): void {
    if (this.#isCommitting) return;
    this.#isCommitting = true;
    this.#packs
      .commit()
      .catch((error: unknown) => {
        const { code, message } = toCoterieError(error);
        this.#deps.log.warn("could not index blocks, will try again", { code, reason: message });
      })
      .finally(() => {
        this.#isCommitting = false;
      });
  }
}

/** At least 64 packs: some are always mostly garbage, and the copy of a pack needs little of the quota. */
function packBytesOf(quotaBytes: number): number {
  const { packBytesMin, packBytesMax } = fileLimits;
  return Math.max(packBytesMin, Math.min(packBytesMax, quotaBytes / 64));
}

function quotaExceeded({ quotaBytes, liveBytes }: FilesUsage): CoterieError {
  const MiB = 1024 * 1024;
  const [used, quota] = [liveBytes, quotaBytes].map((bytes) => Math.floor(bytes / MiB));
  return new CoterieError(
    "FILES_QUOTA",
    `the quota for files is full: ${used} of ${quota} MiB are used`,
    { hint: quotaAdvice },
  );
}
