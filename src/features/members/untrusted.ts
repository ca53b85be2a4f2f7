/** Finds what keeps the limits of untrusted members from being enforced. */
import { CoterieError } from "../../core/errors.ts";
import { peerIdOf, publicKeyOf } from "../../core/ids.ts";
import type { PeerId } from "../../core/ports.ts";
import { quote } from "../../host/platform/shell.ts";
import { runsVersionBefore } from "../../membership/versions.ts";
import type { FeatureContext } from "../feature.ts";
import { type Problem, published, warning } from "../problem.ts";

type Context = Pick<FeatureContext, "admission" | "identity" | "members">;

const enforcedSince = "0.8.0";
const namedMax = 10;

function currentMembers({ admission }: Context): PeerId[] {
  return [...admission.roster.standings.byKey.values()].flatMap((standing) =>
    standing.kind === "member" ? peerIdOf(standing.grant.subject) : [],
  );
}

/** Names the members that ignore the tag, if there are any. */
function olderMembersText(context: Context): string | undefined {
  const { identity, members } = context;
  const names = currentMembers(context)
    .filter((peer) => peer !== identity.peer && runsVersionBefore(members, peer, enforcedSince))
    .map((peer) => members.name(peer) ?? peer)
    .toSorted();
  if (names.length === 0) return undefined;
  const more = names.length > namedMax ? ` and ${names.length - namedMax} more` : "";
  return `members on a release before ${enforcedSince} treat an untrusted member like any other, so they accept its writes and give it whatever is open to all: ${names.slice(0, namedMax).join(", ")}${more}`;
}

/** Throws `CONFLICT` if a member would ignore the tag. */
export function checkEnforced(context: Context): void {
  const text = olderMembersText(context);
  if (text === undefined) return;
  throw new CoterieError("CONFLICT", text, {
    hint: "upgrade them first, or accept that with --yes (in the API, allowOlder)",
  });
}

export function untrustedProblems(context: Context): Problem[] {
  const { roster } = context.admission;
  if (!roster.knowsUntrusted) return [];
  const untrusted = currentMembers(context).filter((peer) => roster.isUntrusted(peer));
  const older = untrusted.length === 0 ? undefined : olderMembersText(context);
  const problems = untrusted
    .filter((peer) => roster.isTrustedAuthor(publicKeyOf(peer)))
    .map((peer) => {
      const name = context.members.name(peer) ?? peer;
      return warning(
        "UNTRUSTED_CAN_WRITE",
        `${name} is untrusted, but also has a grant without that mark, so members accept its writes`,
        `run: coterie members remove ${quote(name)}; then let it join as a new member: coterie invite --untrusted`,
      );
    });
  if (older !== undefined)
    problems.push(warning("UNTRUSTED_NOT_ENFORCED", older, "upgrade Coterie on those members"));
  return problems.map(published);
}
