/** Sealed copies as users see them. */
import type { PeerId } from "../../core/ports.ts";
import { because } from "../../durability/reasons.ts";
import type { Policy } from "../../scopes/policy.ts";
import { isFolder } from "../folders/folders.ts";
import { memberName } from "../namespace-errors.ts";
import type { ResolverContext } from "../namespace-resolver.ts";
import type { Keepers } from "./keepers.ts";
import type { SealedCopy } from "./schema.ts";

export type ViewContext = ResolverContext & { readonly keepers: Keepers };

/** As the commands take it. */
export const shownName = (policy: Policy): string =>
  `${isFolder(policy) ? "" : "@"}${policy.genesis.name}`;

export function copyOf(context: ViewContext, policy: Policy, peer: PeerId): SealedCopy {
  const { keepers, node } = context;
  const { status } = keepers.exchanges(policy.id).find(({ place }) => place.keeper === peer) ?? {};
  const isSelf = peer === node.scopes.self;
  const own = isSelf ? keepers.server.list().find(({ scope }) => scope === policy.id) : undefined;
  const isDamaged = own !== undefined && (own.isBroken || own.damaged.length > 0);
  const ownProblem = isDamaged
    ? because("sealedDamaged")
    : own?.isFull
      ? because("keeperFull")
      : undefined;
  return {
    name: shownName(policy),
    id: policy.id,
    keeper: memberName(context, peer),
    peer,
    online: isSelf || !node.members.isDown(peer),
    bytes: isSelf ? (own?.bytes ?? 0) : (status?.usedBytes ?? null),
    isSettled: status?.phase === "settled",
    unsentItems: status?.lack.items ?? 0,
    unsentBytes: status?.lack.bytes ?? 0,
    latest: status?.latest
      ? { writer: memberName(context, status.latest.signer), at: status.latest.at }
      : null,
    problem: (ownProblem ?? status?.failure ?? status?.lack)?.reason ?? null,
  };
}

/** Without a namespace, it lists those of all. */
export function listCopies(context: ViewContext, only?: Pick<Policy, "id">): SealedCopy[] {
  return context.node.scopes.policies
    .all()
    .filter(({ id }) => id === (only?.id ?? id))
    .flatMap((policy) => policy.keepers().map((peer) => copyOf(context, policy, peer)))
    .toSorted((a, b) => (a.name < b.name ? -1 : Number(a.name > b.name)));
}
