/**
 * Measures how starved of CPU time a process is, by the lateness of its timers. A starved node waits longer for others and defers background
 * work: it would otherwise accuse members for its own delays, and each accusation makes more work.
 */
import type { Clock } from "./ports.ts";

/** Timers that are this late on average are normal. Windows rounds them up to 16 ms. */
const usualLateMs = 30;
const slowdownMax = 6;
/** A single stall, such as a sleep, counts for no more. */
const lateMsMax = 2 * slowdownMax * usualLateMs;

/** How quickly a mean rises and falls, and the most that one timer weighs in it. */
type Smoothing = { readonly riseMs: number; readonly fallMs: number; readonly weightMax: number };

/** Work has to be deferred at once, and for a while, since load comes in waves. */
const present: Smoothing = { riseMs: 1_000, fallMs: 8_000, weightMax: 0.3 };
/** Timeouts must outlast overload, but ignore the seconds of hard work that every split causes just when it should be noticed. */
const lasting: Smoothing = { riseMs: 45_000, fallMs: 45_000, weightMax: 0.05 };

/** Background work is then deferred, for at most `deferredMsMax`. What a user asks for never is. */
export const isStarved = (slowdown: number): boolean => slowdown >= 1.5;
export const deferredMsMax = 60_000;

export const slowdownOf = (clock: Clock): number => clock.slowdown?.() ?? 1;
export const lastingSlowdownOf = (clock: Clock): number => clock.lastingSlowdown?.() ?? 1;

export class Slowdown {
  #presentLateMs = 0;
  #lastingLateMs = 0;
  #sampledMs = 0;

  /** From 1 on a machine with CPU time to spare, up to 6. */
  get factor(): number {
    return factorOf(this.#presentLateMs);
  }

  /** The same, over about the last minute. */
  get lastingFactor(): number {
    return factorOf(this.#lastingLateMs);
  }

  onTimer(lateMs: number, nowMs: number): void {
    const elapsedMs = nowMs - this.#sampledMs;
    this.#sampledMs = nowMs;
    // The whole process shares the means, so a program's fake timers, or its delay of NaN, must not spoil them.
    if (Number.isNaN(elapsedMs) || elapsedMs < 0) return;
    const next = (meanMs: number, { riseMs, fallMs, weightMax }: Smoothing): number => {
      const changeMs = Math.min(lateMs, lateMsMax) - meanMs;
      const weight = 1 - Math.exp(-elapsedMs / (changeMs > 0 ? riseMs : fallMs));
      return meanMs + Math.min(weight, weightMax) * changeMs;
    };
    this.#presentLateMs = next(this.#presentLateMs, present);
    this.#lastingLateMs = next(this.#lastingLateMs, lasting);
  }
}

function factorOf(meanLateMs: number): number {
  return Math.max(1, Math.min(slowdownMax, meanLateMs / usualLateMs));
}
