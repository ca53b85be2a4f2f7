/** What a removal, new tags or a change of a policy would lose. The change is evaluated on copies of the roster and the policies. */
import { raceSignal, withDeadline } from "../../../core/concurrency.ts";
import { toCoterieError } from "../../../core/errors.ts";
import type { PeerId } from "../../../core/ports.ts";
import { scopeDataId } from "../../../durability/scope-data.ts";
import type { PolicyPreview } from "../../../private-namespaces/policies.ts";
import type { Policy } from "../../../private-namespaces/policy.ts";
import { Roster } from "../../../trust/roster.ts";
import type { Statement } from "../../../trust/statement.ts";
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
import { type Outlook, readKeepersFirst, withSealedCopies } from "./sealed-losses.ts";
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

/** The network as it would be after a change. */
type Preview = {
  readonly stays: (peer: PeerId) => boolean;
  readonly outlookOf: (policy: Policy) => Outlook;
};

function previewOf(context: LossContext, { statements = [], ...change }: AccessChange): Preview {
  const before = context.admission.roster;
  const roster = new Roster(before.network);
  roster.add([...before.statements, ...statements]);
  const stays = (peer: PeerId): boolean => roster.isMember(peer);
  const after = context.node.scopes.policies.preview({ ...change, roster });
  return {
    stays,
    outlookOf: (policy) => ({
      accessOf: (peer) => after.get(policy.id)?.accessOf(peer) ?? "none",
      keepers: policy.keepers().filter(stays),
    }),
  };
}

/** First reads the keepers that the change concerns, for which a preview has less time than the change itself. Never rejects. */
export async function accessLosses(
  context: LossContext,
  change: AccessChange,
  { isPreview = false } = {},
): Promise<Loss[]> {
  const readMs = isPreview ? farewellLimits.keeperPreviewMs : farewellLimits.keeperReadMs;
  const sealed = await readKeepers(context, change, readMs).catch((error: unknown) => [
    unchecked(toCoterieError(error).message),
  ]);
  const others = await quickCheck(context, (signal) => findAll(context, change, signal));
  return worstFirst([...others, ...sealed]);
}

async function readKeepers(
  context: LossContext,
  change: AccessChange,
  withinMs: number,
): Promise<Loss[]> {
  const kept = context.node.scopes.policies.all().filter((each) => each.keepers().length > 0);
  if (kept.length === 0) return [];
  const preview = previewOf(context, change);
  const found = kept.map((policy) =>
    readKeepersFirst(context, policy, preview.outlookOf(policy), withinMs),
  );
  return (await Promise.all(found)).flat();
}

async function* findAll(
  context: LossContext,
  change: AccessChange,
  signal: AbortSignal,
): AsyncGenerator<Loss> {
  const { publicData, scopes } = context.node;
  const { stays, outlookOf } = previewOf(context, change);
  const removed = [...publicData.holders().keys()].filter(
    (peer) => context.admission.roster.isMember(peer) && !stays(peer),
  );
  const leavers = new Map([[publicData.id, removed]]);
  for (const policy of scopes.policies.all()) {
    const after = outlookOf(policy);
    const found = scopeLosses(context, policy, after.accessOf);
    yield* withSealedCopies(context, policy, after, found);
    const [peers, data] = [leaversOf(policy, after.accessOf), scopeNamed(policy)];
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
