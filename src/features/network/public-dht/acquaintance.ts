/** A member leaves notes only for the members that it knows, so one that has missed a join hides from the newcomer. */
import type { MemberView } from "../../../membership/members.ts";
import type { FeatureContext } from "../../framework/feature.ts";

/** True if this node and all others online were admitted after the member was last seen. */
export function mayKnowNobodyOnline(
  { admission, net }: Pick<FeatureContext, "admission" | "net">,
  member: MemberView,
  all: readonly MemberView[],
): boolean {
  if (net.hasMet(member.peer)) return false;
  const admittedAt = ({ peer }: MemberView): number => {
    const standing = admission.roster.standingOf(peer);
    return standing?.kind === "member" ? standing.grant.signedAtMs : 0;
  };
  const seenAt = Math.max(admittedAt(member), member.offlineSince ?? member.lastHeardAt ?? 0);
  const online = all.filter(({ self, status }) => self || status === "alive");
  return online.every((other) => admittedAt(other) > seenAt);
}
