/** Decides when a checkpoint would free enough. Counting reads the whole state, so it is spaced by the state's size. */
import { scopeNamespace } from "../../../scopes/genesis.ts";
import { type BlockRef, blockRefBytes } from "../format/records.ts";
import { keeperLimits } from "../limits.ts";
import type { Backlog } from "./backlog.ts";
import type { BlockReader } from "./block-reader.ts";
import { Batch } from "./items.ts";
import type { Parts } from "./parts.ts";
import type { RemoteLog } from "./remote-log.ts";

export const sizeOfAll = (blocks: readonly BlockRef[]): number =>
  blocks.reduce((sum, { length }) => sum + length, 0);

/** True if these live blocks leave a quarter of their object unused. */
export const isSparse = (live: readonly BlockRef[]): boolean =>
  sizeOfAll(live) <= 0.75 * live[0]!.objectBytes;

/** What a checkpoint would leave, as far as the live entries tell. */
type Estimate = { readonly logBytes: number; readonly packBytes: number };

export class Garbage {
  readonly #parts: Parts;
  readonly #log: RemoteLog;
  readonly #blocks: BlockReader;
  readonly #backlog: Backlog;

  constructor(parts: Parts, log: RemoteLog, blocks: BlockReader, backlog: Backlog) {
    this.#parts = parts;
    this.#log = log;
    this.#blocks = blocks;
    this.#backlog = backlog;
  }

  /** Returns how long the next count can wait; undefined if the log has not changed since the last one. */
  dueInMs(isUrgent: boolean): number | undefined {
    const { clock, ledger, sizes, sync } = this.#parts;
    const { countMsMax, countMsMin, countMsPerEntry } = keeperLimits;
    const { counted, first, number } = ledger.position;
    // Another writer's checkpoint is not replaced at once, or two writers with different views would take turns for ever.
    if (counted.number === number || first === number) return undefined;
    const { lacksRoom } = this.#backlog;
    if (this.#log.kept.usedBytes >= 1.1 * counted.usedBytes + sizes.garbageBytesMin) return 0;
    if (lacksRoom && isUrgent) return 0;
    const bySizeMs = sync.copy.state.valueCount(scopeNamespace) * countMsPerEntry;
    const pauseMs = Math.min(countMsMax, Math.max(countMsMin, bySizeMs)) / (lacksRoom ? 10 : 1);
    return Math.max(0, pauseMs - Math.abs(clock.wallMs() - counted.at));
  }

  /** Makes checkpoints while they free enough, since each can make room to repack more. Resolves with true if it made one. */
  async free(checkpoint: () => Promise<void>): Promise<boolean> {
    const { clock, ledger } = this.#parts;
    // The versions that held entries replace look like garbage too.
    let keptBytes = this.#backlog.size > 0 ? ledger.position.counted.keptBytes : 0;
    let estimate = await this.#estimate();
    const isWorthIt = this.#isWorthIt(estimate, keptBytes);
    for (let isDue = isWorthIt; isDue;) {
      const before = this.#log.kept.usedBytes;
      await checkpoint();
      estimate = await this.#estimate();
      keptBytes = this.#bytesOf(estimate);
      isDue = before - this.#log.kept.usedBytes >= this.#leastBytes && this.#isWorthIt(estimate, 0);
    }
    const [{ usedBytes }, { number }] = [this.#log.kept, ledger.position];
    ledger.update({ counted: { number, usedBytes, keptBytes, at: Math.floor(clock.wallMs()) } });
    return isWorthIt;
  }

  get #leastBytes(): number {
    return Math.min(this.#parts.sizes.garbageBytesMin, this.#log.kept.usedBytes) / 4;
  }

  #bytesOf({ logBytes, packBytes }: Estimate): number {
    return Math.max(0, this.#log.kept.usedBytes - logBytes - packBytes);
  }

  #isWorthIt(estimate: Estimate, keptBytes: number): boolean {
    const { garbageBytesMin } = this.#parts.sizes;
    const { logBytes, usedBytes } = this.#log.kept;
    const bytes = this.#bytesOf(estimate) - keptBytes;
    if (this.#backlog.lacksRoom) return bytes >= this.#leastBytes;
    const isLong = logBytes - keptBytes >= 2 * estimate.logBytes + garbageBytesMin;
    return isLong || bytes >= Math.max(garbageBytesMin, usedBytes / 4);
  }

  async #estimate(): Promise<Estimate> {
    const { breathe, ledger, sync } = this.#parts;
    const live = new Set<string>();
    let [logBytes, packBytes] = [0, 0];
    for (const slice of sync.copy.state.batchSlices(64 * 1024)) {
      for (const { bundle } of slice) {
        const batch = new Batch(bundle);
        const items = batch.items();
        const logged = items.filter(({ hash }) => ledger.hasEntry(hash));
        if (logged.length > 0) logBytes += batch.only(logged).length;
        for (const { file } of items)
          for (const { hash } of file ? (await this.#blocks.blocksOf(file)).blocks : [])
            live.add(hash);
        await breathe();
      }
    }
    let { repackBytes } = this.#log.kept;
    for (const part of ["blocks", "lost"] as const) {
      for (const all of (await ledger.objects(part, breathe)).values()) {
        const needed = all.filter(({ hash }) => live.has(hash));
        if (needed.length === 0) continue;
        const isMoved = part === "blocks" && isSparse(needed) && sizeOfAll(needed) <= repackBytes;
        if (isMoved) repackBytes -= sizeOfAll(needed);
        packBytes += isMoved ? sizeOfAll(needed) : needed[0]!.objectBytes;
        logBytes += needed.length * blockRefBytes;
      }
    }
    return { logBytes, packBytes };
  }
}
