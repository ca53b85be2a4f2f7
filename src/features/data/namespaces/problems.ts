/** What `status` and `doctor` warn of. */
import { humanBytes, humanDuration } from "../../../cli/format.ts";
import { toCoterieError } from "../../../core/errors.ts";
import type { PeerId } from "../../../core/ports.ts";
import { quote } from "../../../host/platform/shell.ts";
import type { HeldScope } from "../../../private-namespaces/held-scope.ts";
import type { Policy } from "../../../private-namespaces/policy.ts";
import { latestWritesMs, stuckMsMax } from "../../../reconciliation/agreement.ts";
import {
  accessCause,
  managersText,
  memberName,
  notReady,
  removedText,
  roomHint,
  sealedCure,
  stranded,
} from "../../framework/namespace-errors.ts";
import { frozenNames, type ResolverContext } from "../../framework/namespace-resolver.ts";
import { failure, independent, type Problem, warning } from "../../framework/problem.ts";
import { placementProblems } from "./placement-views.ts";
import { policyProblems } from "./policy-problems.ts";

const nearlyFull = 0.9;

export function problemsOf(context: ResolverContext): Problem[] {
  const { scopes } = context.node;
  const ofCopies = scopes.held().flatMap((held) => {
    const policy = scopes.policies.get(held.id);
    if (policy !== undefined)
      return Array.from(problemsOfCopy(context, held, policy), (each) => forReaders(policy, each));
    const message = `the policy of the private namespace ${held.id.slice(0, 8)} is missing`;
    return warning(
      "NAMESPACE_POLICY_MISSING",
      message,
      "connect this node to another member, which has it",
    );
  });
  const ofPlacements = placementProblems(context).map(({ policy, available, message, hint }) =>
    forReaders(
      policy,
      available === 0
        ? failure("NAMESPACE_UNAVAILABLE", message, hint)
        : warning("NAMESPACE_LACKS_COPIES", message, hint),
    ),
  );
  const byName = Map.groupBy(scopes.policies.all(), ({ genesis }) => genesis.name);
  const ofPolicies = byName
    .values()
    .flatMap((named) => policyProblems(context, named))
    .map(([policy, problem]) => forReaders(policy, problem));
  const unreadable = scopes.unreadable().map((id) => {
    const [{ cause, message, hint }, policy] = [scopes.readError(id)!, scopes.policies.get(id)];
    const problem = independent(
      failure("NAMESPACE_UNREADABLE", message, hint!),
      toCoterieError(cause).code !== "STORE_FULL",
    );
    return policy === undefined ? problem : forReaders(policy, problem);
  });
  return [...unreadable, ...ofPolicies, ...ofCopies, ...ofPlacements];
}

function forReaders(policy: Policy, problem: Problem): Problem {
  return {
    ...problem,
    messageFor: (peer) => (policy.accessOf(peer) === "none" ? undefined : problem.message),
  };
}

function* problemsOfCopy(
  context: ResolverContext,
  held: HeldScope,
  policy: Policy,
): Generator<Problem> {
  const name = `@${policy.genesis.name}`;
  const exportAndPurge = (shown: string): string =>
    `save it with: coterie export -n ${quote(shown)} ${shown.slice(1)}.jsonl; delete it with: coterie namespace purge ${quote(shown)} --force`;
  const frozen = frozenNames(held, policy);
  if (policy.removal !== undefined) {
    const reason = context.node.scopes.remover.obstacleOf(held.id);
    if (reason === undefined) return;
    const copy = quote(frozen[0]!);
    yield warning(
      "NAMESPACE_REMOVED",
      `${removedText(context, policy)}, but this node keeps its copy as ${frozen[0]}: ${reason}`,
      `restore it with: coterie namespace undo ${copy}; or delete it with: coterie namespace purge ${copy} --force`,
    );
    return;
  }
  for (const shown of frozen.slice(0, held.setAside.length)) {
    yield warning(
      "NAMESPACE_SET_ASIDE",
      `${shown} was set aside: it has writes that the writers refused${held.access === "write" ? " at the time" : "; this node's own merge if it becomes a writer again"}`,
      exportAndPurge(shown),
    );
  }
  if (held.access === "none") {
    const problem = warning(
      "NAMESPACE_ACCESS_LOST",
      `this node has lost access to ${name} (${accessCause(context, policy)}), and keeps its copy as ${frozen.at(-1)}`,
      (policy.sharding && stranded(context, policy)?.hint) ?? exportAndPurge(frozen.at(-1)!),
    );
    yield independent(problem, policy.members().includes(context.node.scopes.self));
    return;
  }
  if (!held.current.isReady) {
    // an ordinary move
    if (policy.sharding && policy.holders().some((peer) => policy.isReadyWriter(peer))) return;
    const { message, hint = "" } = notReady(context, held, policy);
    yield warning("NAMESPACE_INCOMPLETE", message, hint);
    return;
  }
  const hasWriter = policy.holders().some((peer) => policy.isReadyWriter(peer));
  if (held.access === "read" && !hasWriter && policy.sharding === undefined) {
    const hint =
      sealedCure(context, policy) ??
      `ask ${managersText(context, policy)} to run: coterie namespace recover ${quote(name)} MEMBER`;
    yield warning("NAMESPACE_WITHOUT_WRITER", `no writer has a complete copy of ${name}`, hint);
  }
  for (const peer of held.sync.neighbours) yield* differencesFrom(context, held, policy, peer);
  const { state } = held.current;
  const { values, deletions } = state.quota.usage();
  const isCrowded = values + deletions >= nearlyFull * state.quota.footprintBytes.state;
  if (values >= nearlyFull * policy.quotaBytes || isCrowded) {
    const more = isCrowded ? `, and its deletions take ${humanBytes(deletions)}` : "";
    const message = `${name} uses ${humanBytes(values)} of ${humanBytes(policy.quotaBytes)}${more}`;
    yield warning("NAMESPACE_NEARLY_FULL", message, roomHint(context, policy, state));
  }
}

/** A long transfer is only a warning. A difference that sessions cannot reduce is a failure. */
function* differencesFrom(
  context: ResolverContext,
  { sync }: HeldScope,
  policy: Policy,
  peer: PeerId,
): Generator<Problem> {
  const name = `@${policy.genesis.name}`;
  const member = memberName(context, peer);
  const hint = "run coterie doctor on both machines";
  if (sync.runner.stuckForMs(peer) > stuckMsMax) {
    const message = `${member} is connected, but its copy of ${name} cannot get in sync with this node's`;
    yield failure("NAMESPACE_OUT_OF_SYNC", message, hint);
  }
  const forMs = sync.runner.outOfSyncForMs(peer) ?? 0;
  if (forMs > 2 * latestWritesMs) {
    const message = `${name} has differed from the copy of ${member} for ${humanDuration(forMs)}`;
    yield warning("NAMESPACE_DIFFERS", message, hint);
  }
}
