/** Finds what keeps the limits of untrusted members from being enforced, and the rules that those limits make void. */
import { existsSync } from "node:fs";
import { plural } from "../../../cli/format.ts";
import { quotePath } from "../../../core/errors.ts";
import { publicKeyOf } from "../../../core/ids.ts";
import type { PeerId } from "../../../core/ports.ts";
import { userValues } from "../../../durability/user-values.ts";
import { quote } from "../../../host/platform/shell.ts";
import { leftoversOf } from "../../../reconciliation/directory/leftovers.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { type Problem, published, warning } from "../../framework/problem.ts";
import { namesText } from "../../safety/sync/text.ts";
import type { Handovers } from "./handovers.ts";
import { type Remains, removalOf } from "./trusted-remains.ts";

export function untrustedProblems(context: FeatureContext, handovers: Handovers): Problem[] {
  const untrusted = context.admission.roster.untrustedMembers();
  if (untrusted.length === 0) return [];
  const ofMembers = context.state.isUntrusted
    ? ownLeftovers(context)
    : untrusted.flatMap((peer) => leftoversOn(context, peer, handovers));
  return [
    ...[...ofMembers, ...untrusted.flatMap((peer) => plainGrant(context, peer))].map(published),
    ...untrusted.flatMap((peer) => privateAccess(context, peer)),
  ];
}

/** A ticket of 0.9.0 has no mark, so nothing has refused it beside the remains. */
export function remainsProblems({ state }: FeatureContext, all: readonly Remains[]): Problem[] {
  const present = state.isUntrusted ? all.filter(({ directory }) => existsSync(directory)) : [];
  return present.map((remains) =>
    warning(
      "UNTRUSTED_HAS_DATA",
      `this node is untrusted, but ${quotePath(remains.directory)} has a trusted member's key or data`,
      `${removalOf(remains)}; then delete that directory`,
    ),
  );
}

const nameOf = ({ members }: FeatureContext, peer: PeerId): string => members.label(peer);
const entriesText = (entries: number): string => plural(entries, "entry", "entries");
const eraseFix = "erase them with: coterie network erase-leftovers";

function plainGrant(context: FeatureContext, peer: PeerId): Problem[] {
  if (!context.admission.roster.isTrustedAuthor(publicKeyOf(peer))) return [];
  const name = nameOf(context, peer);
  return [
    warning(
      "UNTRUSTED_CAN_WRITE",
      `${name} is untrusted, but also has a grant without that mark, so members accept its writes`,
      `run: coterie members remove ${quote(name)}; then let it join as a new member: coterie invite --untrusted`,
    ),
  ];
}

function ownLeftovers({ state, store }: FeatureContext): Problem[] {
  const { entries, stage } = leftoversOf(store);
  if (entries === 0) return [];
  const { examples = [] } = userValues(state);
  const where = examples.length === 0 ? "" : `, such as in namespace ${namesText(examples)}`;
  const message = `this node is untrusted, but still has ${entriesText(entries)} of user data from 0.8.0${where}`;
  const fix =
    stage === "released"
      ? "they are no longer needed here; erase them with: coterie restart"
      : `start a trusted member, which takes them; if none is left, let a new machine join with: coterie invite --recovery; or ${eraseFix}`;
  return [warning("UNTRUSTED_HAS_DATA", message, fix)];
}

function leftoversOn(context: FeatureContext, peer: PeerId, { untaken }: Handovers): Problem[] {
  const name = nameOf(context, peer);
  const { entries, reason } = untaken.get(peer) ?? {};
  if (entries === undefined) return [];
  const message = `${name} is untrusted, but still has ${entriesText(entries)} of user data from 0.8.0`;
  return [
    reason === undefined
      ? warning("UNTRUSTED_HAS_DATA", message, "keep this node running, since it is taking them")
      : warning(
          "UNTRUSTED_HAS_DATA",
          `${message}, which this node has not taken: ${reason}`,
          `this is retried, also by other members; or on ${name}, ${eraseFix}`,
        ),
  ];
}

function privateAccess(context: FeatureContext, peer: PeerId): Problem[] {
  const { policies, self } = context.node.scopes;
  const name = nameOf(context, peer);
  return policies.all().flatMap((policy) => {
    if (policy.removal !== undefined || !policy.isManager(self)) return [];
    const namespace = `@${policy.genesis.name}`;
    const problems: Problem[] = [];
    if (policy.ruledAccessOf(peer) !== "none") {
      const message = `a rule of ${namespace} names ${name}, which is untrusted, and so has no access`;
      const fix = `end the rule for it with: coterie namespace deny ${quote(namespace)} ${quote(name)}`;
      problems.push(warning("UNTRUSTED_RULE", message, fix));
    }
    if (policy.copies.has(peer)) {
      const message = `${name} is untrusted, but still has a readable copy of ${namespace}`;
      const fix = `on ${name}, see how to save and purge it with: coterie status`;
      problems.push(warning("UNTRUSTED_HAS_DATA", message, fix));
    }
    return problems;
  });
}
