/**
 * Decides which providers a service's name leads to. Any member can expose any name, so sharing one does not make two programs one service.
 *
 * 1. A name leads to the providers that this node is bound to, and to those that say that they are in its pool.
 * 2. A node binds to a name only while its providers are one service: a single provider, or a pool with the providers that it joined.
 * 3. Providers count whether or not they are online, so that an absence never hands a name to another.
 */
import type { PeerId } from "../../../core/ports.ts";

/** A member's record for a name. */
export type Claim = {
  readonly peer: PeerId;
  /** Present if it is in the pool: the providers that had the name before it, and need not say so themselves. */
  readonly pool?: readonly PeerId[] | undefined;
};

/** The providers to bind to; undefined if the claims are those of several services. */
export function bindingFor(claims: readonly Claim[]): PeerId[] | undefined {
  if (claims.length === 1) return [claims[0]!.peer];
  const joined = new Set(claims.flatMap(({ pool = [] }) => pool));
  const others = outsidePool(claims);
  return others.every((peer) => joined.has(peer)) ? others : undefined;
}

export function outsidePool(claims: readonly Claim[]): PeerId[] {
  return claims.filter(({ pool }) => pool === undefined).map(({ peer }) => peer);
}

export function leadsTo(binding: readonly PeerId[], { peer, pool }: Claim): boolean {
  return pool !== undefined || binding.includes(peer);
}
