/** Which actions the daemon would accept from this node, so that the page offers no others. See `requireIssuer` for the rule. */
import type { MemberView } from "../messages.ts";

type Rank = MemberView["rank"];

/** A machine that is not admitted counts as a plain member. */
const levelOf = (rank: Rank): number => (rank === "owner" ? 2 : rank === "admin" ? 1 : 0);

/** A node can invite, tag and remove only ranks below its own, so it cannot tag itself. */
export function outranks(own: Rank, other: Rank): boolean {
  return levelOf(own) > levelOf(other);
}

/** An admin can revoke another admin's invitation, but not an owner's. */
export function mayRevoke(own: Rank, inviter: Rank): boolean {
  return outranks(own, "member") && !outranks(inviter, own);
}
