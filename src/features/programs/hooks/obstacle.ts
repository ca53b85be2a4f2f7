import { humanBytes } from "../../../cli/format.ts";
import { toCoterieError } from "../../../core/errors.ts";
import { scopeLimits } from "../../../private-namespaces/limits.ts";
import type { Policy } from "../../../private-namespaces/policy.ts";
import { lost, memberName, refusal, stranded } from "../../framework/namespace-errors.ts";
import {
  openNamespace,
  refersTo,
  type ResolverContext,
} from "../../framework/namespace-resolver.ts";
import type { HookSettings } from "./routes.ts";

type Obstacle = { readonly message: string; readonly hint: string | undefined };

/** Says why a hook cannot read its private namespace now; undefined if it can. */
export function obstacleOf(
  context: ResolverContext,
  { namespace: ns }: HookSettings,
): Obstacle | undefined {
  if (!ns?.startsWith("@")) return undefined;
  try {
    openNamespace(context, { ns });
    return undefined;
  } catch (error) {
    const { scopes } = context.node;
    const { message, hint } = toCoterieError(error);
    const policy = scopes.policies.all().find((each) => refersTo(context, ns, each));
    const lacksCopy =
      policy !== undefined && !scopes.get(policy.id) && !scopes.readError(policy.id);
    return { message, hint: lacksCopy ? copyHint(context, policy) : hint };
  }
}

/** The placer takes a copy for the hook as soon as it can, so `join --keep` would not help. */
function copyHint(context: ResolverContext, policy: Policy): string | undefined {
  const { placer, self } = context.node.scopes;
  if (policy.accessOf(self) !== "write") return refusal(context, policy, "write").hint;
  if (placer.offerOf(self)?.hasRoom === false)
    return `make room for a copy, which needs ${humanBytes(scopeLimits.roomBytesMin)} of free disk space and fewer than ${scopeLimits.heldMax} other copies`;
  const sources = policy.holders().filter((peer) => peer !== self && policy.isReadyWriter(peer));
  if (sources.length === 0) return (stranded(context, policy) ?? lost(context, policy))?.hint;
  return `keep ${sources.map((peer) => memberName(context, peer)).join(" or ")} online until this node has fetched a copy`;
}
