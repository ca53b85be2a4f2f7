/** Of the data that this node keeps too: what those who lose access have not passed on yet. */
import type { PeerId } from "../../../core/ports.ts";
import { isNothing, type Lack, nothing, sumOf } from "../../../durability/amount.ts";
import type { DataReport } from "../../../durability/auditor.ts";
import type { DataSet } from "../../../durability/data-set.ts";
import { type LossContext, peersText } from "./holder-losses.ts";
import { farewellLimits } from "./limits.ts";
import type { Loss } from "./loss-schema.ts";
import { lossOf, unchecked } from "./losses.ts";
import { amountText, lackText } from "../sync/text.ts";
import { lackView } from "../sync/views.ts";

/** Those that lose access, by the id of a state's data set. */
type Leavers = ReadonlyMap<string, readonly PeerId[]>;

export async function* unsentLosses(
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
    if (own !== undefined) yield* unsentHere(data, own, leaving(data));
    const unknown: PeerId[] = [];
    for (const peer of leaving(data).filter((each) => data.holders().has(each))) {
      const offers = answers.get(data.id)?.find((each) => each.peer === peer)?.offers;
      if (offers === undefined) unknown.push(peer);
      else if (!isNothing(offers)) yield unsentThere(data, peersText(context, [peer]), offers);
    }
    for (const peer of unknown) if (peers.includes(peer)) silent.add(peer);
    const incoming = data.incoming?.() ?? nothing;
    if (unknown.length > 0 && incoming.items > 0) {
      const sealed = data.keepers ? `, or sealed on ${peersText(context, data.keepers)}` : "";
      const detail = `${amountText(data, incoming)} may be only on ${peersText(context, unknown)}${sealed}`;
      yield lossOf(data, "unconfirmed", detail, lackView(incoming));
    }
  }
  if (silent.size > 0)
    yield unchecked(`no answer from ${peersText(context, [...silent])} about unsent changes`);
}

function unsentHere(data: DataSet, { holders }: DataReport, leavers: readonly PeerId[]): Loss[] {
  const [best = nothing] = holders
    .flatMap(({ peer, lacks }) => (leavers.includes(peer) ? [] : lacks))
    .toSorted((a, b) => a.items - b.items);
  const lack = lackView(sumOf([data.withheld?.() ?? nothing, best]));
  if (lack.items === 0) return [];
  return [lossOf(data, "lastCopy", `the remaining members lack ${lackText(data, lack)}`, lack)];
}

function unsentThere(data: DataSet, name: string, offers: Lack): Loss {
  if (offers.isLocal) {
    const detail = `this machine cannot catch up with ${name}: ${offers.reason}`;
    if (offers.items === 0) return lossOf(data, "unchecked", detail);
    return lossOf(
      data,
      "unconfirmed",
      `${detail}; it may lack ${lackText(data, offers)}`,
      lackView(offers),
    );
  }
  if (offers.items === 0)
    return lossOf(data, "unchecked", `not checked on ${name}: ${offers.reason}`);
  const detail = `${name} has not sent this machine ${lackText(data, offers)}`;
  return lossOf(data, "unconfirmed", detail, lackView(offers));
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
    isHurried: true,
    signal,
  };
  const events = peers.length === 0 ? [] : await Array.fromAsync(node.durability.sync(request));
  return new Map(events.at(-1)?.dataSets.map(({ id, members }) => [id, members]));
}
