/**
 * Measures how starved of CPU time a process is, by the lateness of its timers. A starved node waits longer for others and defers background
 * work: it would otherwise accuse members for its own delays, and each accusation makes more work.
 */
import type { Clock } from "./ports.ts";

/** Timers that are this late on average are normal. Windows rounds them up to 16 ms. */
const usualLateMs = 30;
export const slowdownMax = 6;
/** The mean spans about this time. A shorter one would take a burst of work, or a garbage collection, for starvation. */
const meanMs = 6_000;
/** These two limit the effect of a single stall, such as a sleep. */
const lateMsMax = 2 * slowdownMax * usualLateMs;
const weightMax = 0.1;

/** Background work is then deferred, for at most `deferredMsMax`. What a user asks for never is. */
export const isStarved = (slowdown: number): boolean => slowdown >= 1.5;
export const deferredMsMax = 60_000;

export const slowdownOf = (clock: Clock): number => clock.slowdown?.() ?? 1;

export class Slowdown {
  #meanLateMs = 0;
  #sampledMs = 0;

  /** From 1 on a machine with CPU time to spare, up to 6. */
  get factor(): number {
    return Math.max(1, Math.min(slowdownMax, this.#meanLateMs / usualLateMs));
  }

  onTimer(lateMs: number, nowMs: number): void {
    const elapsedMs = nowMs - this.#sampledMs;
    this.#sampledMs = nowMs;
    // The whole process shares the mean, so a program's fake timers, or its delay of NaN, must not spoil it.
    if (Number.isNaN(elapsedMs) || elapsedMs < 0) return;
    const changeMs = Math.min(lateMs, lateMsMax) - this.#meanLateMs;
    const weight = 1 - Math.exp(-elapsedMs / meanMs);
    this.#meanLateMs += Math.min(weight, weightMax) * changeMs;
  }
}
