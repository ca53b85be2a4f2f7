/** Chooses the advice for a namespace's live data, by what it holds and what this node may do. */
import { featureNamespaces } from "../../../core/ids.ts";
import type { HeldScope } from "../../../private-namespaces/held-scope.ts";
import type { Policy } from "../../../private-namespaces/policy.ts";
import { advice, deletionAdvice } from "./advice.ts";
import type { Tally } from "./count-entries.ts";
import type { Survey } from "./survey.ts";

export function publicAdvice(name: string, tally: Tally): string | null {
  const deletion = deleteLargestType(name, tally);
  if (!Object.hasOwn(featureNamespaces, name)) return deletion ?? null;
  return deletion
    ? `${advice.internalData}; if you have added others, ${deletion}`
    : advice.internalData;
}

export function privateAdvice(
  survey: Survey,
  held: HeldScope,
  policy: Policy,
  tally: Tally,
): string {
  const self = survey.identity.peer;
  const name = `@${policy.genesis.name}`;
  const deletion = held.access === "write" ? deleteLargestType(name, tally) : undefined;
  const move = moveAdvice(survey, policy, name);
  const remedies =
    policy.sharding === undefined ? [deletion ?? advice.ownCopy(name)] : [deletion, move];
  if (deletion !== undefined && policy.isManager(self)) remedies.push(advice.wholeNamespace(name));
  return remedies.filter((remedy) => remedy !== undefined).join("; or ");
}

/** A drain leaves a copy that the user keeps, or that a hook or schedule needs. */
function moveAdvice({ identity, node }: Survey, policy: Policy, name: string): string {
  const isKept = policy.joined.get(identity.peer)?.keepsCopy;
  const move = isKept ? advice.keptShard(name) : advice.shardedData;
  const needs = node.scopes.needs.of(policy);
  if (needs.length === 0) return move;
  const users = needs.map(({ user }) => user).join(", ");
  const removals = needs.map(({ removal }) => removal);
  return `${advice.neededShard(users, removals)}; then ${move}`;
}

/** No command deletes the types of plugins and folders. */
function deleteLargestType(name: string, { liveByType }: Tally): string | undefined {
  const [largest] = [...liveByType].toSorted(([, a], [, b]) => b - a);
  return largest && deletionAdvice.get(largest[0])?.(name);
}
