/** Decides when a checkpoint would free enough, and when history must make way for live data. Counting reads the whole state, so it is spaced by the state's size. */
import { scopeNamespace } from "../../../../private-namespaces/genesis.ts";
import { versionOf } from "../../folders/store/versions.ts";
import { type BlockRef, blockRefBytes } from "../format/records.ts";
import { keeperLimits } from "../limits.ts";
import type { Backlog } from "./backlog.ts";
import { type BlockReader, sizeOfAll } from "./block-reader.ts";
import { generationOf } from "./history-writer.ts";
import { Batch } from "./items.ts";
import { expiryTimeOf, type Parts, periodOf, withinPeriod } from "./parts.ts";
import type { Past } from "./past.ts";
import type { RemoteLog } from "./remote-log.ts";
import { costsOf } from "./retention.ts";

/** True if these live blocks leave a quarter of their object unused. */
export const isSparse = (live: readonly BlockRef[]): boolean =>
  sizeOfAll(live) <= 0.75 * live[0]!.objectBytes;

/** What a pack with these live blocks takes once there is room to rewrite it. */
export const packBytesOf = (live: readonly BlockRef[]): number =>
  live.length === 0 || isSparse(live) ? sizeOfAll(live) : live[0]!.objectBytes;

/** What a checkpoint would leave. `historyBytes` is the part of all that only history needs, and `logBytes` includes its records. */
type Estimate = {
  readonly bytes: number;
  readonly logBytes: number;
  readonly historyBytes: number;
};

const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0);

export class Garbage {
  readonly #parts: Parts;
  readonly #log: RemoteLog;
  readonly #blocks: BlockReader;
  readonly #backlog: Backlog;
  readonly #past: Past;

  constructor(parts: Parts, log: RemoteLog, blocks: BlockReader, backlog: Backlog, past: Past) {
    this.#past = past;
    this.#parts = parts;
    this.#log = log;
    this.#blocks = blocks;
    this.#backlog = backlog;
  }

  /** Returns how long the next count can wait; undefined if nothing can have changed since the last one. */
  dueInMs(isUrgent: boolean): number | undefined {
    const { clock, ledger, sizes, sync } = this.#parts;
    const { countMsMax, countMsMin, countMsPerEntry, expiryCountMs } = keeperLimits;
    const { counted, first, number } = ledger.position;
    const lacksRoom = this.#backlog.lacksRoom || this.#shortBytes > 0;
    if (this.#isOverdue) return 0;
    // Another writer's checkpoint is not replaced at once, or two writers with different views would take turns for ever.
    const isUnchanged = counted.number === number || first === number;
    if (isUnchanged && !this.#past.hasVersions) return undefined;
    if (isUnchanged && counted.wantedBytes === this.#shortBytes)
      return Math.max(
        0,
        Math.min(expiryCountMs, Math.max(countMsMin, periodOf(this.#parts))) -
          Math.abs(clock.wallMs() - counted.at),
      );
    if (this.#log.kept.usedBytes >= 1.1 * counted.usedBytes + sizes.garbageBytesMin) return 0;
    if (lacksRoom && isUrgent) return 0;
    const bySizeMs = sync.copy.state.valueCount(scopeNamespace) * countMsPerEntry;
    const pauseMs = Math.min(countMsMax, Math.max(countMsMin, bySizeMs)) / (lacksRoom ? 10 : 1);
    return Math.max(0, pauseMs - Math.abs(clock.wallMs() - counted.at));
  }

  /**
   * Makes checkpoints while they free enough, since each can make room to repack more. If live data still lacks room, and history has it,
   * one more cuts that short. Resolves with true if it made one.
   */
  async free(checkpoint: (wantedBytes: number) => Promise<void>): Promise<boolean> {
    const { clock, ledger } = this.#parts;
    const { first } = ledger.position;
    // The versions that held entries replace look like garbage too.
    let keptBytes = this.#backlog.size > 0 ? ledger.position.counted.keptBytes : 0;
    let estimate = await this.#estimate();
    for (let isDue = this.#isOverdue || this.#isWorthIt(estimate, keptBytes); isDue;) {
      const before = this.#log.kept.usedBytes;
      await checkpoint(0);
      estimate = await this.#estimate();
      keptBytes = this.#bytesOf(estimate);
      isDue = before - this.#log.kept.usedBytes >= this.#leastBytes && this.#isWorthIt(estimate, 0);
    }
    const wantedBytes = this.#shortBytes;
    const makesWay = wantedBytes > 0 && wantedBytes <= estimate.historyBytes;
    if (makesWay) await checkpoint(wantedBytes);
    const [{ usedBytes }, { number }] = [this.#log.kept, ledger.position];
    const at = Math.floor(clock.wallMs());
    ledger.update({
      counted: { number, usedBytes, keptBytes, wantedBytes: makesWay ? 0 : wantedBytes, at },
    });
    return ledger.position.first !== first;
  }

  /** How much more room the smallest waiting change needs, of this copy or of another one on the keeper. */
  get #shortBytes(): number {
    const { freeBytes, wantedBytes } = this.#log.kept;
    const [least = 0] = [this.#backlog.wantedBytes, wantedBytes]
      .filter((bytes) => bytes > freeBytes)
      .toSorted((a, b) => a - b);
    return Math.max(0, least - freeBytes);
  }

  /** Expired versions go when that is worth a checkpoint, but must not stay for good, or after history was turned off. */
  get #isOverdue(): boolean {
    const { ledger } = this.#parts;
    const periodMs = periodOf(this.#parts);
    if (periodMs === 0) return (ledger.history?.sections.length ?? 0) > 0;
    return expiryTimeOf(this.#parts) - (this.#past.oldestMs ?? Infinity) > 2 * periodMs;
  }

  get #leastBytes(): number {
    return Math.min(this.#parts.sizes.garbageBytesMin, this.#log.kept.usedBytes) / 4;
  }

  #bytesOf({ bytes }: Estimate): number {
    return Math.max(0, this.#log.kept.usedBytes - bytes);
  }

  #isWorthIt(estimate: Estimate, keptBytes: number): boolean {
    const { garbageBytesMin } = this.#parts.sizes;
    const { logBytes, usedBytes } = this.#log.kept;
    const bytes = this.#bytesOf(estimate) - keptBytes;
    if (this.#backlog.lacksRoom || this.#shortBytes > 0) return bytes >= this.#leastBytes;
    const isLong = logBytes - keptBytes >= 2 * estimate.logBytes + garbageBytesMin;
    return isLong || bytes >= Math.max(garbageBytesMin, usedBytes / 4);
  }

  async #estimate(): Promise<Estimate> {
    const { breathe, ledger, sizes } = this.#parts;
    const live = await this.#estimateLive();
    const isKept = withinPeriod(this.#parts);
    const sections = (ledger.history?.sections ?? []).filter(isKept).map(generationOf);
    let logBytes = sum(sections.map((each) => each.logBytes));
    let bytes = sum(costsOf(sections, (object) => live.packs.get(object) ?? 0));
    // The blocks of these versions would have to be looked up on the keeper, so their sizes stand in for them.
    for (const slice of ledger.paths.past()) {
      for (const past of slice.filter(isKept)) {
        const { content } = versionOf(past);
        const recordBytes = past.encoded.length + 2 * blockRefBytes;
        logBytes += recordBytes;
        bytes +=
          recordBytes + (content.kind === "file" ? 1.01 * content.size + sizes.paddingBytes : 0);
      }
      await breathe();
    }
    const liveBytes = live.logBytes + sum([...live.packs.values()]);
    const historyBytes = Math.max(0, Math.min(bytes, this.#log.kept.usedBytes - liveBytes));
    return { bytes: liveBytes + historyBytes, logBytes: live.logBytes + logBytes, historyBytes };
  }

  /** What the live entries take in the log, and in each pack. */
  async #estimateLive(): Promise<{ logBytes: number; packs: Map<string, number> }> {
    const { breathe, ledger, sync } = this.#parts;
    const live = new Set<string>();
    const packs = new Map<string, number>();
    let logBytes = 0;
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
      for (const [object, all] of await ledger.objects(part, breathe)) {
        const needed = all.filter(({ hash }) => live.has(hash));
        if (needed.length === 0) continue;
        const isMoved = part === "blocks" && isSparse(needed) && sizeOfAll(needed) <= repackBytes;
        if (isMoved) repackBytes -= sizeOfAll(needed);
        packs.set(object, isMoved ? sizeOfAll(needed) : needed[0]!.objectBytes);
        logBytes += needed.length * blockRefBytes;
      }
    }
    return { logBytes, packs };
  }
}
