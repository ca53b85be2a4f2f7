/** The sealed copies that keepers have of removed namespaces. They are valid only under the old id, so an undo takes the removal back. */
import { CoterieError } from "../../../core/errors.ts";
import type { PrivateName } from "../../../core/ids.ts";
import type { PeerId } from "../../../core/ports.ts";
import { quote } from "../../../host/platform/shell.ts";
import { nameWithId } from "../../../private-namespaces/genesis.ts";
import type { Policy } from "../../../private-namespaces/policy.ts";
import { discardWrite, revivalWrites } from "../../../private-namespaces/removal.ts";
import {
  checkManager,
  keptName,
  memberName,
  removalHint,
} from "../../framework/namespace-errors.ts";
import { hasName, type ResolverContext } from "../../framework/namespace-resolver.ts";
import { type LossContext, peersText, scopeNamed } from "../../safety/losses/holder-losses.ts";
import type { Loss } from "../../safety/losses/loss-schema.ts";
import { lossOf } from "../../safety/losses/losses.ts";
import { sealedCopies } from "../../safety/losses/sealed-losses.ts";
import { purgeNamespace } from "./manage.ts";
import type { NamespaceUndo } from "./schema.ts";

const keepersOf = (policy: Policy): PeerId[] => policy.retainedSeals().map(({ keeper }) => keeper);

/** The namespace that has taken the name of a removed one. */
export function namesakeOf({ node }: ResolverContext, { genesis }: Policy): Policy | undefined {
  const { scopes } = node;
  return scopes.policies
    .all()
    .find((each) => hasName(each, genesis) && (each.isStored || scopes.hasJoined(each)));
}

/** Takes a removal back, with the access that it ended. Throws `REFUSED`, or `CONFLICT` while the name is in use. */
export async function revive(context: ResolverContext, policy: Policy): Promise<NamespaceUndo> {
  const { scopes } = context.node;
  const { id, genesis } = policy;
  const from = nameWithId(genesis.name, id);
  checkManager(context, policy);
  const namesake = namesakeOf(context, policy);
  if (namesake !== undefined) {
    const stays = namesake.inForce.has("folder")
      ? "its files stay"
      : `afterwards, add its keys with: coterie namespace undo ${quote(nameWithId(genesis.name, namesake.id))}`;
    throw new CoterieError("CONFLICT", `a new @${genesis.name} has taken the name of ${from}`, {
      hint: `to remove the new one, ${removalHint(context, namesake)}; then run: coterie namespace undo ${quote(from)}; ${stays}`,
    });
  }
  await scopes.policies.write(revivalWrites(policy));
  return {
    name: `@${genesis.name}`,
    from,
    isCreated: false,
    needsJoin: false,
    written: 0,
    unchanged: 0,
    differing: 0,
    differences: [],
    formerWriters: [],
    formerReaders: [],
    revived: {
      keepers: keepersOf(policy).map((peer) => memberName(context, peer)),
      ...nextStep(context, scopes.policies.get(id)!),
    },
  };
}

/** A node that has never held the namespace may be unable to open its sealed copy. */
function nextStep({ node: { scopes } }: ResolverContext, policy: Policy): { next?: string } {
  const name = quote(keptName(policy));
  if (policy.accessOf(scopes.self) === "none" || !policy.everHolders.has(scopes.self))
    return { next: `keeper recover ${name} --root-key` };
  if (policy.inForce.has("folder")) return { next: `folder join ${name} DIRECTORY` };
  return scopes.hasJoined(policy) ? {} : { next: `namespace join ${name}` };
}

type Seals = { readonly policy: Policy; readonly keepers: readonly PeerId[] };

/** Returns the sealed copies that a purge of this name deletes: all for a manager, and its own for a keeper. It takes the id. */
export function sealsToPurge({ node }: ResolverContext, name: PrivateName): Seals | undefined {
  const { policies, self } = node.scopes;
  if (name.idStart === undefined || name.setAside !== undefined) return undefined;
  const policy = policies.removed().find((each) => hasName(each, name));
  if (policy === undefined) return undefined;
  const keepers = keepersOf(policy).filter((peer) => peer === self || policy.isManager(self));
  return keepers.length > 0 ? { policy, keepers } : undefined;
}

export function sealLoss(context: LossContext, { policy, keepers }: Seals): Loss {
  const copy = `the sealed copy on ${peersText(context, keepers)}`;
  return lossOf(scopeNamed(policy), "lastCopy", `${copy} is deleted, and may be the only copy`);
}

/** Also deletes this node's readable copy, which has the same name. */
export async function purgeSeals(
  context: LossContext,
  name: PrivateName,
  { policy, keepers }: Seals,
  options: { readonly force: boolean; readonly signal: AbortSignal },
): Promise<void> {
  const { scopes } = context.node;
  if (!options.force) {
    throw new CoterieError("CONFLICT", `this may be the only copy of @${name.name}`, {
      hint: "add --force to delete it",
    });
  }
  if (scopes.get(policy.id) !== undefined) await purgeNamespace(context, name, options);
  if (!policy.isManager(scopes.self)) return sealedCopies(context).purge(policy.id);
  const nowMs = context.clock.wallMs();
  await scopes.policies.write(keepers.map((keeper) => discardWrite(policy, keeper, nowMs)));
}
