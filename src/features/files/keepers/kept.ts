/** The sealed copies that this node stores. */
import type { ScopeId } from "../../../private-namespaces/genesis.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { keptName } from "../../framework/namespace-errors.ts";
import type { ResolverContext } from "../../framework/namespace-resolver.ts";
import type { Keepers } from "./keepers.ts";

export type ViewContext = ResolverContext &
  Pick<FeatureContext, "admission"> & { readonly keepers: Keepers };

export type KeptView = {
  readonly scope: ScopeId;
  readonly name: string;
  readonly bytes: number;
  readonly isDamaged: boolean;
  readonly isFull: boolean;
};

/** Includes the copies that have no data yet, and those whose setting has lapsed. */
export function keptCopies({ keepers, node }: ViewContext): KeptView[] {
  const { policies, self } = node.scopes;
  const stored = new Map(keepers.server.list().map((copy) => [copy.scope, copy]));
  const wanted = policies.all().filter((policy) => policy.keepers().includes(self));
  return Array.from(new Set([...stored.keys(), ...wanted.map(({ id }) => id)]), (scope) => {
    const { bytes = 0, isBroken = false, isFull = false, damaged = [] } = stored.get(scope) ?? {};
    const policy = policies.get(scope);
    const note = policy?.removal ? " (removed)" : "";
    const name = policy === undefined ? scope.slice(0, 8) : keptName(policy) + note;
    return { scope, name, bytes, isDamaged: isBroken || damaged.length > 0, isFull };
  }).toSorted(byName);
}

export const byName = (a: { name: string }, b: { name: string }): number =>
  a.name < b.name ? -1 : Number(a.name > b.name);
