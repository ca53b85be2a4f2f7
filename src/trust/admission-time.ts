/** Tells since when a peer has been a member, so that it is shown nothing that was erased before. */
import type { PeerId } from "../core/ports.ts";
import type { Roster } from "./roster.ts";
import { type Grant, ranks } from "./statement.ts";

/**
 * Returns the time of the member's first grant after its last removal, in Unix ms by the clock of the admin. With `counts`, only such
 * grants are considered. It is 0 for an owner, who has had the root key, and for a peer that is no member.
 */
export function admittedAtMs(
  roster: Roster,
  peer: PeerId,
  counts: (grant: Grant) => boolean = () => true,
): number {
  const standing = roster.standingOf(peer);
  if (standing?.kind !== "member" || standing.rank === ranks.owner) return 0;
  const statements = roster.about(standing.grant.subject);
  const ended = statements.filter(
    (each) => each.kind === "removal" || (each.kind === "grant" && !counts(each)),
  );
  const endedMs = Math.max(0, ...ended.map(({ signedAtMs }) => signedAtMs));
  const since = statements.filter(
    ({ kind, signedAtMs }) => kind === "grant" && signedAtMs > endedMs,
  );
  if (since.length === 0) return standing.grant.signedAtMs;
  return Math.min(...since.map(({ signedAtMs }) => signedAtMs));
}
