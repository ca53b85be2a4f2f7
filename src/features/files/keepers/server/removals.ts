/**
 * A keeper keeps the copy of a removed namespace for its days of history. Its register `sealed` tells the managers so, and is also its
 * own record of when those days began. Layout: docs/reference/formats/state.md, "Private namespaces".
 */
import { isDeepStrictEqual } from "node:util";
import type { ScopeId } from "../../../../private-namespaces/genesis.ts";
import type { PolicyWrite } from "../../../../private-namespaces/policies.ts";
import { type Policy, sealedName } from "../../../../private-namespaces/policy.ts";
import { timestampText } from "../../../../state/hybrid-clock.ts";
import type { KeepersDeps } from "../deps.ts";

type Deps = Pick<KeepersDeps, "clock" | "node">;

/** Returns the writes that make this node's registers true of its copies. */
export function sealedWrites(
  deps: Deps,
  copies: ReadonlyMap<ScopeId, { readonly removedAt: number }>,
): PolicyWrite[] {
  const { policies, remover, self } = deps.node.scopes;
  const own = policies.registersOf(self).filter(({ name }) => name === sealedName);
  const written = new Map(own.map(({ scope, fields }) => [scope, fields]));
  return [...new Set([...written.keys(), ...copies.keys()])].flatMap((scope) => {
    const [copy, policy, before = {}] = [
      copies.get(scope),
      policies.get(scope),
      written.get(scope),
    ];
    const removal = policy?.removal && timestampText(policy.removal.position);
    const sinceMs = policy?.sealedSinceMs(self) ?? Math.ceil(deps.clock.wallMs());
    const fields =
      copy && remover.retentionMs > 0
        ? {
            keepsMs: remover.retentionMs,
            removedAt: copy.removedAt,
            ...(removal && { removal, sinceMs }),
          }
        : {};
    return isDeepStrictEqual(fields, before) ? [] : { scope, name: sealedName, fields };
  });
}

/** Returns how much longer a copy stays, by the retention clock. That is forever until its days have begun. */
export function retainedForMs({ node }: Deps, policy: Policy): number {
  const { remover } = node.scopes;
  if (policy.removal === undefined) return Infinity;
  if (remover.retentionMs === 0) return 0;
  const sinceMs = policy.sealedSinceMs(node.scopes.self) ?? Infinity;
  const nowMs = node.retention.nowMs();
  return node.retention.startOf(sinceMs) + remover.retentionMs - nowMs;
}
