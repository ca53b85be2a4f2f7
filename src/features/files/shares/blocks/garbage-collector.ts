/**
 * Removes blocks that nothing needs, in small steps between reads and writes. A step either decides on some candidates
 * (`BlockIndex`), or copies the live blocks from a part of a pack to another, so that the pack file can be deleted.
 *
 * In the background it pauses three times as long as it worked, or just as long when space is short. It starts early enough that
 * writers seldom wait for space; a writer that does collects without pauses.
 */
import PQueue from "p-queue";
import { BackgroundTask } from "../../../../core/background-task.ts";
import { createYielder } from "../../../../core/concurrency.ts";
import { toCoterieError } from "../../../../core/errors.ts";
import { invariant } from "../../../../core/invariant.ts";
import type { Clock, Log } from "../../../../core/ports.ts";
import { fileLimits } from "../limits.ts";
import { isInnerKey, linkedKeys } from "../../transfer/cid.ts";
import type { BlockLocation } from "./pack-files.ts";
import type { PackLog } from "./pack-log.ts";
import { recount } from "./recount.ts";

const epochMax = 2 ** 48 - 1;
/** Packs are rewritten in the background if at least this share of them is garbage. */
const garbageShareMin = 0.5;
/** The same when space is short, and for `coterie share gc`. */
const garbageShareMinWhenShort = 1 / 32;
/** Packs rewritten for one write before it fails with `FILES_QUOTA`. */
const packsPerWriteMax = 16;
/** Steps of `collectBytes` each. */
const stepsPerFlush = 4;

export type GarbageCollectorDeps = {
  readonly packs: PackLog;
  readonly clock: Clock;
  readonly log: Log;
  /** The epoch of the oldest open write session. */
  oldestSession(): number | undefined;
  quotaBytes(): number;
  /** Called with the keys of removed blocks. */
  onRemoved(keys: readonly Uint8Array[]): void;
};

/** `links` are undefined for a block that was needed when it was examined. */
type ExaminedBlock = {
  readonly key: Uint8Array;
  readonly place: BlockLocation | undefined;
  readonly links: readonly Uint8Array[] | undefined;
};

/** `next` is the candidate at which to continue. */
type CollectStep = { readonly removed: number; readonly next: Uint8Array | undefined };

export class GarbageCollector {
  readonly #deps: GarbageCollectorDeps;
  readonly #steps = new PQueue({ concurrency: 1 });
  readonly #task: BackgroundTask;
  /** Packs with blocks that could not be copied. */
  readonly #stuck = new Set<number>();
  /** Only one pack is rewritten at a time: a writer that waits for space continues what the background has begun. */
  #rewriting: number | undefined;
  /** The lost inner blocks that held up the last recount. The next one waits until one of them is repaired or removed. */
  #hiding: readonly Uint8Array[] | undefined;

  constructor(deps: GarbageCollectorDeps) {
    this.#deps = deps;
    this.#task = new BackgroundTask(deps, {
      failure: "garbage collection failed",
      work: (signal) => this.#run(signal),
    });
  }

  /** Starts a collection in the background. */
  wake(): void {
    void this.#task.run();
  }

  /** Called after each write: starts a collection before writers would have to wait for one. */
  packsGrew(): void {
    if (this.#isSpaceShort()) this.wake();
  }

  stop(): Promise<void> {
    return this.#task.stop();
  }

  /** @internal Rebuilds the reference counts, even if none is known to be wrong. */
  recount(signal: AbortSignal): Promise<void> {
    return this.#steps.add(() => this.#recount(signal));
  }

  /** Collects all garbage and returns the bytes freed on disk. */
  async collectAll(signal: AbortSignal): Promise<number> {
    const before = this.#deps.packs.diskBytes;
    const pause = async (): Promise<void> => signal.throwIfAborted();
    await this.#sweep(pause);
    await this.trim(signal);
    this.#stuck.clear();
    await this.#deps.packs.sealIfGarbage(garbageShareMinWhenShort);
    while (await this.#compact(garbageShareMinWhenShort, pause));
    return Math.max(0, before - this.#deps.packs.diskBytes);
  }

  /** Removes garbage and cached roots while a lowered quota is exceeded. Returns the bytes still over it. */
  async trim(signal: AbortSignal): Promise<number> {
    const { packs, quotaBytes } = this.#deps;
    // Unlike the packs, the index counts a block once while it is being moved.
    const excess = (): number => Math.max(0, packs.index.liveBytes - quotaBytes());
    if (excess() === 0) return 0;
    const breathe = createYielder(this.#deps.clock);
    do {
      await this.#sweep(async () => {
        await breathe();
        signal.throwIfAborted();
      });
    } while (excess() > 0 && this.#evict());
    this.wake();
    return excess();
  }

  /** Releases all roots that are only cached. */
  async evictAll(signal: AbortSignal): Promise<void> {
    const breathe = createYielder(this.#deps.clock);
    while (this.#evict()) {
      await breathe();
      signal.throwIfAborted();
    }
  }

  /** Frees space for a write. Returns false if it does not fit into the quota. */
  async makeRoom(bytes: number): Promise<boolean> {
    const { packs } = this.#deps;
    const pause = async (): Promise<void> => undefined;
    for (let rewritten = 0; !this.#fits(bytes);) {
      await this.#sweep(pause);
      if (this.#fits(bytes)) break;
      if (packs.liveBytes + bytes > this.#deps.quotaBytes()) {
        if (!this.#evict()) return false;
        continue;
      }
      if (++rewritten > packsPerWriteMax) return false;
      if (await this.#compact(garbageShareMinWhenShort, pause)) continue;
      if (!(await packs.sealIfGarbage(garbageShareMinWhenShort))) return false;
    }
    return true;
  }

  #fits(bytes: number): boolean {
    const { packs, quotaBytes } = this.#deps;
    return packs.liveBytes + bytes <= quotaBytes() && packs.diskBytes + bytes <= this.#diskMax();
  }

  /** Limit of the pack files, including garbage. */
  #diskMax(): number {
    const quota = this.#deps.quotaBytes();
    return quota + Math.min(fileLimits.filesSlackBytes, quota / 4);
  }

  /** True if writers would soon have to wait and there is enough garbage to collect. */
  #isSpaceShort(): boolean {
    const { packs, quotaBytes } = this.#deps;
    const aheadBytes = Math.min(fileLimits.collectAheadBytes, quotaBytes() / 8);
    const garbage = packs.diskBytes - packs.liveBytes;
    return garbage > aheadBytes && packs.diskBytes > this.#diskMax() - aheadBytes;
  }

  /** Releases the least recently used root that is only cached. Returns false if there is none. */
  #evict(): boolean {
    const { index } = this.#deps.packs;
    const key = index.oldestCached();
    if (key === undefined) return false;
    const { reasons = [] } = index.root(key) ?? {};
    invariant(
      reasons.every((reason) => reason === "cached"),
      "an evicted root is only cached",
    );
    index.updateRoot(key, () => ({ reasons: [], complete: false, usedAt: 0, bytes: 0 }));
    return true;
  }

  async #run(signal: AbortSignal): Promise<void> {
    const { clock } = this.#deps;
    let sinceMs = clock.monotonicMs();
    const pause = async (): Promise<void> => {
      const factor = this.#isSpaceShort() ? 1 : 3;
      await clock.sleep(Math.max(1, factor * (clock.monotonicMs() - sinceMs)), signal);
      sinceMs = clock.monotonicMs();
    };
    await this.#sweep(pause);
    while (
      await this.#compact(this.#isSpaceShort() ? garbageShareMinWhenShort : garbageShareMin, pause)
    );
  }

  /** Removes all blocks that nothing needs, including those that become candidates meanwhile. */
  async #sweep(pause: () => Promise<void>): Promise<void> {
    for (let removed = -1; removed !== 0 || this.#isRecountDue();) {
      removed = 0;
      await this.#deps.packs.commit();
      await this.#steps.add(async () => this.#isRecountDue() && this.#recount(this.#task.signal));
      for (let from: Uint8Array | undefined; ;) {
        const step = await this.#steps.add(() => this.#collectSome(from));
        removed += step.removed;
        from = step.next;
        if (from === undefined) break;
        await pause();
      }
    }
    await this.#deps.packs.removeEmptyPacks();
  }

  #isRecountDue(): boolean {
    const { index } = this.#deps.packs;
    const isHeldUp = this.#hiding?.every((key) => index.isAbsent(key));
    return index.isMiscounted && !isHeldUp;
  }

  /** Runs as one step, and without the pauses of the background, since a writer may be waiting for the next step. */
  async #recount(signal: AbortSignal): Promise<void> {
    const breathe = createYielder(this.#deps.clock);
    this.#hiding = await recount(this.#deps.packs, async () => {
      await breathe();
      signal.throwIfAborted();
    });
  }

  async #collectSome(from: Uint8Array | undefined): Promise<CollectStep> {
    const { packs, oldestSession } = this.#deps;
    const limit = fileLimits.collectBlocks;
    const { keys, next } = packs.index.candidates(oldestSession() ?? epochMax, from, limit);
    const examined: ExaminedBlock[] = [];
    let links = 0;
    for (const key of keys) {
      if (links > fileLimits.indexGroupLinks) return this.#remove(examined, key);
      const block = await this.#examine(key);
      links += block.links?.length ?? 0;
      examined.push(block);
    }
    return this.#remove(examined, next);
  }

  #remove(examined: readonly ExaminedBlock[], next: Uint8Array | undefined): CollectStep {
    const { packs, oldestSession, onRemoved } = this.#deps;
    // synchronous up to the end of the transaction, so that no write uses one of the blocks in between
    const idle = examined.filter(({ key }) => !packs.isPending(key));
    const removed = idle.length === 0 ? [] : packs.index.collect(idle, oldestSession() ?? epochMax);
    onRemoved(removed);
    return { removed: removed.length, next };
  }

  async #examine(key: Uint8Array): Promise<ExaminedBlock> {
    const { packs } = this.#deps;
    const row = packs.index.block(key);
    const hasLinks = row?.linked === true && isInnerKey(key);
    if (hasLinks && row.refs > 0) return { key, place: row.place, links: undefined };
    if (!hasLinks || row.place === undefined) return { key, place: row?.place, links: [] };
    const bytes = await packs.read(key);
    const place = packs.index.block(key)?.place;
    return { key, place, links: bytes === undefined ? [] : linkedKeys(key, bytes) };
  }

  /** Rewrites the pack with the largest share of garbage; returns false if all have less than `garbageMin`. */
  async #compact(garbageMin: number, pause: () => Promise<void>): Promise<boolean> {
    const { packs } = this.#deps;
    const pack = this.#worstPack(garbageMin);
    if (pack === undefined) return false;
    this.#rewriting = pack;
    let steps = 0;
    for (let at: number | undefined = 0; at !== undefined;) {
      const from: number = at;
      at = await this.#steps.add(() => this.#moveBlocks(pack, from));
      // flushed often, so that the flush of a writer does not have to wait for a whole pack
      if (++steps % stepsPerFlush === 0) await packs.sync();
      await pause();
    }
    await packs.commit();
    await this.#moveRest(pack, pause);
    await packs.removeEmptyPacks();
    this.#rewriting = undefined;
    if ([...packs.sealedPacks()].some(({ id }) => id === pack)) this.#stuck.add(pack);
    return true;
  }

  async #moveBlocks(pack: number, from: number): Promise<number | undefined> {
    const { packs } = this.#deps;
    try {
      return await packs.moveLiveBlocks(pack, from);
    } catch (error) {
      if (toCoterieError(error).code !== "STORE_FULL") throw error;
      await packs.emptyFromEnd(pack);
      return undefined;
    }
  }

  /** The scan of a pack skips damaged records, and can end at them. This reads what it has left behind, by the index. */
  async #moveRest(pack: number, pause: () => Promise<void>): Promise<void> {
    const { packs } = this.#deps;
    try {
      for (const page of packs.index.blockPages()) {
        if (!packs.index.packs.get(pack)?.live) return;
        for (const { key, place } of page)
          if (place?.pack === pack) await this.#steps.add(() => packs.moveBlock(key, place));
        await packs.commit();
        await pause();
      }
    } catch (error) {
      if (toCoterieError(error).code !== "STORE_FULL") throw error;
    }
  }

  #worstPack(garbageMin: number): number | undefined {
    let worst: { id: number; garbage: number } | undefined;
    for (const { id, size, live } of this.#deps.packs.sealedPacks()) {
      if (id === this.#rewriting && !this.#stuck.has(id)) return id;
      const garbage = size === 0 ? 1 : (size - live) / size;
      if (garbage < garbageMin || this.#stuck.has(id) || garbage <= (worst?.garbage ?? -1))
        continue;
      worst = { id, garbage };
    }
    return worst?.id;
  }
}
