/** In a larger group most members are not connected, so deadlines must leave time to find and dial them. */
import type { PeerId } from "../core/ports.ts";
import type { MemberList } from "./members.ts";

type Members = Pick<MemberList, "isConnected" | "status">;

/** A lookup and a handshake at a round-trip time of one second. Further dials overlap. */
export const dialTimes = { firstMs: 6_000, furtherMs: 100, allMsMax: 15_000 } as const;

export function needsDial(members: Members, peer: PeerId): boolean {
  return !members.isConnected(peer) && members.status(peer) === "alive";
}

/** What to add to the deadline of a request to these other members. */
export function dialTimeMs(members: Members, peers: readonly PeerId[]): number {
  const { length } = peers.filter((peer) => needsDial(members, peer));
  const { firstMs, furtherMs, allMsMax } = dialTimes;
  return length === 0 ? 0 : Math.min(allMsMax, firstMs + (length - 1) * furtherMs);
}
