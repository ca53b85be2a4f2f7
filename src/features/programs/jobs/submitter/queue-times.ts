/**
 * Decides when a job has waited too long for a lender. Its wait begins at its submission, and again whenever a program of its group has
 * run: the jobs of a batch wait for each other, which is no lack of a lender. Times are Unix ms, so that they also pass while the daemon is down.
 */
import type { Clock } from "../../../../core/ports.ts";
import { hasBegun, type Job } from "./job.ts";

export class QueueTimes {
  readonly #clock: Pick<Clock, "wallMs">;
  /** When a program of each group last ran. */
  readonly #ranAt = new Map<string, number>();

  constructor(clock: Pick<Clock, "wallMs">) {
    this.#clock = clock;
  }

  /** Records when the job's program last ran, which may be now. */
  note(job: Job): void {
    if (job.queueTimeoutMs !== undefined && job.attempts.some(hasBegun))
      job.ranAt = this.#clock.wallMs();
    if (job.ranAt !== undefined && job.ranAt > (this.#ranAt.get(job.group) ?? 0))
      this.#ranAt.set(job.group, job.ranAt);
  }

  isOver({ group, queueTimeoutMs = Infinity, submittedAt }: Job): boolean {
    const sinceMs = Math.max(submittedAt, this.#ranAt.get(group) ?? 0);
    return this.#clock.wallMs() - sinceMs >= queueTimeoutMs;
  }

  clear(): void {
    this.#ranAt.clear();
  }
}
