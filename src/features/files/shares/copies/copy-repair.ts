/**
 * Fetches the blocks that this node's shares and pins have lost. It looks for them after a start
 * without a stop record, and whenever a read has found damage. A copy that cannot be repaired at once is marked
 * as incomplete, and no longer reported. It stays retained, since its other files may exist nowhere else.
 */
import type { CID } from "multiformats/cid";
import { BackgroundTask } from "../../../../core/background-task.ts";
import { createYielder } from "../../../../core/concurrency.ts";
import { toCoterieError } from "../../../../core/errors.ts";
import type { BlockStore } from "../blocks/block-store.ts";
import { parseRootCid } from "../../transfer/cid.ts";
import { fileLimits } from "../limits.ts";
import type { ReplicatorDeps } from "./replicator.ts";
import type { ShareCatalog } from "../share-catalog.ts";
import { isWholeOnDisk } from "../dag/whole-on-disk.ts";

type CopyRepairDeps = Pick<
  ReplicatorDeps,
  "shares" | "held" | "fetcher" | "clock" | "log" | "concurrent"
> & {
  readonly blocks: BlockStore;
  readonly catalog: Pick<ShareCatalog, "get" | "named">;
  /** See `takePackStopRecord`. */
  readonly recordedWholeAt?: number | undefined;
};

export type DamagedCopy = { readonly name: string; readonly repair: "pending" | "failed" };

export class CopyRepair {
  readonly #deps: CopyRepairDeps;
  readonly #task: BackgroundTask;
  readonly #damaged = new Map<string, DamagedCopy["repair"]>();
  /** The block store's count of damaged blocks when the last search began. */
  #searchedAt: number | undefined;
  /** When all copies were last walked, in Unix ms. */
  #walkedAt: number | undefined;

  constructor(deps: CopyRepairDeps) {
    this.#deps = deps;
    this.#task = new BackgroundTask(deps, {
      failure: "could not look for damaged shares",
      repeatMs: fileLimits.replicatorIntervalMs,
      work: (signal) => this.#run(signal),
    });
    this.#walkedAt = deps.recordedWholeAt;
  }

  start(): void {
    const { blocks } = this.#deps;
    const runSoon = (): void => this.#task.within(fileLimits.replicatorDelayMs);
    blocks.onDamage(runSoon);
    blocks.onRootChange((cid) => {
      if (blocks.root(cid)?.complete === false && this.#shouldBeWhole(cid)) this.add(cid);
      else if (this.has(cid.toString())) runSoon();
    });
    this.#task.within(fileLimits.replicatorIntervalMs);
  }

  get damaged(): DamagedCopy[] {
    return [...this.#damaged]
      .filter(([root]) => this.#shouldBeWhole(parseRootCid(root)))
      .map(([root, repair]) => ({
        name: this.#deps.catalog.get(root)?.name ?? this.#deps.held.namesOf(root)[0] ?? root,
        repair,
      }));
  }

  get isSearchDue(): boolean {
    return this.#searchedAt !== this.#deps.blocks.damagedBlocks;
  }

  /** When all copies were found whole, in Unix ms. Undefined if one is damaged, or a block has been since the start. */
  get wholeAt(): number | undefined {
    const isUndamaged = this.#deps.blocks.damagedBlocks === 0 && this.#damaged.size === 0;
    return isUndamaged ? this.#walkedAt : undefined;
  }

  has(root: string): boolean {
    return this.#damaged.has(root);
  }

  /** Reports a copy as damaged from now on, and repairs it soon. */
  add(cid: CID): void {
    if (this.#damaged.has(cid.toString())) return;
    this.#damaged.set(cid.toString(), "pending");
    if (!this.#task.isBusy) this.#task.within(fileLimits.replicatorDelayMs);
  }

  stop(): Promise<void> {
    return this.#task.stop();
  }

  async #run(signal: AbortSignal): Promise<void> {
    if (this.isSearchDue) await this.#search(signal);
    for (const root of Array.from(this.#damaged.keys())) await this.#repair(root, signal);
  }

  async #search(signal: AbortSignal): Promise<void> {
    const { blocks, clock } = this.#deps;
    const { damagedBlocks } = blocks;
    const { wholeAt } = this;
    const breathe = createYielder(clock);
    for (const { cid, complete } of Array.from(blocks.roots())) {
      await breathe();
      signal.throwIfAborted();
      if (!this.#shouldBeWhole(cid)) continue;
      if (complete && wholeAt !== undefined) continue;
      // A copy that cannot be walked is left to its repair, which logs why.
      const isWhole = complete && (await isWholeOnDisk(this.#deps, cid, signal).catch(() => false));
      signal.throwIfAborted();
      if (!isWhole) this.add(cid);
    }
    // A fetch skips the blocks that the index lists, so it must first drop all that are lost.
    if (this.#damaged.size > 0) await blocks.verifySuspects(signal);
    this.#searchedAt = damagedBlocks;
    this.#walkedAt = wholeAt ?? clock.wallMs();
  }

  async #repair(root: string, signal: AbortSignal): Promise<void> {
    const { blocks, catalog, shares, fetcher, log, concurrent } = this.#deps;
    const cid = parseRootCid(root);
    if (!this.#shouldBeWhole(cid)) return void this.#damaged.delete(root);
    const isWhole = (): Promise<boolean> => isWholeOnDisk(this.#deps, cid, signal);
    // An earlier version may have the lost blocks too, and is kept until they are repaired.
    const earlier = catalog.get(root)?.earlier ?? [];
    const holders = [...shares.holders(root), ...earlier.map(({ holder }) => holder)];
    using _ = blocks.session();
    try {
      if (concurrent() > 0 && !(await isWhole()))
        await fetcher.fetch(cid, { holders, signal, onProgress() {} });
      if (!(await isWhole())) return await this.#record(cid, false);
      this.#damaged.delete(root);
      await this.#record(cid, true);
      log.info("repaired a damaged copy", { root });
    } catch (error) {
      signal.throwIfAborted();
      await this.#record(cid, false);
      if (this.#damaged.get(root) === "failed") return;
      this.#damaged.set(root, "failed");
      log.warn("could not repair a damaged copy", { root, reason: toCoterieError(error).message });
    }
  }

  /** Marks a copy as complete or not, and tells the other members. The replicator reports earlier versions. */
  async #record(cid: CID, isWhole: boolean): Promise<void> {
    const { blocks, catalog, shares } = this.#deps;
    if (blocks.root(cid)?.complete !== !isWhole) return;
    if (isWhole) blocks.markComplete(cid);
    else blocks.markIncomplete(cid);
    if (catalog.get(cid.toString()) !== undefined) await shares.setHeld(cid.toString(), isWhole);
  }

  #isEarlier(cid: CID): boolean {
    const { catalog, held } = this.#deps;
    const root = cid.toString();
    return catalog.get(root) === undefined && catalog.named(held.namesOf(root)).length > 0;
  }

  /** False for a cache, a removed share, and a replica that is still being fetched. */
  #shouldBeWhole(cid: CID): boolean {
    const { blocks, catalog, held } = this.#deps;
    const { reasons = [], complete = false } = blocks.root(cid) ?? {};
    if (reasons.includes("pinned") || this.#isEarlier(cid)) return true;
    const wasComplete = complete || held.namesOf(cid.toString()).length > 0;
    const isHeld = reasons.includes("shared") || (wasComplete && reasons.includes("kept"));
    return isHeld && catalog.get(cid.toString()) !== undefined;
  }
}
