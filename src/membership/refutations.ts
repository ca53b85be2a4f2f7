/**
 * Neighbours that have refuted a suspicion lately. The next suspicion of them is not believed but checked by a probe. Otherwise a
 * hostile member could keep others suspected. It is relayed all the same, so that the neighbour can refute it.
 */
import QuickLRU from "quick-lru";
import { limits } from "../core/limits.ts";
import type { PeerId } from "../core/ports.ts";
import { membershipLimits } from "./limits.ts";
import type { MemberRecord } from "./messages.ts";
import type { Prober } from "./probe.ts";
import type { PushPull } from "./push-pull.ts";

type Refutation = { readonly atMs: number; probedMs: number };

export class Refutations {
  readonly #pushPull: PushPull;
  readonly #prober: Prober;
  readonly #latest = new QuickLRU<PeerId, Refutation>({
    maxSize: membershipLimits.unlistedMembersMax,
  });

  constructor(pushPull: PushPull, prober: Prober) {
    this.#pushPull = pushPull;
    this.#prober = prober;
  }

  add(peer: PeerId, nowMs: number): void {
    this.#latest.set(peer, { atMs: nowMs, probedMs: Number.NEGATIVE_INFINITY });
  }

  /** Returns true if a new suspicion of the member is not to be believed. Then the member is probed, and told, since others may believe it. */
  checks(record: MemberRecord, nowMs: number): boolean {
    const { peer } = record;
    const refutation = this.#latest.get(peer);
    if (refutation === undefined || nowMs - refutation.atMs > membershipLimits.refutedMs)
      return false;
    if (!this.#pushPull.isConnected(peer)) return false;
    if (nowMs - refutation.probedMs > limits.probeIntervalMs) {
      refutation.probedMs = nowMs;
      this.#prober.probeSoon(peer, nowMs);
      this.#pushPull.sendUpdates(peer, [{ record, suspected: true }]);
    }
    return true;
  }
}
