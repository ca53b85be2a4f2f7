import type { PeerId } from "../core/ports.ts";
import { oldestRelease } from "../core/versions.ts";
import type { RunningNet } from "../net/network.ts";
import type { MemberList } from "../membership/members.ts";
import { runsVersionBefore } from "../membership/versions.ts";
import type { Roster } from "../trust/roster.ts";

/** Tells the network which members it can choose its neighbours from, where they were last, and which are too old, now and after each change. */
export function reportPresence(
  members: MemberList,
  roster: Roster,
  net: Pick<RunningNet, "setPresence" | "setPublished" | "setTooOld">,
): void {
  const report = (peers: readonly PeerId[]): void => {
    for (const peer of peers) {
      const metadata = members.metadata(peer);
      const isListed = metadata !== undefined && roster.isMember(peer);
      const presence = members.isDown(peer) ? "absent" : "live";
      net.setTooOld(peer, runsVersionBefore(members, peer, oldestRelease));
      net.setPresence(peer, isListed ? presence : undefined);
      net.setPublished(peer, isListed ? (metadata.addresses ?? []) : []);
    }
  };
  report(members.all());
  members.onChange(report);
}
