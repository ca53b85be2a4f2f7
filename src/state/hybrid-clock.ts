/**
 * Hybrid logical clock (Kulkarni et al., "Logical Physical Clocks", 2014). Timestamps have 64 bits: 48 for Unix
 * milliseconds and 16 for a counter. A new timestamp is larger than all that this node has created or received.
 */
import { limits } from "../core/limits.ts";

export const timestampMax = 2n ** 64n - 1n;
const counterBits = 16n;

/** Returns the first timestamp of a millisecond. */
export function timestampAt(wallMs: number): bigint {
  return BigInt(Math.max(0, Math.floor(wallMs))) << counterBits;
}

/** Returns the largest timestamp that is not in the future at `wallMs`, within the tolerance. */
export function timestampLimit(wallMs: number): bigint {
  return timestampAt(wallMs + limits.futureToleranceMs + 1) - 1n;
}

/** Returns the Unix milliseconds of a timestamp. */
export function timestampMs(stamp: bigint): number {
  return Number(stamp >> counterBits);
}

/** @internal The ticks in half a millisecond. */
export const halfMs = 1n << (counterBits - 1n);

/** @internal Returns the first millisecond whose second half follows a timestamp. See author/redactions.ts. */
export function redactionMs(stamp: bigint): number {
  return timestampMs(stamp + halfMs);
}

/** Returns 16 hexadecimal digits. */
export function timestampText(stamp: bigint): string {
  return stamp.toString(16).padStart(16, "0");
}

/** Returns the timestamp after `last`. If the wall clock was set back, that is `last` plus 1. */
export function nextTimestamp(last: bigint, wallMs: number): bigint {
  const now = timestampAt(wallMs);
  return now > last ? now : last + 1n;
}

/** The largest timestamp that this node has written or received. */
export class HybridClock {
  #last: bigint;
  /** The wall clock at the last call of `timeMs`; at the first call, it may have been set back since the last run. */
  #wallMs = Number.POSITIVE_INFINITY;
  #resumeMs = 0;

  /** `last` is the largest known timestamp, from the store. */
  constructor(last: bigint) {
    this.#last = last;
  }

  get last(): bigint {
    return this.#last;
  }

  /** Returns by how many milliseconds the next timestamp would be ahead of the wall clock, or 0. */
  leadMs(wallMs: number): number {
    return Math.max(0, timestampMs(this.#last) - wallMs);
  }

  /** Call this after the newest timestamps were moved back. */
  moveBack(by: bigint): void {
    this.#last -= by;
    this.#resumeMs = Math.min(this.#resumeMs, timestampMs(this.#last));
  }

  /**
   * Returns the time by which received timestamps are judged: the wall clock, but after that was set back, at least the newest
   * timestamp of that moment. So nodes whose clocks were wrong together still accept each other's writes.
   */
  timeMs(wallMs: number): number {
    const wasSetBack = wallMs < this.#wallMs - limits.futureToleranceMs;
    const lastMs = timestampMs(this.#last);
    if (wasSetBack && lastMs > wallMs + limits.futureToleranceMs) this.#resumeMs = lastMs;
    this.#wallMs = wallMs;
    return Math.max(wallMs, this.#resumeMs);
  }

  /** Call this with timestamps that were written, or received and within the tolerance. */
  observe(stamp: bigint): void {
    if (stamp > this.#last) this.#last = stamp;
  }
}
