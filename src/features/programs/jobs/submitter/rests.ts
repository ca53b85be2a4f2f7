import QuickLRU from "quick-lru";
import { backoffDelayMs } from "../../../../core/backoff.ts";
import type { Clock, PeerId } from "../../../../core/ports.ts";
import { jobLimits } from "../limits.ts";
import type { Job } from "./job.ts";

type Rest = { readonly returns: number; readonly sinceMs: number; untilMs: number };

/**
 * The back-offs after returned attempts, by a job's id or by `placementOf`. Time alone does not reset one, since an attempt can take
 * any time to fail.
 */
export class Rests {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #rests = new QuickLRU<string, Rest>({ maxSize: jobLimits.jobsMax });

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
  }

  /** Attempts that are returned during a rest began before it, and do not extend it. */
  begin(key: string): void {
    if (this.ageMs(key) !== undefined) return;
    const { returns = 0 } = this.#rests.get(key) ?? {};
    const sinceMs = this.#clock.monotonicMs();
    const untilMs = sinceMs + backoffDelayMs(returns, jobLimits.restMsMin, jobLimits.restMsMax);
    this.#rests.set(key, { returns: returns + 1, sinceMs, untilMs });
  }

  /** Shortens the current rest to the first step. The next one is as long as it would have been. */
  shorten(key: string): void {
    const rest = this.#rests.get(key);
    if (rest !== undefined) rest.untilMs = rest.sinceMs + jobLimits.restMsMin;
  }

  reset(key: string): void {
    this.#rests.delete(key);
  }

  /** How long the current rest has lasted; undefined if there is none. */
  ageMs(key: string): number | undefined {
    const rest = this.#rests.get(key);
    const nowMs = this.#clock.monotonicMs();
    return rest !== undefined && nowMs < rest.untilMs ? nowMs - rest.sinceMs : undefined;
  }
}

/** A worker rests only from jobs with the same limits: a cluster that refuses those may still run others. */
export function placementOf({ spec }: Job, peer: PeerId): string {
  return `${peer} ${spec.cpus} ${spec.memoryBytes} ${spec.timeoutMs}`;
}
