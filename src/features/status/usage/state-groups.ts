/** The stores: that of the public namespaces, and those of the private namespaces and folders. */
import { join } from "node:path";
import { createYielder } from "../../../core/concurrency.ts";
import { toCoterieError } from "../../../core/errors.ts";
import { systemNamespaces } from "../../../core/ids.ts";
import type { Store } from "../../../core/ports.ts";
import { parseByteSize } from "../../../core/units.ts";
import type { StateWithHistory } from "../../../history/state-with-history.ts";
import { scopePaths } from "../../../host/store/scope-stores.ts";
import { scopeNamespace } from "../../../private-namespaces/genesis.ts";
import type { HeldScope } from "../../../private-namespaces/held-scope.ts";
import type { Policy } from "../../../private-namespaces/policy.ts";
import type { Usage } from "../../../state/storage/usage.ts";
import { frozenName } from "../../framework/namespace-resolver.ts";
import { advice } from "./advice.ts";
import { countEntries, emptyTally, type Kind, type Tally } from "./count-entries.ts";
import { addHistory } from "./count-history.ts";
import { usageLimits } from "./limits.ts";
import { privateAdvice, publicAdvice } from "./live-advice.ts";
import { group, part, scaleToFit, sumOf } from "./parts.ts";
import type { Group, Part, Quota } from "./schema.ts";
import type { Survey } from "./survey.ts";

export async function publicGroups(survey: Survey): Promise<Group[]> {
  const { identity, meter, paths, state } = survey;
  const warn = shrinkWarning(survey, survey.store);
  const tallies = [...(await talliesOf(survey, state, "the public namespaces"))];
  const bytesOf = ({ live, deletions, markers, deletedPaths, history }: Tally): number =>
    live + deletions + markers + deletedPaths + history;
  const together = (title: string, some: typeof tallies): Part => ({
    ...part(
      title,
      some.reduce((all, [, one]) => all + bytesOf(one), 0),
    ),
    ...(some.some(([, { estimated }]) => estimated.size > 0) && { estimated: true }),
  });
  const system = tallies.filter(([name]) => systemNamespaces.includes(name));
  const others = tallies
    .filter(([name]) => !systemNamespaces.includes(name))
    .toSorted(([, a], [, b]) => bytesOf(b) - bytesOf(a));
  const listed = others.slice(0, usageLimits.namespacesMax).map(([name, tally]) => {
    return { name, parts: entryParts(survey, name, tally, publicAdvice(name, tally)) };
  });
  const own = [
    together("members, shares and access rules", system),
    together("smaller namespaces", others.slice(usageLimits.namespacesMax)),
  ];
  const all = [...own, ...listed.flatMap(({ parts }) => parts)];
  const diskBytes = await meter.measure(paths.store);
  const fit = scaleToFit(all, diskBytes);
  const { quota } = state;
  const quotas = [
    ...entryQuotas(
      "quota for this member",
      quota.usage(identity.publicKey),
      quota.memberBytes,
      quota.footprintBytes.member,
    ),
    ...entryQuotas(
      "quota for all members",
      quota.usage(),
      quota.stateBytes,
      quota.footprintBytes.state,
    ),
    historyQuota(
      survey,
      tallies.reduce((bytes, [, { history }]) => bytes + history, 0),
    ),
  ];
  return [
    group("state", null, [...own.map(fit), warn(overhead(all.map(fit), diskBytes))], quotas),
    ...listed.map(({ name, parts }) => group("namespace", name, parts.map(fit).map(warn))),
  ];
}

/** Measure them before `scopeStore`, which counts all other stores of the namespace. */
export async function setAsideGroups(survey: Survey, held: HeldScope, policy: Policy) {
  const groups: Group[] = [];
  const frozen = held.access === "none" ? [held.current.generation] : [];
  for (const generation of [...held.setAside, ...frozen])
    groups.push(await setAsideGroup(survey, policy, generation));
  return groups;
}

export async function setAsideGroup(
  survey: Survey,
  policy: Policy,
  generation: number,
): Promise<Group> {
  const name = frozenName(policy, generation);
  const bytes = await survey.meter.measure(scopePaths(survey.paths, policy.id, generation).root);
  return group("setAside", name, [part("store", bytes, advice.setAside(name))]);
}

/** The store of a private namespace or folder. `liveAdvice` says how to free its live entries. */
export async function scopeStore(
  survey: Survey,
  held: HeldScope,
  policy: Policy,
  liveAdvice: (tally: Tally) => string | null,
): Promise<{ parts: Part[]; quotas: Quota[]; historyBytes: number }> {
  const name = `@${policy.genesis.name}`;
  const { state, store } = held.current;
  const warn = shrinkWarning(survey, store);
  const { quota } = state;
  const quotas = entryQuotas("quota", quota.usage(), quota.stateBytes, quota.footprintBytes.state);
  const tally = (await talliesOf(survey, state, name)).get(scopeNamespace) ?? emptyTally();
  const estimates = entryParts(survey, name, tally, liveAdvice(tally));
  const diskBytes = await survey.meter.measure(join(survey.paths.scopes, held.id));
  const parts = estimates.map(scaleToFit(estimates, diskBytes));
  const all = [...parts, overhead(parts, diskBytes)].map(warn);
  return { parts: all, quotas, historyBytes: tally.history };
}

export async function privateGroup(survey: Survey, held: HeldScope, policy: Policy) {
  const name = `@${policy.genesis.name}`;
  const kind = policy.sharding === undefined ? "private" : "sharded";
  const { parts, quotas, historyBytes } = await scopeStore(survey, held, policy, (tally) =>
    privateAdvice(survey, held, policy, tally),
  );
  return group(kind, name, parts, [...quotas, historyQuota(survey, historyBytes)]);
}

/** A store that is damaged, or is purged meanwhile, still counts with its size. */
async function talliesOf({ clock, meter, signal }: Survey, state: StateWithHistory, name: string) {
  const breathe = createYielder(clock);
  const pause = async (): Promise<void> => {
    await breathe();
    signal.throwIfAborted();
  };
  try {
    const tallies = await countEntries(state, pause);
    await addHistory(tallies, state, pause);
    return tallies;
  } catch (error) {
    signal.throwIfAborted();
    meter.problems.push(`the entries of ${name}: ${toCoterieError(error).message}`);
    return new Map<string, Tally>();
  }
}

function entryParts(survey: Survey, name: string, tally: Tally, liveAdvice: string | null): Part[] {
  const partOf = (title: string, kind: Kind, remedy: string | null): Part => ({
    ...part(title, tally[kind], remedy),
    ...(tally.estimated.has(kind) && { estimated: true }),
  });
  return [
    partOf("live data", "live", liveAdvice),
    partOf("deletions", "deletions", advice.deletions(survey.config().state.gracePeriodDays)),
    partOf("deletion markers", "markers", advice.markers),
    partOf("deleted paths", "deletedPaths", advice.deletedPaths(name)),
    partOf("history", "history", advice.stateHistory),
  ];
}

/** Returns a function that puts a warning before a part's advice if its store has no room to shrink. */
function shrinkWarning({ meter }: Survey, store: Store): (one: Part) => Part {
  let neededBytes: number | undefined;
  try {
    neededBytes = store.bytesNeededToShrink?.();
  } catch (error) {
    meter.problems.push(`the free pages of a store: ${toCoterieError(error).message}`);
  }
  return (one) =>
    neededBytes === undefined || one.advice === null
      ? one
      : { ...one, advice: `${advice.cannotShrink(neededBytes)}; ${one.advice}` };
}

function overhead(parts: readonly Part[], diskBytes: number): Part {
  return part("indexes, journals and free pages", diskBytes - sumOf(parts), advice.storeOverhead);
}

function entryQuotas(
  name: string,
  { values, deletions }: Usage,
  limitBytes: number,
  footprintBytes: number,
): Quota[] {
  return [
    { name, usedBytes: values, limitBytes },
    {
      name: `${name}, with deletions`,
      usedBytes: values + deletions,
      limitBytes: Math.floor(footprintBytes),
    },
  ];
}

function historyQuota(survey: Survey, usedBytes: number): Quota {
  const limitBytes = parseByteSize(survey.config().state.historySize) ?? 0;
  return { name: "quota for history (state.historySize)", usedBytes, limitBytes };
}
