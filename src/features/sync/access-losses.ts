/** What a removal, new tags or a change of a policy would lose. The change is evaluated on copies of the roster and the policies. */
import { raceSignal, withDeadline } from "../../core/concurrency.ts";
import { toCoterieError } from "../../core/errors.ts";
import type { PeerId } from "../../core/ports.ts";
import { isNothing, nothing, sumOf } from "../../durability/amount.ts";
import type { DataSet } from "../../durability/data-set.ts";
import { scopeDataId } from "../../durability/scope-data.ts";
import type { PolicyPreview } from "../../scopes/policies.ts";
import type { Access } from "../../scopes/policy.ts";
import { Roster } from "../../trust/roster.ts";
import type { Statement } from "../../trust/statement.ts";
import {
  holdingLosses,
  holdingsOf,
  leaversOf,
  type LossContext,
  peersText,
  scopeLosses,
  scopeNamed,
} from "./holder-losses.ts";
import { farewellLimits } from "./limits.ts";
import type { Loss } from "./loss-schema.ts";
import { lossOf, unchecked, worstFirst } from "./losses.ts";
import { amountText, lackText } from "./text.ts";
import { lackView } from "./views.ts";

export type AccessChange = Omit<PolicyPreview, "roster"> & {
  readonly statements?: readonly Statement[];
};

/** Those that lose access, by the id of a state's data set. */
type Leavers = ReadonlyMap<string, readonly PeerId[]>;

/** Resolves within `quickCheckMs` with what was found until then. Never rejects, since nothing may stand in the way of a removal. */
export async function quickCheck(
  { clock }: Pick<LossContext, "clock">,
  find: (signal: AbortSignal) => AsyncIterable<Loss>,
): Promise<Loss[]> {
  const losses: Loss[] = [];
  const collect = async (signal: AbortSignal): Promise<void> => {
    for await (const loss of find(signal)) losses.push(loss);
  };
  await withDeadline(clock, farewellLimits.quickCheckMs, new AbortController().signal, (signal) =>
    raceSignal(collect(signal), signal),
  ).catch((error: unknown) => losses.push(unchecked(toCoterieError(error).message)));
  return worstFirst(losses);
}

export function accessLosses(context: LossContext, change: AccessChange): Promise<Loss[]> {
  return quickCheck(context, (signal) => findAll(context, change, signal));
}

async function* findAll(
  context: LossContext,
  { statements = [], ...change }: AccessChange,
  signal: AbortSignal,
): AsyncGenerator<Loss> {
  const { publicData, scopes } = context.node;
  const before = context.admission.roster;
  const roster = new Roster(before.network);
  roster.add([...before.statements, ...statements]);
  const stays = (peer: PeerId): boolean => roster.isMember(peer);
  const removed = [...publicData.holders().keys()].filter(
    (peer) => before.isMember(peer) && !stays(peer),
  );
  const leavers = new Map([[publicData.id, removed]]);
  const after = scopes.policies.preview({ ...change, roster });
  for (const policy of scopes.policies.all()) {
    const accessAfter = (peer: PeerId): Access => after.get(policy.id)?.accessOf(peer) ?? "none";
    const found = scopeLosses(context, policy, accessAfter);
    yield* found;
    const [peers, data] = [leaversOf(policy, accessAfter), scopeNamed(policy)];
    if (peers.length === 0 || found.some(({ risk }) => risk === "lastCopy")) continue;
    leavers.set(scopeDataId(policy.id), peers);
    if (data.kind === "folder" && scopes.get(policy.id) === undefined)
      yield lossOf(data, "unchecked", "not checked: only its members know who has the contents");
  }
  if (removed.length > 0) {
    for await (const holding of holdingsOf(context, signal))
      yield* holdingLosses(context, holding, stays);
  }
  yield* unsentLosses(context, leavers, signal);
}

/** Of the data that this node keeps too: what those who leave have not passed on yet. */
async function* unsentLosses(
  context: LossContext,
  leavers: Leavers,
  signal: AbortSignal,
): AsyncGenerator<Loss> {
  const { durability, members, scopes } = context.node;
  const leaving = ({ id, includes = id }: DataSet): readonly PeerId[] =>
    leavers.get(includes) ?? [];
  const dataSets = durability.dataSets((data) => leaving(data).length > 0);
  const peers = [...new Set(dataSets.flatMap(leaving))].filter(
    (peer) => peer !== scopes.self && !members.isDown(peer),
  );
  const [answers, reports] = await Promise.all([
    askLeavers(context, dataSets, peers, signal),
    durability.refresh((data) => leaving(data).includes(scopes.self)),
  ]);
  const silent = new Set<PeerId>();
  for (const data of dataSets) {
    const own = reports.find(({ id }) => id === data.id);
    if (own !== undefined) {
      const staying = own.holders.filter(({ peer }) => !leaving(data).includes(peer));
      const [best = nothing] = staying
        .map(({ lacks }) => lacks)
        .toSorted((a, b) => a.items - b.items);
      const lack = sumOf([data.withheld?.() ?? nothing, best]);
      if (lack.items > 0)
        yield lossOf(
          data,
          "lastCopy",
          `those that stay lack ${lackText(data, lack)}`,
          lackView(lack),
        );
    }
    let isUnknown = false;
    for (const peer of leaving(data).filter((each) => each !== scopes.self)) {
      const offers = answers.get(data.id)?.find((each) => each.peer === peer)?.offers;
      isUnknown ||= offers === undefined;
      if (offers === undefined && peers.includes(peer) && data.holders().has(peer))
        silent.add(peer);
      if (offers === undefined || isNothing(offers)) continue;
      const name = peersText(context, [peer]);
      yield offers.items === 0
        ? lossOf(data, "unchecked", `not checked on ${name}: ${offers.reason}`)
        : lossOf(
            data,
            "unconfirmed",
            `${name} has not sent ${lackText(data, offers)}`,
            lackView(offers),
          );
    }
    const incoming = data.incoming?.() ?? nothing;
    if (isUnknown && incoming.items > 0) {
      const detail = `${amountText(data, incoming)} may be only on ${peersText(context, leaving(data))}`;
      yield lossOf(data, "unconfirmed", detail, lackView(incoming));
    }
  }
  if (silent.size > 0)
    yield unchecked(`no answer from ${peersText(context, [...silent])} about unsent changes`);
}

/** A short `sync`, so that changes in flight arrive and are not reported. Returns the members' progress by data set. */
async function askLeavers(
  { node }: LossContext,
  dataSets: readonly DataSet[],
  peers: readonly PeerId[],
  signal: AbortSignal,
) {
  const ids = new Set(dataSets.map(({ id }) => id));
  const request = {
    copies: 1,
    members: peers.slice(0, farewellLimits.unsentMembersMax),
    select: ({ id }: DataSet) => ids.has(id),
    timeoutMs: farewellLimits.unsentMs,
    signal,
  };
  const events = peers.length === 0 ? [] : await Array.fromAsync(node.durability.sync(request));
  return new Map(events.at(-1)?.dataSets.map(({ id, members }) => [id, members]));
}
