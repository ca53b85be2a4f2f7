/** Who synchronizes a folder. Its policy is public, so this is also known of members that are offline. */
import type { PeerId } from "../../../core/ports.ts";
import type { Policy } from "../../../private-namespaces/policy.ts";
import type { OtherMembers } from "./schema.ts";

/** A release before 0.7.0 does not announce that it has left, if it keeps the list of files. */
export function otherParticipants(policy: Policy, self: PeerId): PeerId[] {
  return policy.holders().filter((peer) => peer !== self && !policy.listOnly.has(peer));
}

/** The other members that may have any of the folder's files, including those that have left it. */
export function possibleHolders(policy: Policy, self: PeerId): PeerId[] {
  const all = new Set([...policy.everHolders, ...policy.keepers()]);
  return [...all].filter((peer) => peer !== self).toSorted();
}

export function otherMembersOf(policy: Policy, self: PeerId): OtherMembers {
  if (otherParticipants(policy, self).length > 0) return "joined";
  const others = policy
    .members()
    .filter((peer) => peer !== self && !policy.keepers().includes(peer));
  if (others.length === 0) return "none";
  if (others.every((peer) => policy.accessOf(peer) === "none")) return "noAccess";
  return policy.everHolders.values().some((peer) => peer !== self) ? "left" : "notYet";
}

/** True if others synchronize or keep the folder, and this node may join it but never has. */
export function isJoinable(policy: Policy, self: PeerId): boolean {
  if (policy.everHolders.has(self) || policy.accessOf(self) === "none") return false;
  return otherParticipants(policy, self).length > 0 || policy.keepers().length > 0;
}
