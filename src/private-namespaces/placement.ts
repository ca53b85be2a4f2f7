/**
 * Which members keep a sharded scope: the best ones by rendezvous hashing (Thaler and Ravishankar, 1998), so that a member that comes or
 * goes moves only its own share of the copies. There are no weights, since a change of free space would then move data.
 */
import { concatBytes, encodeUtf8 } from "../core/codec.ts";
import { fromHex } from "../core/hex.ts";
import { domainTag, sha256 } from "../core/identity.ts";
import type { PeerId } from "../core/ports.ts";
import type { ScopeId } from "./genesis.ts";
import type { Policy } from "./policy.ts";

/** The registers of a member's offer are filed under this id, which no scope has. */
export const offerScope: ScopeId = "0".repeat(64);

/** What a member says about keeping copies. Versions without placement say nothing. */
export type Offer = { readonly hasRoom: boolean; readonly isDraining: boolean };

export type PlacementFacts = {
  offerOf(peer: PeerId): Offer | undefined;
  isDown(peer: PeerId): boolean;
  /** For how long it has been failed or offline; 0 if it is not. */
  downForMs(peer: PeerId): number;
};

/** The best first. */
export function byRendezvous(scope: ScopeId, peers: readonly PeerId[]): PeerId[] {
  const prefix = concatBytes(domainTag("coterie/placement"), fromHex(scope));
  return peers
    .map((peer) => ({ peer, score: sha256(concatBytes(prefix, encodeUtf8(peer))).toHex() }))
    .toSorted((a, b) => (a.score < b.score ? 1 : -1))
    .map(({ peer }) => peer);
}

/** Fewer than the scope asks for if there are too few candidates. */
export function chosenHolders(
  policy: Policy,
  { offerOf, isDown, downForMs }: PlacementFacts,
): PeerId[] {
  const { sharding } = policy;
  if (sharding === undefined) return [];
  const isCandidate = (peer: PeerId): boolean => {
    const offer = offerOf(peer);
    if (offer === undefined || offer.isDraining) return false;
    // a member that runs out of room keeps what it has
    const hasRoom = offer.hasRoom || policy.copies.has(peer);
    return hasRoom && downForMs(peer) < sharding.replaceAfterMs;
  };
  // only a complete copy is worth waiting for, unless nobody else can take one
  const isAbsent = (peer: PeerId): boolean => isDown(peer) && !policy.isReadyWriter(peer);
  const best = (count: number, isWanted: (peer: PeerId) => boolean): PeerId[] =>
    policy.rankedWriters.values().filter(isWanted).filter(isCandidate).take(count).toArray();
  const chosen = best(sharding.copies, (peer) => !isAbsent(peer));
  return [...chosen, ...best(sharding.copies - chosen.length, isAbsent)];
}
