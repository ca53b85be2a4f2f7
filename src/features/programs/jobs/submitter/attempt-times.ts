import type { Attempt } from "./job.ts";
import { jobLimits } from "../limits.ts";

const stateMsMax: Partial<Readonly<Record<Attempt["state"], number>>> = jobLimits.stateMsMax;

/** Adds up how long attempts are in each state. A worker could say for ever that it runs a job. */
export class AttemptTimes {
  readonly #spentMs = new WeakMap<Attempt, Map<string, number>>();

  /** Adds to the time in the present state. Returns true if that is longer than the job can take. */
  add(attempt: Attempt, ms: number, timeoutMs: number): boolean {
    const { state } = attempt;
    const limitMs = stateMsMax[state];
    if (limitMs === undefined) return false;
    const spent = this.#spentMs.getOrInsert(attempt, new Map());
    const totalMs = (spent.get(state) ?? 0) + ms;
    spent.set(state, totalMs);
    return totalMs > limitMs + (state === "running" ? timeoutMs : 0);
  }
}
