/** Where the copies of a sharded namespace are and should be, and what is amiss with them. */
import { humanDuration, plural } from "../../../cli/format.ts";
import type { PeerId } from "../../../core/ports.ts";
import { quote } from "../../../host/platform/shell.ts";
import type { Policy } from "../../../private-namespaces/policy.ts";
import { lost, memberName, removalHint, stranded } from "../../framework/namespace-errors.ts";
import { isBound, type ResolverContext } from "../../framework/namespace-resolver.ts";
import type { Draining, Placement } from "./schema.ts";

/** Just after a start, a member that nobody has heard from is only suspected, but there is no reason to call it online. */
function seemsDown({ clock, node: { members } }: ResolverContext, peer: PeerId): boolean {
  if (members.status(peer) !== "suspect") return members.isDown(peer);
  return members.get(peer, clock.wallMs())?.lastHeardAt === undefined;
}

export function placementOf(
  context: ResolverContext,
  policy: Policy,
  isDown = (peer: PeerId): boolean => seemsDown(context, peer),
): Placement | null {
  const { scopes } = context.node;
  const { sharding } = policy;
  if (sharding === undefined || policy.removal !== undefined) return null;
  const chosen = scopes.placer.chosen(policy);
  const copyOf = (peer: PeerId): { readonly isReady: boolean } | undefined =>
    peer === scopes.self ? scopes.get(policy.id)?.sync.copy : policy.copies.get(peer);
  const stateOf = (peer: PeerId): Placement["members"][number]["state"] => {
    if (isDown(peer)) return "down";
    const isSurplus = chosen.length === sharding.copies && !chosen.includes(peer);
    if (isSurplus && !policy.isKeptBy(peer)) return "leaving";
    return copyOf(peer)?.isReady ? "ready" : "filling";
  };
  const holders = [scopes.self, ...policy.holders()].filter(
    (peer) => copyOf(peer) !== undefined && policy.accessOf(peer) === "write",
  );
  const isAvailable = (peer: PeerId): boolean => copyOf(peer)!.isReady && !isDown(peer);
  const awaited = policy.strandedHolders().length > 0 || lost(context, policy) ? [] : chosen;
  return {
    copies: sharding.copies,
    replaceAfterMs: sharding.replaceAfterMs,
    needsJoin: !sharding.isEndorsed,
    available: new Set(holders.filter(isAvailable)).size,
    candidates: chosen.length,
    members: Array.from(new Set([...awaited, ...holders]), (peerId) => {
      return { peerId, name: memberName(context, peerId), state: stateOf(peerId) };
    }),
  };
}

/** Of the sharded namespaces that this node uses. */
export function* placementProblems(context: ResolverContext) {
  const { scopes } = context.node;
  for (const policy of scopes.policies.all()) {
    if (policy.sharding === undefined || policy.accessOf(scopes.self) === "none") continue;
    if (!isBound(context, policy)) continue;
    const isReadable = (peer: PeerId): boolean =>
      policy.accessOf(peer) === "read" && !context.node.members.isDown(peer);
    if (policy.strandedHolders().some(isReadable)) continue; // `policyProblems` reports it
    // A start alone raises no alarm, and ends none.
    const placement = placementOf(context, policy, (peer) => scopes.downtimes.has(peer))!;
    const name = `@${policy.genesis.name}`;
    const { available, copies, candidates } = placement;
    if (available >= copies && candidates >= copies) continue;
    const message =
      available < copies
        ? `${name} has ${available} of ${plural(copies, "copy", "copies")} online`
        : `${name} has too few members to move its ${plural(copies, "copy", "copies")} to`;
    const giveUp =
      available === 0 ? `; if its data is gone for good, ${removalHint(context, policy)}` : "";
    const cause = stranded(context, policy) ?? lost(context, policy);
    const hint = cause?.hint ?? remedyFor(name, placement) + giveUp;
    yield { policy, available, message, hint };
  }
}

function remedyFor(name: string, placement: Placement): string {
  const { copies, candidates, members, needsJoin, replaceAfterMs, available } = placement;
  const down = members.filter(({ state }) => state === "down").map((member) => member.name);
  if (down.length > 0 && (available === 0 || candidates >= copies)) {
    const replaced = `; otherwise other members take over after ${humanDuration(replaceAfterMs)}`;
    return `start ${down.join(", ")}${available === 0 ? "" : replaced}`;
  }
  if (candidates >= copies) return `see what is moving with: coterie namespace show ${quote(name)}`;
  const joined = needsJoin ? ", and have joined it" : "";
  const fewer =
    candidates === 0 ? "" : `; or run: coterie namespace copies ${quote(name)} ${candidates}`;
  return `too few writers are online, have room and are not drained${joined}: ${candidates} of ${copies}${fewer}`;
}

/** Names the hooks and schedules that hold this node's copy, and the commands that remove them. */
export function needsText({ node }: ResolverContext, policy: Policy): string | undefined {
  const texts = node.scopes.needs
    .of(policy)
    .map(({ user, removal }) => `${user} needs this copy; remove that with: ${removal}`);
  return texts.join("; ") || undefined;
}

export function drainingOf(context: ResolverContext): Draining {
  const { scopes } = context.node;
  const policies = scopes.held().flatMap(({ id }) => scopes.policies.get(id) ?? []);
  const left = policies.flatMap((policy) => {
    const placement = placementOf(context, policy);
    if (placement === null || policy.joined.get(scopes.self)?.keepsCopy) return [];
    const name = `@${policy.genesis.name}`;
    const isBlocked =
      placement.candidates < placement.copies ||
      scopes.placer.chosen(policy).some((peer) => context.node.members.isDown(peer));
    if (policy.accessOf(scopes.self) !== "write") {
      const remedy =
        stranded(context, policy)?.hint ?? `run: coterie namespace purge ${quote(name)}`;
      return { name, obstacle: `this node may no longer write it; ${remedy}` };
    }
    const needs = needsText(context, policy);
    if (isBlocked)
      return { name, obstacle: [remedyFor(name, placement), needs].filter(Boolean).join("; ") };
    const isReplaced = scopes.placer.chosen(policy).every((peer) => policy.isReadyWriter(peer));
    return { name, obstacle: isReplaced ? (needs ?? null) : null };
  });
  const kept = policies
    .filter(({ joined, sharding }) => sharding && joined.get(scopes.self)?.keepsCopy)
    .map((policy) => ({
      name: `@${policy.genesis.name}`,
      neededBy: scopes.needs.of(policy).map(({ user }) => user),
    }));
  return {
    draining: scopes.placer.isDraining(scopes.self),
    left,
    ...(kept.length > 0 && { kept }),
  };
}
