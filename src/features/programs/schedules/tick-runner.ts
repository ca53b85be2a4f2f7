/**
 * Takes the ticks of one schedule on one machine, one after the other. A tick is taken when it is due and in no claim; then it is
 * claimed on the disk, and only after that it runs. So it never runs twice, not even if the daemon is killed meanwhile.
 *
 * Nothing depends on timers that fire in time. After a long run, sleep, a restart or a time without majority, ticks are simply late, and
 * `catchUp` says which of them still run.
 */
import { toCoterieError } from "../../../core/errors.ts";
import type { Clock } from "../../../core/ports.ts";
import { addClaim, claimOf, type Claims } from "./claims.ts";
import { scheduleLimits } from "./limits.ts";
import type { CatchUp } from "./routes.ts";
import type { Ticks } from "./ticks.ts";

type TickRunnerDeps = {
  readonly clock: Clock;
  readonly ticks: Ticks;
  readonly catchUp: CatchUp;
  /** Ticks that must not run here any more. */
  readonly claims: Claims;
  /** Resolves when they are on the disk. */
  saveClaims(claims: Claims): Promise<void>;
  /** Resolves with false if another machine has taken the tick. Rejects if that cannot be decided now; then it is tried again. */
  take(tick: number): Promise<boolean>;
  /** Never rejects. */
  run(tick: number): Promise<void>;
  /** The tick is tried again unless it was missed for good. */
  onNotRun(tick: number, reason: string): void;
};

export class TickRunner {
  readonly #deps: TickRunnerDeps;
  readonly #stopping = new AbortController();
  #claims: Claims;
  #running: Promise<void> = Promise.resolve();

  constructor(deps: TickRunnerDeps) {
    this.#deps = deps;
    this.#claims = deps.claims;
  }

  start(): void {
    this.#running = this.#run(this.#stopping.signal);
  }

  /** Resolves when nothing runs any more. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#running;
  }

  async #run(signal: AbortSignal): Promise<void> {
    const { clock, onNotRun, ticks } = this.#deps;
    while (!signal.aborted) {
      const nowMs = clock.wallMs();
      const tick = this.#dueTick(nowMs);
      let waitMs = 0;
      if (tick === undefined) {
        const { next = Number.POSITIVE_INFINITY } = ticks.around(nowMs);
        waitMs = Math.min(next - nowMs, scheduleLimits.checkMs);
      } else {
        try {
          await this.#handle(tick, nowMs, signal);
        } catch (error) {
          onNotRun(tick, toCoterieError(error).message);
          waitMs = scheduleLimits.retryMs;
        }
      }
      await clock.sleep(waitMs, signal).catch(() => undefined); // it stops
    }
  }

  /** The oldest one that still has to run. */
  #dueTick(nowMs: number): number | undefined {
    const { catchUp, ticks } = this.#deps;
    const countMax = catchUp === "all" ? scheduleLimits.catchUpMax : 1;
    let due: number | undefined;
    let tick = ticks.around(nowMs).last;
    for (let count = 0; count < countMax && tick !== undefined; count++) {
      if (claimOf(this.#claims, tick) !== undefined) break;
      due = tick;
      tick = ticks.around(tick - 1).last;
    }
    return due;
  }

  async #handle(tick: number, nowMs: number, signal: AbortSignal): Promise<void> {
    const { catchUp, onNotRun, run, saveClaims, take } = this.#deps;
    const isMissed = catchUp === "none" && nowMs - tick >= scheduleLimits.lateMs;
    const isOurs = !isMissed && (await take(tick));
    if (signal.aborted) return; // it is late after the next start
    const claims = addClaim(this.#claims, { from: tick, to: tick });
    await saveClaims(claims);
    this.#claims = claims;
    if (isMissed) onNotRun(tick, "this machine was asleep, busy or without a majority");
    else if (isOurs) await run(tick);
  }
}
