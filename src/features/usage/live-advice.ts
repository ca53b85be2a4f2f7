/** Chooses the advice for a namespace's live data, by what it holds and what this node may do. */
import { featureNamespaces } from "../../core/ids.ts";
import type { PeerId } from "../../core/ports.ts";
import type { HeldScope } from "../../scopes/held-scope.ts";
import type { Policy } from "../../scopes/policy.ts";
import { advice, deletionAdvice } from "./advice.ts";
import type { Tally } from "./count-entries.ts";

export function publicAdvice(name: string, tally: Tally): string | null {
  if (Object.hasOwn(featureNamespaces, name)) return advice.internalData;
  return deleteLargestType(name, tally) ?? null;
}

export function privateAdvice(held: HeldScope, policy: Policy, tally: Tally, self: PeerId): string {
  const name = `@${policy.genesis.name}`;
  const deletion = held.access === "write" ? deleteLargestType(name, tally) : undefined;
  const move = policy.joined.get(self)?.keepsCopy ? advice.keptShard(name) : advice.shardedData;
  const remedies =
    policy.sharding === undefined ? [deletion ?? advice.ownCopy(name)] : [deletion, move];
  if (deletion !== undefined && policy.isManager(self)) remedies.push(advice.wholeNamespace(name));
  return remedies.filter((remedy) => remedy !== undefined).join("; or ");
}

/** No command deletes the types of plugins and folders. */
function deleteLargestType(name: string, { liveByType }: Tally): string | undefined {
  const [largest] = [...liveByType].toSorted(([, a], [, b]) => b - a);
  return largest && deletionAdvice.get(largest[0])?.(name);
}
