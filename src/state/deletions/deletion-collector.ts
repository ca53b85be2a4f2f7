/**
 * Decides when deletions are collected (deletions.ts), and does it in the background. A deletion stays for at least the grace period,
 * and then until all members have confirmed it, so that an absence of any length ends in an ordinary merge. Two things end the wait
 * early: deletions fill their share of the quota, or a neighbour has collected them.
 */
import { toCoterieError, type CoterieError } from "../../core/errors.ts";
import type { Clock, PeerId, Store } from "../../core/ports.ts";
import { confirmedByAll } from "./confirmations.ts";
import { lastArchivedStamp, trimArchive } from "./deletion-archive.ts";
import {
  collectIntervalMs,
  expiredDeletions,
  horizonAt,
  latestHorizon,
  moveHorizon,
  oldestDeletions,
  readHorizon,
} from "../storage/deletions.ts";
import { stateLimits } from "../limits.ts";
import { metaKeys, readNumber } from "../storage/metadata.ts";
import type { State } from "../state.ts";
import { bytesPerEntry } from "../storage/usage.ts";

/** One transaction: some milliseconds. */
const deletionsPerSlice = 128;
const pauseMs = 10;
/** The wall clock may be corrected, and the setting changed, so they are read this often. */
const checkMsMax = 60_000;

type CollectorDeps = {
  readonly clock: Clock;
  readonly store: Store;
  readonly state: State;
  readonly gracePeriodMs: () => number;
  /** While it returns false, the node only follows its neighbours. */
  readonly mayCollect?: () => boolean;
  /** The members whose confirmations deletions wait for. */
  readonly awaitedMembers: () => readonly PeerId[];
  /** True while this node may have deletions that others have not received. */
  readonly isOutdated: (wallMs: number) => boolean;
  /** Called after deletions were collected, so that neighbours can follow. */
  readonly onCollected: () => void;
  readonly onCommitResult: (error: CoterieError | undefined) => void;
};

export class DeletionCollector {
  readonly #deps: CollectorDeps;
  #cancel: (() => void) | undefined;
  /** When `#collect` last ran, in monotonic time. */
  #checkedMs: number;

  constructor(deps: CollectorDeps) {
    this.#deps = deps;
    this.#checkedMs = deps.clock.monotonicMs();
  }

  start(): void {
    this.#cancel?.();
    this.#cancel = this.#deps.clock.after(this.#collect(), () => this.start());
  }

  stop(): void {
    this.#cancel?.();
  }

  /** Collects what a neighbour has collected, since their states would otherwise never be equal. Throws errors of the store. */
  follow(horizon: bigint, wallMs: number): void {
    const { store, gracePeriodMs } = this.#deps;
    const latest = latestHorizon(wallMs, gracePeriodMs());
    const isLater = horizon > readHorizon(store) && horizon <= latest;
    if (isLater) moveHorizon(store, horizon, latest);
    // A deletion may also have arrived from before the horizon.
    if (isLater || expiredDeletions(store, 1).length > 0) this.start();
  }

  /** This is the one timer that each store has anyway. Some systems count sleep as monotonic time, so a late check proves no more. */
  #noteRunning(): void {
    const { clock, state } = this.#deps;
    const nowMs = clock.monotonicMs();
    const ranMs = Math.min(nowMs - this.#checkedMs, 2 * checkMsMax);
    this.#checkedMs = nowMs;
    state.author.onRunning(clock, ranMs);
  }

  /** Returns when to continue, in milliseconds. */
  #collect(): number {
    const { clock, store, state, gracePeriodMs, isOutdated, onCommitResult } = this.#deps;
    const wallMs = clock.wallMs();
    const intervalMs = collectIntervalMs(gracePeriodMs());
    try {
      this.#noteRunning();
      moveHorizon(store, this.#nextHorizon(wallMs), latestHorizon(wallMs, gracePeriodMs()));
      const expired = expiredDeletions(store, deletionsPerSlice);
      if (expired.length > 0) {
        state.remove(expired);
        this.#deps.onCollected();
      }
      const { archivedDeletions: kept } = stateLimits;
      const keptNow = isOutdated(wallMs) ? kept.whileOutdated : kept.usually;
      const trimmed = trimArchive(store, keptNow, deletionsPerSlice);
      if (expired.length + trimmed > 0) return pauseMs;
    } catch (error) {
      onCommitResult(toCoterieError(error));
    }
    return Math.min(checkMsMax, intervalMs - (wallMs % intervalMs));
  }

  /**
   * The horizon moves only just past the deletions that are collected. A member that had confirmed them was last in sync after it,
   * which is how the others know that it has missed nothing.
   */
  #nextHorizon(wallMs: number): bigint {
    const { store, gracePeriodMs } = this.#deps;
    // members that are upgraded later may lack deletions of any age
    const isUpgrading = wallMs < Number(readNumber(store, metaKeys.migrated)) + gracePeriodMs();
    const waits = isUpgrading || this.#deps.mayCollect?.() === false;
    const due = horizonAt(wallMs, gracePeriodMs());
    // The archive restores a horizon that moved back with a wrong clock.
    const last = (waits ? undefined : this.#lastCollectable(due)) ?? lastArchivedStamp(store);
    if (last === undefined) return 0n;
    return last < due ? last + 1n : due;
  }

  /** Returns the timestamp up to which a slice of the deletions before `due` need not wait any longer. */
  #lastCollectable(due: bigint): bigint | undefined {
    const { store, state, awaitedMembers } = this.#deps;
    const oldest = oldestDeletions(store, deletionsPerSlice, due);
    if (oldest.length === 0) return undefined;
    const confirmed = confirmedByAll(store, awaitedMembers());
    const shareBytes = state.quota.stateBytes / stateLimits.waitingDeletionsQuotaDivisor;
    const surplus = (state.quota.usage().deletions - shareBytes) / bytesPerEntry;
    const firstWaiting = oldest.findIndex(({ batchNumber, stamp }, index) => {
      return index >= surplus && (batchNumber > confirmed.batchNumber || stamp > confirmed.stamp);
    });
    return (firstWaiting === -1 ? oldest.at(-1) : oldest[firstWaiting - 1])?.stamp;
  }
}
