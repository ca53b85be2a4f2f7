/**
 * Keeps timestamps right while the wall clock is wrong. Each reconciliation session compares the clocks of the two nodes. The
 * median decides what time it is; this node's clock is one of those that count, so a minority of neighbours with wrong
 * clocks, or that lie, changes nothing.
 *
 *  1. If the clock is ahead of the median, writes get the time of the median.
 *  2. Without a neighbour, nobody can tell. What is written then is not sent before a neighbour's clock is known, and its
 *     timestamps are moved back first if the clock was ahead (state/author/unshared-writes.ts).
 *  3. Neighbours never put the time forward: entries from the future would overwrite others for good. A node whose clock
 *     is behind shows a warning.
 *  4. A message that a stalled link has held back looks like a wrong clock. So a surprising reading counts only after a
 *     short round trip, or if the next one agrees.
 *  5. Time does not go back. A single neighbour is not believed if its clock shows an earlier time than two clocks have agreed on
 *     before, or this node's writes would lose to older ones of an absent member.
 */
import { type CoterieError, toCoterieError } from "../core/errors.ts";
import { limits } from "../core/limits.ts";
import type { Clock, Log, PeerId, Store } from "../core/ports.ts";
import type { LocalBatch } from "../state/author/author.ts";
import { timestampMs } from "../state/hybrid-clock.ts";
import type { State } from "../state/state.ts";
import type { WriteTime } from "../state/writes/local-writes.ts";
import { lastSettledStamp, type UnsharedWrites } from "../state/author/unshared-writes.ts";

type ClockCorrectionDeps = {
  readonly clock: Clock;
  readonly log: Pick<Log, "info" | "warn">;
  readonly store: Store;
  readonly unshared: UnsharedWrites;
  readonly onCommitResult: (error: CoterieError | undefined) => void;
  /** Reconcile with all neighbours: their clocks must be compared, or writes can be sent now. */
  readonly reconcile: () => void;
  readonly publish: (batch: LocalBatch) => void;
  /**
   * Returns the time of the latest timestamp that can no longer be moved. Undefined turns rule 5 off, as for two members: no third one's
   * write can win there, and the neighbour would refuse the writes as coming from the future.
   * @internal
   */
  readonly settledMs?: () => number | undefined;
};

/** What the clocks said when they were last believed. */
type Verdict = {
  readonly aheadMs: number;
  /** Their time minus the monotonic clock, which may stand still but never jumps. */
  readonly epochMs: number;
};

/** If the first neighbour's clock differs, those of others are awaited for this long before timestamps are moved. */
const votesMs = 1_000;
/** Two readings of a clock agree if they differ by no more. */
const agreementMs = 2_000;
/** A smaller offset may be only the delay of a message. */
const noiseMs = 1_000;
/** No connection survives a longer stall, so a larger offset needs no second reading. */
const stallMsMax = 60_000;
/** Timestamps of others may be ahead by the tolerance, and a reading may be late, so less proves nothing against a clock. */
const behindMsMax = limits.futureToleranceMs + limits.clockOffMs;
/** Reconciliation sends the others, and large ones. */
const heldBatchesMax = 32;

export class ClockCorrection {
  readonly #deps: ClockCorrectionDeps;
  /** The clocks of neighbours minus this one. */
  readonly #offsets = new Map<PeerId, number>();
  /** Offsets that wait for a second reading. */
  readonly #unconfirmed = new Map<PeerId, number>();
  /** Wall clock minus monotonic clock; changes when the wall clock is set, and while the machine sleeps. */
  #epochMs: number;
  /** By how much the clock was set back since timestamps were last moved. */
  #setBackMs = 0;
  #verdict: Verdict = { aheadMs: 0, epochMs: Number.NEGATIVE_INFINITY };
  #isWrong = false;
  #cancelSharing: (() => void) | undefined;
  /** The first small writes without contact, unless they were moved. */
  #held: LocalBatch[] = [];
  /** Set while moved writes are not on disk yet. */
  #isUnflushed = false;
  #isSharing = false;

  constructor(deps: ClockCorrectionDeps) {
    this.#deps = deps;
    this.#epochMs = this.#currentEpochMs();
  }

  stop(): void {
    this.#cancelSharing?.();
  }

  /** The clocks of neighbours minus this one. */
  offsets(): ReadonlyMap<PeerId, number> {
    this.#checkWallClock();
    return this.#offsets;
  }

  /**
   * As `offsets`, with the offset that writes go by in the place of one that is not believed.
   * @internal
   */
  believedOffsets(): ReadonlyMap<PeerId, number> {
    const offsets = this.offsets();
    if (!this.#isNeighbourBehind()) return offsets;
    return new Map(offsets.keys().map((peer) => [peer, 0 - this.#verdict.aheadMs]));
  }

  /** Number of neighbours whose clocks are known. */
  get neighbours(): number {
    return this.#offsets.size;
  }

  /**
   * Returns this clock minus the median of all, or minus the neighbour's if there is only one. Of two clocks in the middle the
   * earlier one counts. Undefined without neighbours.
   */
  offsetMs(): number | undefined {
    const offsets = [...this.#offsets.values()];
    if (offsets.length <= 1) return offsets[0] === undefined ? undefined : 0 - offsets[0];
    const sorted = [0, ...offsets].toSorted((a, b) => a - b);
    return 0 - sorted[Math.floor((sorted.length - 1) / 2)]!;
  }

  /**
   * Returns the time by the median clock. Of this clock and a single neighbour's, the earlier counts.
   * @internal
   */
  medianMs(): number {
    this.#checkWallClock();
    const aheadMs = this.offsetMs() ?? 0;
    const isOff = aheadMs > noiseMs || (aheadMs < -noiseMs && this.neighbours > 1);
    return this.#deps.clock.wallMs() - (isOff ? aheadMs : 0);
  }

  /** False while there are writes whose timestamps may still be moved. Entries must not be sent or received then. */
  get isReady(): boolean {
    return !this.#isUnflushed && !this.#deps.unshared.exist;
  }

  /** Publishes a small batch once writes can be sent, so that the others hear of a newcomer within a moment. */
  hold(batch: LocalBatch): void {
    if (this.#held.length < heldBatchesMax) this.#held.push(batch);
  }

  /** The time for the next write. Throws errors of the store if earlier writes have to be moved first. */
  writeTime(): WriteTime {
    this.#checkWallClock();
    this.#moveBack();
    const nowMs = this.#deps.clock.wallMs() - this.#aheadMs();
    return { nowMs, isShared: this.#offsets.size > 0 };
  }

  /** A session compared the neighbour's clock with this one. Returns false if it has to be compared again. */
  record(peer: PeerId, offsetMs: number, mayBeLate = false): boolean {
    this.#checkWallClock();
    const isSurprising =
      Math.abs(offsetMs) > limits.clockOffMs &&
      Math.abs(offsetMs) < stallMsMax &&
      [this.#offsets, this.#unconfirmed].every(
        (earlier) => Math.abs(offsetMs - (earlier.get(peer) ?? 0)) > agreementMs,
      );
    if (mayBeLate && isSurprising) {
      this.#unconfirmed.set(peer, offsetMs);
      return false;
    }
    this.#unconfirmed.delete(peer);
    this.#offsets.set(peer, offsetMs);
    this.#noteVerdict();
    this.#report();
    if (this.isReady || this.#isSharing) return true;
    if (this.#aheadMs() === 0) void this.#shareWrites();
    else this.#cancelSharing ??= this.#deps.clock.after(votesMs, () => void this.#shareWrites());
    return true;
  }

  forget(peer: PeerId): void {
    this.#offsets.delete(peer);
    this.#unconfirmed.delete(peer);
  }

  #aheadMs(): number {
    const offsetMs = this.#isNeighbourBehind() ? this.#verdict.aheadMs : (this.offsetMs() ?? 0);
    return offsetMs > limits.clockOffMs ? offsetMs : 0;
  }

  /** Rule 5. A time that this node's own clock has not reached either is no evidence for that clock. */
  #isNeighbourBehind(): boolean {
    const { clock, settledMs } = this.#deps;
    const offsetMs = this.offsetMs() ?? 0;
    if (this.#offsets.size !== 1 || offsetMs <= behindMsMax) return false;
    const writtenMs = settledMs?.();
    if (writtenMs === undefined) return false;
    const passed = [this.#verdict.epochMs + clock.monotonicMs(), writtenMs];
    const wallMs = clock.wallMs();
    return passed.some((ms) => ms > wallMs - offsetMs + behindMsMax && ms <= wallMs + behindMsMax);
  }

  #noteVerdict(): void {
    if (this.#isNeighbourBehind()) return;
    const aheadMs = this.#aheadMs();
    this.#verdict = { aheadMs, epochMs: this.#currentEpochMs() - aheadMs };
  }

  async #shareWrites(): Promise<void> {
    const { clock, store, unshared, onCommitResult, reconcile, publish } = this.#deps;
    this.#cancelSharing?.();
    this.#cancelSharing = undefined;
    this.#checkWallClock(); // it may have been set while the votes were awaited
    if (this.#offsets.size === 0 || this.#isSharing) return;
    const aheadMs = this.#aheadMs();
    try {
      this.#moveBack();
      this.#move(aheadMs, clock.wallMs() - aheadMs);
    } catch (error) {
      onCommitResult(toCoterieError(error)); // tried again when the next clock is compared
      return;
    }
    this.#isSharing = true;
    this.#isUnflushed = true;
    try {
      unshared.share();
      await store.flushed(); // after a power failure they would be moved again, and differ from what others have
      onCommitResult(undefined);
      this.#isUnflushed = false;
    } catch (error) {
      onCommitResult(toCoterieError(error)); // tried again when the next clock is compared
    } finally {
      this.#isSharing = false;
    }
    if (!this.isReady) return;
    for (const batch of this.#held.splice(0)) publish(batch);
    reconcile();
  }

  #moveBack(): void {
    if (this.#setBackMs === 0) return;
    this.#move(this.#setBackMs, this.#deps.clock.wallMs());
    this.#setBackMs = 0;
  }

  #move(aheadMs: number, nowMs: number): void {
    const { log, unshared } = this.#deps;
    const moves = unshared.move({ aheadMs, nowMs });
    if (moves.length === 0) return;
    this.#held = [];
    log.info("this node's latest writes got earlier timestamps");
  }

  #currentEpochMs(): number {
    const { clock } = this.#deps;
    return clock.wallMs() - clock.monotonicMs();
  }

  /** Notices that the wall clock was set. If it was set back, the clock was ahead by that time. */
  #checkWallClock(): void {
    const { unshared, reconcile } = this.#deps;
    const byMs = this.#currentEpochMs() - this.#epochMs;
    if (Math.abs(byMs) <= limits.clockOffMs) return;
    this.#epochMs += byMs;
    if (byMs < 0) {
      this.#setBackMs -= byMs;
      this.#verdict = { ...this.#verdict, aheadMs: Math.max(0, this.#verdict.aheadMs + byMs) };
      for (const [peer, offsetMs] of this.#offsets) this.#offsets.set(peer, offsetMs - byMs);
      return;
    }
    unshared.onClockForward(); // or the machine slept
    if (this.#offsets.size === 0) return;
    this.#offsets.clear();
    reconcile();
  }

  #report(): void {
    const { log } = this.#deps;
    const offsetMs = this.offsetMs() ?? 0;
    const isWrong = Math.abs(offsetMs) > limits.clockOffMs;
    if (isWrong && !this.#isWrong) {
      const aheadSeconds = Math.round(offsetMs / 1000);
      log.warn("this machine's clock differs from those of other members", { aheadSeconds });
    }
    if (!isWrong && this.#isWrong) log.info("this machine's clock agrees with the others again");
    this.#isWrong = isWrong;
  }
}

/** The `settledMs` of a node, by its public state. Two members have nobody to tell whose clock is right. */
export function settledMsOf(state: State, members: number): number | undefined {
  if (members <= 2) return undefined;
  return timestampMs(
    state.author.unshared.exist ? lastSettledStamp(state.signed) : state.clock.last,
  );
}
