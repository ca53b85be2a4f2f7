/**
 * When a split heals, nearly all nodes get other partners. The handshakes would take most of a starved node's time, while its present links
 * already carry what it has missed. It therefore keeps those for a while.
 */
import type { Clock, PeerId } from "../../core/ports.ts";
import { deferredMsMax, isStarved, slowdownOf } from "../../core/slowdown.ts";
import { netLimits } from "../limits.ts";

/** While members keep returning within this time, the other absent ones are probably about to. */
const returningMs = 10_000;
/** Deferrals are this far apart, so that a member that comes and goes cannot prolong one. */
const pauseMs = 20_000;

export class Deferral {
  readonly #clock: Clock;
  readonly #workingLinks: () => number;
  readonly #returned = new Set<PeerId>();
  #lastReturnMs = -Infinity;
  #endMs = -Infinity;

  constructor(clock: Clock, workingLinks: () => number) {
    this.#clock = clock;
    this.#workingLinks = workingLinks;
  }

  onReturned(peer: PeerId): void {
    this.#lastReturnMs = this.#clock.monotonicMs();
    if (this.#lastReturnMs >= this.#endMs + pauseMs) {
      this.#endMs = this.#lastReturnMs + deferredMsMax;
      this.#returned.clear();
    }
    this.#returned.add(peer);
  }

  get isActive(): boolean {
    return (
      this.#clock.monotonicMs() < this.#endMs &&
      isStarved(slowdownOf(this.#clock)) &&
      this.#workingLinks() >= netLimits.firstPeersWanted
    );
  }

  covers(peer: PeerId, isAbsent: boolean): boolean {
    if (!this.isActive) return false;
    return isAbsent
      ? this.#clock.monotonicMs() < this.#lastReturnMs + returningMs
      : this.#returned.has(peer);
  }
}
