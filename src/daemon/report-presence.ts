import type { PeerId } from "../core/ports.ts";
import type { RunningNet } from "../net/network.ts";
import type { MemberList } from "../membership/members.ts";
import type { Roster } from "../trust/roster.ts";

/** Tells the network which members it can choose its neighbours from and where they were last, now and after each change. */
export function reportPresence(
  members: MemberList,
  roster: Roster,
  net: Pick<RunningNet, "setPresence" | "setPublished">,
): void {
  const report = (peers: readonly PeerId[]): void => {
    for (const peer of peers) {
      const metadata = members.metadata(peer);
      const isListed = metadata !== undefined && roster.isMember(peer);
      const presence = members.isDown(peer) ? "absent" : "live";
      net.setPresence(peer, isListed ? presence : undefined);
      net.setPublished(peer, isListed ? (metadata.addresses ?? []) : []);
    }
  };
  report(members.all());
  members.onChange(report);
}
