import type { PrivateName } from "../../../core/ids.ts";
import type { DataSet } from "../../../durability/data-set.ts";
import { durabilityLimits } from "../../../durability/limits.ts";
import { scopeDataId } from "../../../durability/scope-data.ts";
import { findBound, findHeld } from "../../framework/namespace-resolver.ts";
import { type LossContext, peersText } from "../../safety/losses/holder-losses.ts";
import type { NotedLosses } from "../../safety/losses/loss-schema.ts";
import { reportLosses, withNotes, writerLosses } from "../../safety/losses/own-losses.ts";

/** What `purgeNamespace` would lose. Without `force` it refuses to lose entries, but knows nothing of a folder's contents. */
export async function purgeLosses(
  context: LossContext,
  name: PrivateName,
  { force, signal }: { readonly force: boolean; readonly signal: AbortSignal },
): Promise<NotedLosses> {
  const { durability, scopes } = context.node;
  const bound = findBound(context, name);
  if (bound !== undefined && scopes.get(bound.id) === undefined) return { losses: [] };
  const { held, policy } = findHeld(context, name);
  const whole = scopeDataId(held.id);
  const isWhole = name.setAside === undefined;
  const select = ({ id, includes }: DataSet): boolean => {
    if (!isWhole) return force && id === `${whole}/${name.setAside}`;
    return includes === whole || (force && id.startsWith(whole));
  };
  const withinMs = durabilityLimits.checkMs;
  const reports = await durability.check({ select, isForPurge: true, withinMs, signal });
  const losses = [
    ...reportLosses(context, reports),
    ...(force && isWhole ? writerLosses(context, policy) : []),
  ];
  const answer = withNotes(losses, reports);
  const keepers = policy.keepers();
  if (!isWhole || keepers.length === 0 || losses.length === 0) return answer;
  const note = `the sealed copy on ${peersText(context, keepers)} stays, but does not count in place of a readable one`;
  return { ...answer, notes: [...(answer.notes ?? []), note] };
}
