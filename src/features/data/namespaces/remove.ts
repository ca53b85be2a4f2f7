/** Removes a private namespace from all members. */
import { withDeadline } from "../../../core/concurrency.ts";
import { CoterieError } from "../../../core/errors.ts";
import type { PrivateName } from "../../../core/ids.ts";
import type { PeerId } from "../../../core/ports.ts";
import { waitUntil } from "../../../host/wait.ts";
import { scopeNamespace } from "../../../private-namespaces/genesis.ts";
import { scopeLimits } from "../../../private-namespaces/limits.ts";
import type { Policy } from "../../../private-namespaces/policy.ts";
import { countedCopy, presentHolders, removalWrites } from "../../../private-namespaces/removal.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { ambiguousName, checkManager, memberName } from "../../framework/namespace-errors.ts";
import { hasName, type ResolverContext } from "../../framework/namespace-resolver.ts";
import { findPolicy } from "./manage.ts";
import type { NamespaceRemoval } from "./schema.ts";

export type RemoveContext = ResolverContext & Pick<FeatureContext, "net">;

/** For this node's own copy to go. */
const waitLimits = { timeoutMs: 10_000, everyMs: 20 };

/** Resolves with what the namespace had. Throws `NOT_FOUND`, `CONFLICT` or `REFUSED`. */
export async function removeNamespace(
  context: RemoveContext,
  name: PrivateName,
  { dryRun, signal }: { readonly dryRun: boolean; readonly signal: AbortSignal },
): Promise<NamespaceRemoval> {
  const { scopes } = context.node;
  if (name.setAside !== undefined) {
    throw new CoterieError("BAD_NAMESPACE", "that name is a copy on this node, not a namespace", {
      hint: "delete it with: coterie namespace purge NAME --force",
    });
  }
  const found = findOnly(context, name);
  scopes.checkReadable(found.id);
  const online = await answering(context, found.memberCopies());
  const fetchBeganAt = context.clock.wallMs();
  const present = [scopes.self, ...(await presentHolders(found, scopes.get(found.id), online))];
  signal.throwIfAborted();
  const policy = findOnly(context, { ...name, idStart: found.id });
  const removal = describe(context, policy, online, present);
  if (dryRun) return removal;
  const { id } = policy;
  await scopes.policies.write(
    removalWrites(policy, present, countedCopy(scopes.get(id)), fetchBeganAt),
  );
  await waitUntil(() => !scopes.isDeleting(id), { ...waitLimits, signal });
  const keptHere = scopes.remover.obstacleOf(id);
  return { ...removal, ...(keptHere !== undefined && { keptHere }) };
}

/** Unlike other commands, it does not choose among namesakes. */
function findOnly(context: RemoveContext, name: PrivateName): Policy {
  const policy = findPolicy(context, name);
  const others = context.node.scopes.policies
    .all()
    .filter((each) => each !== policy && hasName(each, name) && each.isStored);
  if (others.length > 0) throw ambiguousName(context, [policy, ...others]);
  checkManager(context, policy);
  return policy;
}

/** Returns the peers that answer now. The failure detector would miss a partition that has just begun. */
async function answering(
  { clock, net, node }: RemoveContext,
  peers: readonly PeerId[],
): Promise<PeerId[]> {
  const { answerMs, presentMax } = scopeLimits.removal;
  const asked = peers.filter((peer) => peer !== net.self && !node.members.isDown(peer));
  const answers = await Promise.allSettled(
    asked
      .slice(0, presentMax)
      .map((peer) =>
        withDeadline(clock, answerMs, undefined, (deadline) => net.ping(peer, deadline)),
      ),
  );
  return asked.filter((_, index) => answers[index]?.status === "fulfilled");
}

function describe(
  context: RemoveContext,
  policy: Policy,
  online: readonly PeerId[],
  present: readonly PeerId[],
): NamespaceRemoval {
  const { scopes } = context.node;
  const state = countedCopy(scopes.get(policy.id))?.state;
  const keepers = [...policy.keepers(), ...policy.lapsedKeepers()].map((peer) =>
    memberName(context, peer),
  );
  const retainingKeepers = policy
    .retainedSeals()
    .map(({ keeper, keepsMs }) => ({ name: memberName(context, keeper), retentionMs: keepsMs }));
  return {
    name: `@${policy.genesis.name}`,
    id: policy.id,
    creator: memberName(context, policy.genesis.creator),
    isFolder: policy.inForce.has("folder"),
    values: state?.valueCount(scopeNamespace) ?? null,
    bytes: state?.quota.usage().values ?? null,
    holders: policy.memberCopies().map((peerId) => ({
      peerId,
      name: memberName(context, peerId),
      online: peerId === scopes.self || online.includes(peerId),
      isCounted: present.includes(peerId),
    })),
    retentionMs: scopes.remover.retentionMs,
    ...(keepers.length > 0 && { keepers, retainingKeepers }),
  };
}
