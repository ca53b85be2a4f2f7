import { toCoterieError, type CoterieError } from "../core/errors.ts";
import type { Clock, Store } from "../core/ports.ts";
import {
  collectIntervalMs,
  expiredDeletions,
  horizonAt,
  latestHorizon,
  moveHorizon,
} from "./deletions.ts";
import { metaKeys, readNumber } from "./metadata.ts";
import type { State } from "./state.ts";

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
  /** True while this node may have deletions that others have not received. */
  readonly isOutdated: (wallMs: number) => boolean;
  readonly onCommitResult: (error: CoterieError | undefined) => void;
};

/** Collects deletions in the background, see deletions.ts. */
export class DeletionCollector {
  readonly #deps: CollectorDeps;
  #cancel: (() => void) | undefined;

  constructor(deps: CollectorDeps) {
    this.#deps = deps;
  }

  start(): void {
    this.#cancel = this.#deps.clock.after(this.#collect(), () => this.start());
  }

  stop(): void {
    this.#cancel?.();
  }

  /** Returns when to continue, in milliseconds. */
  #collect(): number {
    const { clock, store, state, gracePeriodMs, isOutdated, onCommitResult } = this.#deps;
    const intervalMs = collectIntervalMs(gracePeriodMs());
    const wallMs = clock.wallMs();
    const untilNextMs = Math.min(checkMsMax, intervalMs - (wallMs % intervalMs));
    if (isOutdated(wallMs)) return untilNextMs;
    try {
      const graceMs = gracePeriodMs();
      // members that are upgraded later may lack deletions of any age
      const isUpgrading = wallMs < Number(readNumber(store, metaKeys.migrated)) + graceMs;
      if (!isUpgrading)
        moveHorizon(store, horizonAt(wallMs, graceMs), latestHorizon(wallMs, graceMs));
      const expired = expiredDeletions(store, deletionsPerSlice);
      if (expired.length === 0) return untilNextMs;
      state.remove(expired);
      return pauseMs;
    } catch (error) {
      onCommitResult(toCoterieError(error));
      return untilNextMs;
    }
  }
}
