/** Errors and hints about private namespaces. They name the members who can help. */
import { memberArgument } from "../../cli/member-argument.ts";
import { memberNames } from "../../cli/member-names.ts";
import { CoterieError, type ErrorCode } from "../../core/errors.ts";
import type { PrivateName } from "../../core/ids.ts";
import type { PeerId } from "../../core/ports.ts";
import { quote } from "../../host/platform/shell.ts";
import { nameWithId } from "../../private-namespaces/genesis.ts";
import type { HeldScope } from "../../private-namespaces/held-scope.ts";
import type { Policy } from "../../private-namespaces/policy.ts";
import type { FeatureContext } from "./feature.ts";
import { isCrowdedByDeletions } from "../../state/quota.ts";
import type { State } from "../../state/state.ts";
import { untrustedError } from "../../trust/untrusted.ts";

type NodeContext = Pick<FeatureContext, "node">;

export function noSuchNamespace(
  context: NodeContext,
  { name, idStart = "" }: PrivateName,
  code: ErrorCode,
): CoterieError {
  const [latest] = context.node.scopes.policies
    .removed()
    .filter(({ id, genesis }) => genesis.name === name && id.startsWith(idStart))
    .toSorted((a, b) => Number(b.removal!.position - a.removal!.position));
  const message = latest ? removedText(context, latest) : `there is no private namespace @${name}`;
  const hint =
    latest && (latest.retainedSeals().length > 0 || context.node.scopes.hasCopy(latest.id))
      ? `bring it back with: coterie namespace undo ${quote(nameWithId(name, latest.id))}; list the copies that are left with: coterie namespace ls --removed`
      : "list the namespaces with: coterie namespace ls";
  return new CoterieError(code, message, { hint });
}

export const removedText = (context: NodeContext, { genesis, removal }: Policy): string =>
  `@${genesis.name} was removed by ${memberName(context, removal!.author)}`;

/** Says who has reduced this node's access, as far as the policy shows it. */
export function accessCause(context: NodeContext, policy: Policy): string {
  const { self } = context.node.scopes;
  if (!policy.members().includes(self)) return "it is not a member of the network";
  const author = policy.ruleAuthorOf(self);
  if (author === undefined) return "its tags have changed, or the manager who allowed it is gone";
  const act = policy.accessOf(self) === "read" ? "allowed it only to read" : "denied it";
  return `${memberName(context, author)} ${act}`;
}

/** The id keeps advice that is followed late away from a successor. */
export function removalHint(context: NodeContext, policy: Policy): string {
  const isManager = policy.isManager(context.node.scopes.self);
  const ask = isManager ? "" : `ask ${managersText(context, policy)} to `;
  return `${ask}run: coterie namespace rm ${quote(nameWithId(policy.genesis.name, policy.id))}`;
}

/** The name that the `keeper` commands take. */
export const keptName = ({ genesis, inForce }: Policy): string =>
  `${inForce.has("folder") ? "" : "@"}${genesis.name}`;

const listOf = (context: NodeContext, peers: readonly PeerId[]): string =>
  peers.map((peer) => memberName(context, peer)).join(", ");

/** Says how to get the data back when no writer is left. Undefined unless a member has a sealed copy. */
export function sealedCure(context: NodeContext, policy: Policy): string | undefined {
  const [keepers, [lapsed], name] = [
    policy.keepers(),
    policy.lapsedKeepers(),
    quote(keptName(policy)),
  ];
  const recover = `coterie keeper recover ${name}`;
  if (keepers.length > 0)
    return `take over the sealed copy on ${listOf(context, keepers)} with: ${recover}`;
  if (lapsed === undefined) return undefined;
  const keeper = memberName(context, lapsed);
  return `${keeper} may still have a sealed copy; resume it with: coterie keeper add ${name} ${memberWord(context, lapsed)}; then run: ${recover}`;
}

/** Undefined unless this node is a keeper of the namespace. */
export function onlySealedHere(
  context: NodeContext,
  policy: Policy,
): { message: string; hint: string } | undefined {
  if (!policy.keepers().includes(context.node.scopes.self)) return undefined;
  return {
    message: `this node is a keeper of ${keptName(policy)}, and cannot read its sealed copy`,
    hint: "run this on a member that has access; if none is left, get a ticket for a new machine with: coterie invite --recovery",
  };
}

/** For a change that would let a keeper read what it keeps. */
export function keeperAccessRefusal(
  context: NodeContext,
  policy: Policy,
  keeper: PeerId,
): CoterieError {
  const [name, member] = [keptName(policy), memberName(context, keeper)];
  return new CoterieError(
    "CONFLICT",
    `${member} is a keeper of ${name}, and must not be able to read it`,
    {
      hint: `if you trust it with the data, first run: coterie keeper rm ${quote(name)} ${memberWord(context, keeper)}`,
    },
  );
}

/** Undefined unless no member has a readable copy. */
export function lost(
  context: NodeContext,
  policy: Policy,
): { message: string; hint: string } | undefined {
  if (policy.memberCopies().length > 0 || context.node.scopes.get(policy.id)) return undefined;
  const cure = sealedCure(context, policy);
  if (cure)
    return { message: `no member has a readable copy of @${policy.genesis.name}`, hint: cure };
  return {
    message: `no member has a copy of @${policy.genesis.name}`,
    hint: `restore a holder from a backup; or, to give up its data and free the name, ${removalHint(context, policy)}`,
  };
}

export function ambiguousName(context: NodeContext, named: readonly Policy[]): CoterieError {
  const { name } = named[0]!.genesis;
  const choices = named
    .slice(0, 4)
    .map(
      ({ id, genesis }) =>
        `${quote(nameWithId(name, id))} of ${memberName(context, genesis.creator)}`,
    );
  return new CoterieError("CONFLICT", `${named.length} private namespaces are named @${name}`, {
    hint: `add the start of the id: ${choices.join(", or ")}`,
  });
}

export function noSuchCopy(name: string): CoterieError {
  return new CoterieError("BAD_NAMESPACE", `no such copy of @${name} was set aside`, {
    hint: `list them with: coterie namespace show ${quote(`@${name}`)}`,
  });
}

export const memberName = ({ node }: NodeContext, peer: PeerId): string =>
  node.members.name(peer) ?? peer;

/** Names a member in a printed command. */
export const memberWord = ({ node }: NodeContext, peer: PeerId): string =>
  memberArgument(node.members.label(peer), peer);

/** Names a member in a sentence, with the end of its peer id if another has had that name. */
export function distinctName(context: NodeContext, peer: PeerId): string {
  const peers = context.node.members.all();
  const members = peers.map((peerId) => ({ peerId, name: memberName(context, peerId) }));
  return memberNames(members, Infinity)(peer, peer);
}

const managersNamedMax = 3;

/** The creator first. */
export function managersText(context: NodeContext, policy: Policy): string {
  const { creator } = policy.genesis;
  const managers = [...new Set([creator, ...policy.members()])].filter((peer) =>
    policy.isManager(peer),
  );
  const names = managers.slice(0, managersNamedMax).map((peer) => memberName(context, peer));
  if (managers.length > managersNamedMax) names.push("another admin");
  return new Intl.ListFormat("en", { type: "disjunction" }).format(names) || "an admin";
}

function quotaHint(context: NodeContext, policy: Policy): string {
  const name = quote(`@${policy.genesis.name}`);
  return `ask ${managersText(context, policy)} to run: coterie namespace quota ${name} SIZE`;
}

export function checkManager(context: NodeContext, policy: Policy): void {
  if (policy.isManager(context.node.scopes.self)) return;
  throw new CoterieError(
    "REFUSED",
    `only its creator and the admins can manage @${policy.genesis.name}`,
    {
      hint: `ask ${managersText(context, policy)}`,
    },
  );
}

/** Names the holders that keep deletions from being collected, if there are any. */
export function legacyHoldersText(
  context: NodeContext,
  policy: Policy,
): { readonly message: string; readonly hint: string } | undefined {
  const others = policy.legacyHolders().filter((peer) => peer !== context.node.scopes.self);
  if (others.length === 0) return undefined;
  const names = new Intl.ListFormat("en").format(others.map((peer) => memberName(context, peer)));
  const deny = `coterie namespace deny ${quote(`@${policy.genesis.name}`)} MEMBER`;
  return {
    message: `a version before 0.5.0, which never collects deletions, runs on ${names}`,
    hint: `upgrade Coterie there and start it; if a member is gone for good, run: ${deny}`,
  };
}

/** Says what makes room in a namespace that is full, or nearly so. */
export function roomHint(context: NodeContext, policy: Policy, { quota }: State): string {
  const raise = quotaHint(context, policy);
  const legacy = legacyHoldersText(context, policy);
  if (!isCrowdedByDeletions(quota.usage(), quota.footprintBytes.state)) {
    if (!policy.inForce.has("folder")) return `delete something, or ${raise}`;
    const compact = `coterie folder compact ${quote(policy.genesis.name)}`;
    return `deleted paths count too, until a manager runs: ${compact}; or ${raise}`;
  }
  if (legacy !== undefined) return `${legacy.message}; upgrade it, or ${raise}`;
  return `deletions of keys and paths are collected after state.gracePeriodDays; to make room now, ${raise}`;
}

/** Says who can grant the access. */
export function refusal(
  context: NodeContext,
  policy: Policy,
  needed: "read" | "write",
): CoterieError {
  const name = `@${policy.genesis.name}`;
  if (policy.removal !== undefined) {
    const hint = "see what is left of it with: coterie namespace ls --removed";
    return new CoterieError("REFUSED", removedText(context, policy), { hint });
  }
  if (!policy.members().includes(context.node.scopes.self)) {
    const hint = "an admin can admit it; see why with: coterie status";
    return new CoterieError("REFUSED", `only members of the network may ${needed} ${name}`, {
      hint,
    });
  }
  const sealed = onlySealedHere(context, policy);
  if (sealed) return new CoterieError("REFUSED", sealed.message, { hint: sealed.hint });
  if (context.node.members.isUntrusted(context.node.scopes.self))
    return untrustedError(`${needed} ${name}`);
  const self = memberWord(context, context.node.scopes.self);
  return new CoterieError("REFUSED", `this node may not ${needed} ${name}`, {
    hint: `ask ${managersText(context, policy)} to run: coterie namespace allow ${quote(name)} ${self} --${needed}`,
  });
}

export function notReady(
  context: NodeContext,
  { current }: HeldScope,
  policy: Policy,
): CoterieError {
  const { self } = context.node.scopes;
  const name = `@${policy.genesis.name}`;
  const sources = policy.holders().filter((peer) => peer !== self && policy.isReadyWriter(peer));
  const keepers = listOf(context, policy.keepers());
  const names = listOf(context, sources) + (keepers && `, or from their sealed copy on ${keepers}`);
  const cure = sealedCure(context, policy);
  const recover = `${managersText(context, policy)} can declare it complete: coterie namespace recover ${quote(name)} ${memberWord(context, self)}`;
  const waiting =
    sources.length > 0
      ? `it syncs from a writer with a complete copy: ${names}; if those are gone for good, ${cure ?? recover}`
      : `no writer has a complete copy; ${cure ?? `to give up its data, ${removalHint(context, policy)}; or ${recover}`}`;
  const overQuota = `it is far over its quota; ${quotaHint(context, policy)}`;
  const next = current.state.quota.refusals().length > 0 ? overQuota : waiting;
  return new CoterieError("UNREACHABLE", `this node's copy of ${name} is not complete yet`, {
    hint: `read what it has with -n ${quote(`${name}.old-${current.generation}`)}; ${next}`,
  });
}

/** Undefined unless all complete copies are on members that may not write. */
export function stranded(
  context: NodeContext,
  policy: Policy,
): { message: string; hint: string } | undefined {
  const isDown = (peer: PeerId): number => Number(context.node.members.isDown(peer));
  const holders = policy.strandedHolders().toSorted((a, b) => isDown(a) - isDown(b));
  if (holders.length === 0) return undefined;
  const names = holders.map((peer) => memberName(context, peer));
  const { name } = policy.genesis;
  return {
    message: `no writer has a complete copy of @${name}; it is kept by ${names.join(", ")}`,
    hint: `to make a holder a writer again, ask ${managersText(context, policy)} to run: coterie namespace recover ${quote(nameWithId(name, policy.id))} ${quote(names[0]!)}`,
  };
}

/** `failures` say why each holder that was asked did not answer. */
export function noHolder(
  context: NodeContext,
  policy: Policy,
  failures: readonly string[],
): CoterieError {
  const name = `@${policy.genesis.name}`;
  if (policy.removal !== undefined) return refusal(context, policy, "read");
  const holders = policy.holders().filter((peer) => policy.isReadyWriter(peer));
  const why = failures.length === 0 ? "" : ` (${failures.join("; ")})`;
  const cause = stranded(context, policy) ?? lost(context, policy);
  if (cause) return new CoterieError("UNREACHABLE", cause.message + why, { hint: cause.hint });
  const names = holders.map((peer) => memberName(context, peer)).join(", ");
  return new CoterieError(
    "UNREACHABLE",
    `no member with a complete copy of ${name} is reachable${why}`,
    {
      hint:
        holders.length > 0
          ? `start or reconnect one of these: ${names}`
          : `see what is left with: coterie namespace show ${quote(name)}; to give up its data, ${removalHint(context, policy)}`,
    },
  );
}
