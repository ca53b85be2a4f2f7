/** The copies of private and sharded namespaces as data sets. */
import type { Clock, PeerId } from "../core/ports.ts";
import { nameWithId } from "../private-namespaces/genesis.ts";
import type { HeldScope } from "../private-namespaces/held-scope.ts";
import type { Policy } from "../private-namespaces/policy.ts";
import type { Scopes } from "../private-namespaces/scopes.ts";
import type { Lack } from "./amount.ts";
import { type DataSet, Obstacle } from "./data-set.ts";
import { because } from "./reasons.ts";
import { stateData } from "./state-data.ts";
import { type CountChanges, strandedChanges } from "./stranded-changes.ts";
import { strandedData } from "./stranded-data.ts";

export const scopeDataId = (scope: string): string => `namespace/${scope}`;

export function scopeDataSets(scopes: Scopes, clock: Clock): DataSet[] {
  const unreadable = scopes.unreadable().map((id) => {
    return unreadableData({ id: scopeDataId(id), name: nameOf(scopes, { id }), kind: "namespace" });
  });
  const open = scopes.held().flatMap((held) => {
    const old = held.setAside.map((generation) => frozenData(scopes, held, generation));
    return [scopeData(scopes, held, clock), ...old];
  });
  return [...open, ...unreadable];
}

/** Nobody can tell what such a copy has, so it never counts as synced. */
export function unreadableData(names: Pick<DataSet, "id" | "kind" | "name">): DataSet {
  return strandedData(names, because("unreadableCopy"));
}

/** `count` is for a copy that has lost access, if it has other units than entries. */
export function scopeData(
  scopes: Scopes,
  held: HeldScope,
  clock: Clock,
  count?: CountChanges,
): DataSet {
  const { id, current: copy } = held;
  if (held.access === "none") return frozenData(scopes, held, copy.generation, count);
  const name = nameOf(scopes, held);
  const { state, store } = copy;
  const data = stateData(scopeDataId(id), {
    clock,
    state,
    store,
    isReady: () => held.sync.clocks.isReady,
  });
  const checkStays = (): void => {
    if (!held.sync.copy.isReady || held.current !== copy)
      throw new Obstacle("its copy is still filling");
    if (held.sync.isLeaving || scopes.get(id) !== held)
      throw new Obstacle("it is giving up its copy");
  };
  return {
    ...data,
    kind: "namespace",
    name,
    hasFixedHolders: scopes.policies.get(id)?.sharding === undefined,
    holders: () => holdersOf(scopes, scopes.policies.get(id)),
    mayAsk: (peer) => held.sync.maySendTo(peer),
    answer: async (...question) => {
      checkStays();
      const answer = await data.answer(...question);
      checkStays();
      return answer;
    },
    hurry: (peer) => held.sync.runner.feed({ kind: "awaited", peer }),
  };
}

/** For a write that waits for copies. It goes on asking if this node's copy is handed off. */
export function writtenScopeData(scopes: Scopes, held: HeldScope, clock: Clock): DataSet {
  const hasAccess = (peer: PeerId): boolean =>
    (scopes.policies.get(held.id)?.accessOf(peer) ?? "none") !== "none";
  return {
    ...scopeData(scopes, held, clock),
    mayAsk: (peer) => hasAccess(peer) && hasAccess(scopes.self),
  };
}

function nameOf(scopes: Scopes, { id }: Pick<HeldScope, "id">): string {
  const policy = scopes.policies.get(id);
  if (policy?.removal !== undefined) return nameWithId(policy.genesis.name, id);
  return `@${policy?.genesis.name ?? id.slice(0, 8)}`;
}

/** Of a sharded scope, a copy that is about to be handed off does not count: it may be handed to this node. */
function holdersOf(scopes: Scopes, policy: Policy | undefined): Map<PeerId, string> {
  if (policy === undefined) return new Map();
  const isKept = (peer: PeerId): boolean => policy.sharding === undefined || policy.isKeptBy(peer);
  const all = [...policy.holders().filter(isKept), ...scopes.placer.chosen(policy)];
  const others = all.filter((peer) => peer !== scopes.self);
  return new Map(others.map((peer) => [peer, policy.copies.get(peer)?.store ?? ""]));
}

/** A copy that was set aside or has lost access. No member can be asked about it. */
function frozenData(
  scopes: Scopes,
  held: HeldScope,
  generation: number,
  count?: CountChanges,
): DataSet {
  const name = nameOf(scopes, held);
  const withheld = (): Lack => {
    const { state } = held.serve(generation);
    const copy = { state, isSetAside: generation < held.current.generation };
    const all = strandedChanges(copy, scopes.policies.get(held.id), scopes.self, count);
    return all.items === 0 ? all : { ...all, ...because("frozen") };
  };
  const id = `${scopeDataId(held.id)}/${generation}`;
  const audit = async (): Promise<Lack> => withheld();
  return {
    ...strandedData(
      { id, kind: "namespace", name: `${name}.old-${generation}` },
      because("frozen"),
    ),
    withheld,
    snapshot: async () => ({ version: "", isEmpty: true, withheld, audit, release() {} }),
  };
}
