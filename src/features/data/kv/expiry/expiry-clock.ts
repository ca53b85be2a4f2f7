/**
 * Tells how late it is at least, so that a clock that is ahead deletes nothing early. The wall clock
 * counts as far as neighbours confirm it. Without them, only the time that this process runs counts.
 */
import type { FeatureContext } from "../../../framework/feature.ts";

type ExpiryClockDeps = Pick<FeatureContext, "clock" | "node">;

export class ExpiryClock {
  readonly #deps: ExpiryClockDeps;
  /** The trusted time minus the monotonic clock. */
  #baseMs = Infinity;
  /** This is the start of the process on the monotonic clock, until the first confirmation. */
  #unconfirmedSinceMs: number | undefined;

  constructor(deps: ExpiryClockDeps) {
    this.#deps = deps;
    this.#unconfirmedSinceMs = deps.clock.monotonicMs();
  }

  nowMs(): number {
    const { clock, node } = this.#deps;
    const baseMs = Math.min(clock.wallMs(), node.clocks.medianMs()) - clock.monotonicMs();
    const isConfirmed = node.clocks.neighbours > 0 || node.members.all().length <= 1;
    if (isConfirmed) this.#unconfirmedSinceMs = undefined;
    this.#baseMs = isConfirmed ? baseMs : Math.min(this.#baseMs, baseMs);
    return this.#baseMs + clock.monotonicMs();
  }

  /** The clock may have been wrong since the start, so the process must outlast the lifetime too. */
  canJudge(lifetimeMs: number): boolean {
    const sinceMs = this.#unconfirmedSinceMs ?? -Infinity;
    return this.#deps.clock.monotonicMs() - sinceMs >= lifetimeMs;
  }
}
