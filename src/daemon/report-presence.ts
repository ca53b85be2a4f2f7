import type { PeerId } from "../core/ports.ts";
import type { RunningNet } from "../host/net/network.ts";
import type { MemberList } from "../membership/members.ts";
import type { Roster } from "../trust/roster.ts";

/** Tells the network which members it can choose its neighbours from, now and after each change. */
export function reportPresence(members: MemberList, roster: Roster, net: RunningNet): void {
  const report = (peers: readonly PeerId[]): void => {
    for (const peer of peers) {
      const isListed = members.metadata(peer) !== undefined && roster.isMember(peer);
      const presence = members.isDown(peer) ? "absent" : "live";
      net.setPresence(peer, isListed ? presence : undefined);
    }
  };
  report(members.all());
  members.onChange(report);
}
