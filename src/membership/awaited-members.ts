import type { PeerId } from "../core/ports.ts";
import type { MemberView } from "./members.ts";

/** Up to this size, all members that are online are neighbours. */
const smallGroupMax = 11;

/**
 * Returns the members that must confirm a deletion before it is collected. Only neighbours can confirm, so in a larger group, a member
 * that is alive is taken to get its deletions through others.
 */
export function awaitedMembers(members: readonly MemberView[]): PeerId[] {
  const isSmall = members.length <= smallGroupMax;
  return members
    .filter(({ self, status, connected }) => !self && (isSmall || connected || status !== "alive"))
    .map(({ peer }) => peer);
}
