/** What a removal, new tags or a change of a policy would lose. The change is evaluated on copies of the roster and the policies. */
import { raceSignal, withDeadline } from "../../core/concurrency.ts";
import { toCoterieError } from "../../core/errors.ts";
import type { PeerId } from "../../core/ports.ts";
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
  scopeLosses,
  scopeNamed,
} from "./holder-losses.ts";
import { farewellLimits } from "./limits.ts";
import type { Loss } from "./loss-schema.ts";
import { lossOf, unchecked, worstFirst } from "./losses.ts";
import { unsentLosses } from "./unsent-losses.ts";

export type AccessChange = Omit<PolicyPreview, "roster"> & {
  readonly statements?: readonly Statement[];
};

/** Resolves within `quickCheckMs` with what was found until then. Never rejects, since nothing may stand in the way of a removal. */
export async function quickCheck(
  { clock }: Pick<LossContext, "clock">,
  find: (signal: AbortSignal) => AsyncIterable<Loss>,
): Promise<Loss[]> {
  const losses: Loss[] = [];
  const collect = async (signal: AbortSignal): Promise<void> => {
    for await (const loss of find(signal)) losses.push(loss);
  };
  await withDeadline(clock, farewellLimits.quickCheckMs, undefined, (signal) =>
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
