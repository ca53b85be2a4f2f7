import { isSameText } from "../../../core/names.ts";
import { peerIdOf } from "../../../core/ids.ts";
import type { PeerId } from "../../../core/ports.ts";
import { formatTags } from "../../../core/tags.ts";
import { rankName, ranks } from "../../../trust/statement.ts";
import type { FeatureContext } from "../../framework/feature.ts";

/**
 * Logs each admission, removal, and change of rank or tags, whichever member has signed it, and each member that has this node's name.
 * Returns a function that stops it.
 */
export function logMembership({ admission, log, members, net }: FeatureContext): () => void {
  const { roster } = admission;
  const logStanding = (peer: PeerId): void => {
    const standing = roster.standingOf(peer);
    if (standing === undefined) return;
    const { issuer, issuerRank } = standing.kind === "removed" ? standing.removal : standing.grant;
    const by = issuerRank === ranks.root ? "the root key" : members.label(peerIdOf(issuer));
    const name = members.label(peer);
    if (standing.kind === "removed") log.info("member removed", { name, by, peer });
    else if (standing.kind === "waiting") log.info("member must be readmitted", { name, peer });
    else {
      const tags = formatTags(roster.tagsOf(peer)).join(" ");
      const rank = rankName(standing.rank);
      log.info("membership granted", { name, rank, ...(tags !== "" && { tags }), by, peer });
    }
  };
  const namesakes = new Set<PeerId>([net.self]);
  const logNamesake = (peer: PeerId): void => {
    const [name, own] = [members.name(peer), members.name(net.self)];
    if (namesakes.has(peer) || !name || !own || !isSameText(name, own) || !roster.isMember(peer))
      return;
    namesakes.add(peer);
    log.info("another member has this node's name", { name: members.label(peer), peer });
  };
  const stops = [
    roster.onChange((changed) => changed.forEach(logStanding)),
    members.onChange((changed) => changed.forEach(logNamesake)),
  ];
  return () => stops.forEach((stop) => stop());
}
