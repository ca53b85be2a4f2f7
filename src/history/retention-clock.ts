/**
 * The *retention clock* tells how late it is at least. Histories and removed namespaces expire by it, so that a wall clock that is ahead
 * erases no way back. It follows the earliest clock among this node and its neighbours. Without a neighbour, it counts only the time that
 * the node runs, and believes a *gap*, such as a night's sleep or a jump of the wall clock, once that has lasted for a day of running time.
 *
 *     Monday 9:00   a lone laptop starts with its clock a year ahead    it is still Sunday evening, when the laptop last ran
 *     Monday 9:30   the clock is corrected                              the year is forgotten, and the night is a new gap
 *     Wednesday     the laptop has run for 24 hours since then          the night counts, and the two nights since are the next gap
 *
 * A wall clock that was set far back gives dates that look old once it is corrected. Their days count from the correction: see `startOf`.
 */
import { BinaryReader, BinaryWriter } from "../core/codec.ts";
import { freeingSpace } from "../core/headroom.ts";
import { limits } from "../core/limits.ts";
import type { Clock, PeerId, Store } from "../core/ports.ts";
import { unlessReadOnly } from "../state/storage/metadata.ts";
import { metaKey } from "../state/storage/tables.ts";

type RetentionClockDeps = {
  readonly clock: Pick<Clock, "wallMs" | "monotonicMs">;
  readonly store: Store;
  /** The clocks of neighbours minus this one. */
  readonly offsets: () => ReadonlyMap<PeerId, number>;
  /** When the store was last written, in Unix ms, for one that has no row yet. */
  readonly writtenMs: number;
};

/** `gapMs` is the gap that is not believed yet, or 0. `waitedMs` is how long the node has run since that gap appeared. */
type Reading = { readonly nowMs: number; readonly gapMs: number; readonly waitedMs: number };

/**
 * `fromMs` is the time from which the wall clock was set back, or 0 once it is there again. Dates up to `untilMs` may be from such a
 * clock, which was last corrected at `correctedMs`.
 */
type SetBack = { readonly fromMs: number; readonly untilMs: number; readonly correctedMs: number };

const rowKey = metaKey("retention/1");
const setBackKey = metaKey("set-back/1");
/** A clock that is behind by less than twice this takes little from the days of history. */
const slackMs = 12 * 3_600_000;
export const gapWaitMs = 86_400_000;
/** Some systems count sleep as monotonic time, so one interval between two readings adds at most this much to `waitedMs`. */
const readingMsMax = 1_200_000;
/** A row that lags only delays expiry. An idle disk should rest, but a laptop's short runs must add up to a day. */
const saveMs = { usually: 6 * 3_600_000, duringGap: 600_000 };

export class RetentionClock {
  readonly #deps: RetentionClockDeps;
  #reading: Reading;
  #saved: Reading | undefined;
  #readAtMs: number;
  #setBack: SetBack = { fromMs: 0, untilMs: 0, correctedMs: 0 };

  constructor(deps: RetentionClockDeps) {
    this.#deps = deps;
    const row = deps.store.get(rowKey);
    const reader = row && new BinaryReader(row);
    this.#saved = reader && { nowMs: reader.u48(), gapMs: reader.u48(), waitedMs: reader.u32() };
    this.#reading = this.#saved ?? { nowMs: deps.writtenMs, gapMs: 0, waitedMs: 0 };
    this.#readAtMs = deps.clock.monotonicMs();
    const setBack = deps.store.get(setBackKey);
    if (setBack === undefined) return;
    const times = new BinaryReader(setBack);
    this.#setBack = { fromMs: times.u48(), untilMs: times.u48(), correctedMs: times.u48() };
  }

  /** Returns Unix ms. Something must call it every few minutes, or a gap is believed later. Throws errors of the store. */
  nowMs(): number {
    const monotonicMs = this.#deps.clock.monotonicMs();
    const beforeMs = this.#reading.nowMs;
    this.#reading = this.#next(monotonicMs - this.#readAtMs);
    this.#readAtMs = monotonicMs;
    const setBack = this.#nextSetBack(beforeMs);
    if (setBack !== undefined) {
      this.#setBack = setBack;
      const { fromMs, untilMs, correctedMs } = setBack;
      const row = new BinaryWriter();
      for (const ms of [fromMs, untilMs, correctedMs]) row.u48(Math.ceil(ms));
      unlessReadOnly(() => this.#put(setBackKey, row));
    }
    if (this.#needsSaving()) unlessReadOnly(() => this.#save());
    return this.#reading.nowMs;
  }

  /** Returns from when the days count for something that the wall clock has dated. It goes by the last call of `nowMs`. */
  startOf(datedMs: number): number {
    const { untilMs, correctedMs } = this.#setBack;
    return datedMs <= untilMs ? Math.max(datedMs, correctedMs) : datedMs;
  }

  /** Returns undefined if nothing has changed. */
  #nextSetBack(beforeMs: number): SetBack | undefined {
    const [last, wallMs, { nowMs }] = [this.#setBack, this.#deps.clock.wallMs(), this.#reading];
    const fromMs = Math.max(last.fromMs, wallMs < beforeMs - 2 * slackMs ? beforeMs : 0);
    if (fromMs === 0) return undefined;
    if (nowMs > fromMs - slackMs) return { ...last, fromMs: 0, correctedMs: nowMs };
    // The row is ahead of the dates, so that it is seldom written.
    if (wallMs <= fromMs - slackMs && wallMs + slackMs / 2 > last.untilMs)
      return { ...last, fromMs, untilMs: wallMs + slackMs };
    return fromMs === last.fromMs ? undefined : { ...last, fromMs };
  }

  #next(ranMs: number): Reading {
    const offsets = this.#deps.offsets();
    const earliestMs = this.#deps.clock.wallMs() + Math.min(0, ...offsets.values());
    const nowMs = this.#reading.nowMs + ranMs;
    const aheadMs = earliestMs - nowMs;
    if (offsets.size > 0 || aheadMs <= limits.futureToleranceMs)
      return { nowMs: earliestMs, gapMs: 0, waitedMs: 0 };
    // A second gap is not added to the first, since the second has not lasted as long.
    const gapMs = Math.min(this.#reading.gapMs, aheadMs);
    if (gapMs === 0) return { nowMs, gapMs: aheadMs, waitedMs: 0 };
    const waitedMs = this.#reading.waitedMs + Math.min(ranMs, readingMsMax);
    if (waitedMs < gapWaitMs) return { nowMs, gapMs, waitedMs };
    return { nowMs: nowMs + gapMs, gapMs: 0, waitedMs: 0 };
  }

  #needsSaving(): boolean {
    if (this.#saved === undefined) return true;
    const { nowMs, gapMs } = this.#reading;
    // The gap has shrunk. If the row kept the larger one, a second jump after a crash would be believed too early.
    if (gapMs < this.#saved.gapMs - limits.futureToleranceMs) return true;
    return Math.abs(nowMs - this.#saved.nowMs) >= (gapMs > 0 ? saveMs.duringGap : saveMs.usually);
  }

  #save(): void {
    const { nowMs, gapMs, waitedMs } = this.#reading;
    const row = new BinaryWriter()
      .u48(Math.max(0, Math.floor(nowMs)))
      .u48(Math.floor(gapMs))
      .u32(Math.floor(waitedMs));
    this.#put(rowKey, row);
    this.#saved = this.#reading;
  }

  #put(key: Uint8Array, row: BinaryWriter): void {
    this.#deps.store.transaction((tx) => tx.put(key, row.finish()), freeingSpace);
  }
}
