/** Problems that a manager has to resolve, and that show in the policies whether or not this node has a copy. */
import { quote } from "../../../host/platform/shell.ts";
import { nameWithId } from "../../../private-namespaces/genesis.ts";
import type { Policy } from "../../../private-namespaces/policy.ts";
import { managersText, memberName, stranded } from "../../framework/namespace-errors.ts";
import { isBound, type ResolverContext } from "../../framework/namespace-resolver.ts";
import { type Problem, warning } from "../../framework/problem.ts";

/** `named`: all namespaces of one name. */
export function* policyProblems(
  context: ResolverContext,
  named: readonly Policy[],
): Generator<[Policy, Problem]> {
  const { self } = context.node.scopes;
  const relevant = named.filter(
    (policy) => policy.accessOf(self) !== "none" || policy.isManager(self),
  );
  for (const policy of relevant) {
    const cause = policy.sharding && stranded(context, policy);
    if (cause && isBound(context, policy))
      yield [policy, warning("NAMESPACE_WITHOUT_WRITER", cause.message, cause.hint)];
    if (policy.lapsedSharding && policy.holders().length > 0)
      yield [policy, unsharded(context, policy)];
  }
  const twins = relevant.filter(({ isStored }) => isStored);
  const used = twins.length > 1 && twins.find((policy) => isBound(context, policy));
  if (used) yield [used, sharedName(context, twins)];
}

function unsharded(context: ResolverContext, policy: Policy): Problem {
  const name = `@${policy.genesis.name}`;
  return warning(
    "NAMESPACE_UNSHARDED",
    `${name} is no longer sharded, because its creator is not a member`,
    `ask ${managersText(context, policy)} to run: coterie namespace copies ${quote(name)} ${policy.lapsedSharding!.copies}`,
  );
}

function sharedName(context: ResolverContext, twins: readonly Policy[]): Problem {
  const { name } = twins[0]!.genesis;
  const shown = twins.map(
    ({ id, genesis }) => `${nameWithId(name, id)} of ${memberName(context, genesis.creator)}`,
  );
  const [from, to] = [quote(`@${name}.OLD_ID`), quote(`@${name}.KEPT_ID`)];
  const move = twins.some(({ inForce }) => inForce.has("folder"))
    ? "copy the files into the folder that you keep; the members of the other then leave it and join that one"
    : `run coterie export FILE --namespace ${from} on a holder of one, and coterie import FILE on a holder of the other; then run coterie namespace rm ${from}, and join ${to} on its members`;
  return warning(
    "NAMESPACE_NAME_SHARED",
    `${twins.length} separate namespaces are named @${name}: ${shown.toSorted().slice(0, 4).join(", ")}`,
    `to merge them, ${move}`,
  );
}
