/** Chooses the advice for a namespace's live data, by what it holds and what this node may do. */
import type { HeldScope } from "../../scopes/held-scope.ts";
import type { Policy } from "../../scopes/policy.ts";
import { directoryNamespace } from "../council/directory.ts";
import { schedulesNamespace } from "../schedules/run-records.ts";
import { advice, deletionAdvice } from "./advice.ts";
import type { Tally } from "./count-entries.ts";

export function publicAdvice(name: string, tally: Tally): string | null {
  if (name === directoryNamespace || name === schedulesNamespace) return advice.internalData;
  return deleteLargestType(name, tally) ?? null;
}

export function privateAdvice(held: HeldScope, policy: Policy, tally: Tally): string {
  const name = `@${policy.genesis.name}`;
  const deletion = held.access === "write" ? deleteLargestType(name, tally) : undefined;
  const remedies = policy.sharding === undefined ? [deletion ?? advice.ownCopy(name)] : [deletion, advice.shardedData];
  return remedies.filter((remedy) => remedy !== undefined).join("; or ");
}

/** No command deletes the types of plugins and folders. */
function deleteLargestType(name: string, { liveByType }: Tally): string | undefined {
  const [largest] = [...liveByType].toSorted(([, a], [, b]) => b - a);
  return largest && deletionAdvice.get(largest[0])?.(name);
}
