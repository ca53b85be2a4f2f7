/** When one member has refuted suspicions, and what follows from that for the next one. */
import { limits } from "../core/limits.ts";
import { membershipLimits } from "./limits.ts";

export class Refutations {
  /** No suspicion of the member ends before this time. */
  busyUntilMs = 0;
  /** When it last refuted anybody's suspicion, or returned from a crash. */
  #renewedMs = Number.NEGATIVE_INFINITY;
  /** When it last refuted a suspicion that this node believed. */
  #clearedMs = Number.NEGATIVE_INFINITY;
  #probedMs = Number.NEGATIVE_INFINITY;

  /**
   * A slow member that has moved works off its handshakes for a while, and would be listed as failed again and again. It says so by the
   * `step` of its incarnation, since its silence looks like a crash. Other slow members show only by refuting often.
   */
  onRenewed(nowMs: number, step: number): void {
    const { busyMemberMs, suspicionMs, swampedIncarnationStep, swampedMemberMs } = membershipLimits;
    const gapMs = nowMs - this.#renewedMs;
    // One that keeps up with a stream of accusations is not slow.
    if (gapMs >= suspicionMs && gapMs < busyMemberMs)
      this.busyUntilMs = Math.max(this.busyUntilMs, nowMs + busyMemberMs);
    if (step >= swampedIncarnationStep) this.busyUntilMs = nowMs + swampedMemberMs;
    this.#renewedMs = nowMs;
  }

  onCleared(nowMs: number): void {
    this.#clearedMs = nowMs;
    this.#probedMs = Number.NEGATIVE_INFINITY;
  }

  wasClearedLately(nowMs: number): boolean {
    return nowMs - this.#clearedMs <= membershipLimits.refutedMs;
  }

  /** Returns true if a new suspicion may cause a probe, which it may once per probe interval. */
  takeProbe(nowMs: number): boolean {
    if (nowMs - this.#probedMs <= limits.probeIntervalMs) return false;
    this.#probedMs = nowMs;
    return true;
  }
}
