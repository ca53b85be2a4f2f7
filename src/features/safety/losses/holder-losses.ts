/** What loses its last holder, by the members' own records in the public state. This also covers data of which this node has no copy. */
import { plural } from "../../../cli/format.ts";
import { createYielder } from "../../../core/concurrency.ts";
import type { PeerId } from "../../../core/ports.ts";
import type { Access, Policy } from "../../../private-namespaces/policy.ts";
import type { DaemonControl, FeatureContext, Holding } from "../../framework/feature.ts";
import { distinctName } from "../../framework/namespace-errors.ts";
import type { Loss } from "./loss-schema.ts";
import { lossOf } from "./losses.ts";
import { namesText } from "../sync/text.ts";

export type LossContext = Pick<FeatureContext, "admission" | "clock" | "node" | "state"> & {
  readonly daemon: Pick<DaemonControl, "features">;
};

type Named = Pick<Loss, "kind" | "name">;

export const peersText = (context: LossContext, peers: readonly PeerId[]): string =>
  namesText(peers.map((peer) => distinctName(context, peer)));

export function scopeNamed({ genesis: { name }, inForce }: Policy): Named {
  return inForce.has("folder") ? { kind: "folder", name } : { kind: "namespace", name: `@${name}` };
}

export async function* holdingsOf(
  { clock, daemon }: LossContext,
  signal: AbortSignal,
): AsyncGenerator<Holding> {
  const pause = createYielder(clock);
  for (const feature of daemon.features().values()) {
    for (const holding of feature.holdings?.() ?? []) {
      yield holding;
      await pause();
      signal.throwIfAborted();
    }
  }
}

export function holdingLosses(
  context: LossContext,
  holding: Holding,
  stays: (peer: PeerId) => boolean,
): Loss[] {
  const before = holding.holders.filter((peer) => context.admission.roster.isMember(peer));
  const after = before.filter(stays);
  if (after.length === before.length) return [];
  if (!holding.needsMajority) return copyLosses(context, holding, before, after);
  const { length } = holding.holders;
  if (2 * after.length > length) return [];
  return [
    lossOf(holding, "majority", `no majority with ${after.length} of ${plural(length, "voter")}`),
  ];
}

/** The holders that stop reading it, or stop writing it. */
export function leaversOf(policy: Policy, accessAfter: (peer: PeerId) => Access): PeerId[] {
  return policy
    .holders()
    .filter((peer) => accessAfter(peer) !== "write" && accessAfter(peer) !== policy.accessOf(peer));
}

export function scopeLosses(
  context: LossContext,
  policy: Policy,
  accessAfter: (peer: PeerId) => Access,
): Loss[] {
  const isReady = (peer: PeerId): boolean => policy.copies.get(peer)!.isReady;
  const all = policy.holders();
  // if none is complete, as after a restore, the incomplete ones are all there is
  const before = all.some(isReady) ? all.filter(isReady) : all;
  const leavers = leaversOf(policy, accessAfter).filter((peer) => before.includes(peer));
  if (leavers.length === 0) return [];
  const having = (access: Access): PeerId[] =>
    before.filter((peer) => accessAfter(peer) === access);
  const [writers, readers] = [having("write"), policy.sharding ? [] : having("read")];
  const data = scopeNamed(policy);
  if (writers.length > 0 || readers.length === 0)
    return copyLosses(context, data, before, [...writers, ...readers]);
  const detail = `no writer has it afterwards; it stays read-only on ${peersText(context, readers)}`;
  return [lossOf(data, "lastWriter", detail)];
}

function copyLosses(context: LossContext, data: Named, before: PeerId[], after: PeerId[]): Loss[] {
  if (after.length === 0)
    return [lossOf(data, "lastCopy", `it is only on ${peersText(context, before)}`)];
  if (after.some((peer) => !context.node.members.isDown(peer))) return [];
  return [
    lossOf(data, "unconfirmed", `all other copies are offline: ${peersText(context, after)}`),
  ];
}
