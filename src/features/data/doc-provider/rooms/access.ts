/** Who may take part in a room. This needs only the public policy, so it also works on a member without a copy. */
import { keyParam, namespaceParam } from "../../../../api/router.ts";
import { CoterieError } from "../../../../core/errors.ts";
import { isNamespace } from "../../../../core/ids.ts";
import type { PeerId } from "../../../../core/ports.ts";
import type { Policy } from "../../../../private-namespaces/policy.ts";
import type { FeatureContext } from "../../../framework/feature.ts";
import { findBound, findHeld, privateName } from "../../../framework/namespace-resolver.ts";
import type { RoomId } from "./protocol.ts";

/** A copy that was set aside keeps its local name, which has no policy, so no other member takes part. */
export function roomIdOf(context: FeatureContext, params: RoomId): RoomId {
  const key = keyParam(params);
  if (!params.ns.startsWith("@")) return { ns: namespaceParam(params), key };
  const name = privateName(params.ns);
  if (name.setAside !== undefined) return { ns: params.ns, key };
  return { ns: `@${(findBound(context, name) ?? findHeld(context, name).policy).id}`, key };
}

export const policyOf = ({ node }: FeatureContext, { ns }: RoomId): Policy | undefined =>
  ns.startsWith("@") ? node.scopes.policies.get(ns.slice(1)) : undefined;

/** True if both this node and the peer may read the room's namespace. */
function mayShare(context: FeatureContext, id: RoomId, peer: PeerId): boolean {
  const policy = policyOf(context, id);
  return [context.net.self, peer].every((each) =>
    policy === undefined
      ? isNamespace(id.ns) && context.admission.roster.isMember(each)
      : policy.accessOf(each) !== "none",
  );
}

/** True if this node and the peer exchange presence, which an untrusted member neither sends nor gets. */
export function mayMeet(context: FeatureContext, id: RoomId, peer: PeerId): boolean {
  const { admission, net } = context;
  const isEitherUntrusted = [net.self, peer].some((each) => admission.roster.isUntrusted(each));
  return !isEitherUntrusted && mayShare(context, id, peer);
}

export function checkShared(context: FeatureContext, id: RoomId, peer: PeerId): void {
  if (!mayShare(context, id, peer)) throw new CoterieError("REFUSED", "no access to the namespace");
}
