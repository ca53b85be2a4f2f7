/** Finds what keeps the limits of untrusted members from being enforced. */
import { peerIdOf, publicKeyOf } from "../../core/ids.ts";
import type { PeerId } from "../../core/ports.ts";
import { quote } from "../../host/platform/shell.ts";
import type { FeatureContext } from "../feature.ts";
import { type Problem, published, warning } from "../problem.ts";

type Context = Pick<FeatureContext, "admission" | "members">;

function currentMembers({ admission }: Context): PeerId[] {
  return [...admission.roster.standings.byKey.values()].flatMap((standing) =>
    standing.kind === "member" ? peerIdOf(standing.grant.subject) : [],
  );
}

export function untrustedProblems(context: Context): Problem[] {
  const { roster } = context.admission;
  if (!roster.knowsUntrusted) return [];
  const untrusted = currentMembers(context).filter((peer) => roster.isUntrusted(peer));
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
  return problems.map(published);
}
