import type { PeerId } from "../core/ports.ts";
import { scopeLimits } from "./limits.ts";
import type { Policy } from "./policy.ts";

/**
 * The peers that a holder stays connected to: the next live writers in the order of their ids, which connects all writers and gives
 * each reader some, and the next ready one, from which it can fill.
 */
export function ringPeers(
  policy: Policy,
  self: PeerId,
  isAlive: (peer: PeerId) => boolean,
): PeerId[] {
  if (policy.accessOf(self) === "none") return [];
  const writers = policy
    .holders()
    .filter((peer) => policy.accessOf(peer) === "write" && isAlive(peer));
  const ring = [...writers.filter((peer) => peer > self), ...writers.filter((peer) => peer < self)];
  const ready = ring.filter((peer) => policy.isReadyWriter(peer));
  return [...ring.slice(0, scopeLimits.ringWriters), ...ready.slice(0, 1)];
}
