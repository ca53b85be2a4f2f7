/** What `status` and `doctor` warn of. */
import { humanBytes, humanDuration } from "../../cli/format.ts";
import { quote } from "../../host/platform/shell.ts";
import type { HeldScope } from "../../scopes/held-scope.ts";
import type { Policy } from "../../scopes/policy.ts";
import { latestWritesMs } from "../../sync/agreement.ts";
import { managersText, memberName, notReady, quotaHint } from "../namespace-errors.ts";
import { frozenNames, type ResolverContext } from "../namespace-resolver.ts";
import { placementProblems } from "./placement-views.ts";

type Problem = { readonly message: string; readonly hint: string };

const nearlyFull = 0.9;

export function problemsOf(context: ResolverContext): Problem[] {
  const { scopes } = context.node;
  const ofCopies = scopes.held().flatMap((held) => {
    const policy = scopes.policies.get(held.id);
    if (policy !== undefined) return [...problemsOfCopy(context, held, policy)];
    const message = `the policy of the private namespace ${held.id.slice(0, 8)} is missing`;
    return { message, hint: "connect this node to another member, which has it" };
  });
  return [...ofCopies, ...placementProblems(context)];
}

function* problemsOfCopy(
  context: ResolverContext,
  held: HeldScope,
  policy: Policy,
): Generator<Problem> {
  const name = `@${policy.genesis.name}`;
  const exportAndPurge = (shown: string): string =>
    `save it with: coterie kv export -n ${quote(shown)}; delete it with: coterie namespace purge ${quote(shown)} --force`;
  const frozen = frozenNames(held, policy);
  for (const shown of frozen.slice(0, held.setAside.length)) {
    yield {
      message: `${shown} was set aside: it has writes that the writers refused`,
      hint: exportAndPurge(shown),
    };
  }
  if (held.access === "none") {
    yield {
      message: `this node has lost access to ${name}, and keeps its copy as ${frozen.at(-1)}`,
      hint: exportAndPurge(name),
    };
    return;
  }
  if (!held.current.isReady) {
    // an ordinary move
    if (policy.sharding && policy.holders().some((peer) => policy.isReadyWriter(peer))) return;
    const { message, hint = "" } = notReady(context, held, policy);
    yield { message, hint };
    return;
  }
  if (held.access === "read" && !policy.holders().some((peer) => policy.isReadyWriter(peer))) {
    const hint = `ask ${managersText(context, policy)} to run: coterie namespace recover ${quote(name)} MEMBER`;
    yield { message: `no writer has a complete copy of ${name}`, hint };
  }
  for (const peer of held.sync.neighbours) {
    const forMs = held.sync.runner.outOfSyncForMs(peer) ?? 0;
    if (forMs <= 2 * latestWritesMs) continue;
    const message = `${name} has differed from the copy of ${memberName(context, peer)} for ${humanDuration(forMs)}`;
    yield { message, hint: "run coterie doctor on both machines" };
  }
  const { values } = held.current.state.quota.usage();
  if (values >= nearlyFull * policy.quotaBytes) {
    const message = `${name} uses ${humanBytes(values)} of ${humanBytes(policy.quotaBytes)}`;
    yield {
      message,
      hint: quotaHint(context, policy),
    };
  }
}
