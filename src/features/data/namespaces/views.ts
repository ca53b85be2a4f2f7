/** Private namespaces as the API shows them. */
import type { PrivateNamespaceSummary } from "../../../api/schema.ts";
import { etagOf } from "../../../api/precondition.ts";
import { limits } from "../../../core/limits.ts";
import type { PeerId } from "../../../core/ports.ts";
import { nameWithId } from "../../../private-namespaces/genesis.ts";
import type { Access, Policy } from "../../../private-namespaces/policy.ts";
import { stateHash } from "../../../state/storage/fingerprints.ts";
import { memberName } from "../../framework/namespace-errors.ts";
import {
  frozenName,
  frozenNames,
  type ResolverContext,
} from "../../framework/namespace-resolver.ts";
import { placementOf } from "./placement-views.ts";
import type { PrivateNamespace, RemovedCopy } from "./schema.ts";

export function summaryOf(context: ResolverContext, policy: Policy): PrivateNamespaceSummary {
  const { scopes } = context.node;
  const held = scopes.get(policy.id);
  const { neighbours = [], runner } = held?.sync ?? {};
  const keepers = policy.keepers().map((peer) => memberName(context, peer));
  return {
    name: `@${policy.genesis.name}`,
    id: policy.id,
    creator: memberName(context, policy.genesis.creator),
    access: policy.accessOf(scopes.self),
    copy: held === undefined ? null : held.current.isReady ? "ready" : "filling",
    readyCopies: holdersOf(context, policy).filter(
      ({ access, ready }) => access !== "none" && ready,
    ).length,
    ...(policy.sharding && { copies: policy.sharding.copies }),
    ...(keepers.length > 0 && { keepers }),
    connected: neighbours.length,
    inSync: neighbours.filter((peer) => runner?.outOfSyncForMs(peer) === 0).length,
  };
}

/** Includes holders that have lost access. This node's entry comes from its copy, since `sys` can lag. */
function holdersOf(context: ResolverContext, policy: Policy): PrivateNamespace["holders"] {
  const { scopes } = context.node;
  const holder = (peerId: PeerId, { isReady: ready }: { readonly isReady: boolean }) => {
    return { peerId, name: memberName(context, peerId), access: policy.accessOf(peerId), ready };
  };
  const others = [...policy.copies.keys()]
    .filter((peer) => peer !== scopes.self)
    .toSorted()
    .map((peer) => holder(peer, policy.copies.get(peer)!));
  const held = scopes.get(policy.id);
  return held === undefined ? others : [holder(scopes.self, held.sync.copy), ...others];
}

export function heldSummaries(context: ResolverContext): PrivateNamespaceSummary[] {
  const { scopes } = context.node;
  const policies = scopes.policies.all().filter(({ id }) => scopes.get(id) !== undefined);
  return byName(policies).map((policy) => summaryOf(context, policy));
}

/** Those that this node holds, then those of which only others have a copy. */
export function listNamespaces(context: ResolverContext): PrivateNamespaceSummary[] {
  const { scopes } = context.node;
  const others = byName(scopes.policies.all())
    .filter(
      ({ id, copies, isStored }) => scopes.get(id) === undefined && (copies.size > 0 || isStored),
    )
    .slice(0, limits.listItemsMax)
    .map((policy) => summaryOf(context, policy));
  return [...heldSummaries(context), ...others];
}

export function listRemoved(context: ResolverContext): RemovedCopy[] {
  const { scopes } = context.node;
  const sealed = scopes.policies.removed().flatMap((policy) =>
    policy.retainedSeals().map(({ keeper, keepsMs, sinceMs = context.clock.wallMs() }) => ({
      name: nameWithId(policy.genesis.name, policy.id),
      removedBy: memberName(context, policy.removal!.author),
      values: 0,
      keptUntil: sinceMs + keepsMs,
      keeper: memberName(context, keeper),
    })),
  );
  const own = scopes.removedStores().map(({ policy, generation, values }) => ({
    name: frozenName(policy, generation),
    removedBy: memberName(context, policy.removal!.author),
    values,
    keptUntil: scopes.remover.retainedUntilMs(policy.id) ?? null,
  }));
  return [...own, ...sealed];
}

const byName = (policies: readonly Policy[]): Policy[] =>
  policies.toSorted((a, b) => (`${a.genesis.name} ${a.id}` < `${b.genesis.name} ${b.id}` ? -1 : 1));

export function detailsOf(context: ResolverContext, policy: Policy): PrivateNamespace {
  const { scopes } = context.node;
  const held = scopes.get(policy.id);
  const nameOf = (peer: PeerId): string => memberName(context, peer);
  const names = (isWanted: (peer: PeerId) => boolean): string[] =>
    policy.members().filter(isWanted).map(nameOf).toSorted();
  const namesWith = (access: Access): string[] => names((peer) => policy.accessOf(peer) === access);
  return {
    ...summaryOf(context, policy),
    writers: namesWith("write"),
    readers: namesWith("read"),
    managers: names((peer) => policy.isManager(peer)),
    rules: [...policy.rules]
      .toSorted(([a], [b]) => (a < b ? -1 : 1))
      .map(([who, { rule, access }]) => {
        return { who, name: rule.kind === "member" ? nameOf(who) : who, access };
      }),
    holders: holdersOf(context, policy),
    placement: placementOf(context, policy),
    quotaBytes: policy.quotaBytes,
    bytes: held?.current.state.quota.usage().values ?? null,
    ...(held && { deletionBytes: held.current.state.quota.usage().deletions }),
    digest: held === undefined ? null : stateHash(held.current.state).digest,
    setAside: held === undefined ? [] : frozenNames(held, policy),
    etag: rulesEtag(policy),
  };
}

/** Covers the id too, since a name can pass to another namespace. */
export function rulesEtag({ id, rules }: Policy): string {
  return etagOf([id, Array.from(rules, ([who, { access }]) => `${who} ${access}`).toSorted()]);
}
