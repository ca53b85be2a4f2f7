/** What a backup lacks, and which of that is only on this machine. */
import type { DataSet } from "../../../durability/data-set.ts";
import { scopeDataId } from "../../../durability/scope-data.ts";
import type { Policy } from "../../../private-namespaces/policy.ts";
import { holdingsOf, type LossContext, peersText, scopeNamed } from "../losses/holder-losses.ts";
import { farewellLimits } from "../losses/limits.ts";
import type { Loss } from "../losses/loss-schema.ts";
import { lossesOf, lossOf, worstFirst } from "../losses/losses.ts";
import { keptHere, otherSources } from "../losses/sealed-losses.ts";
import { dataTitle } from "../sync/text.ts";
import { copiesView } from "../sync/views.ts";

const contents = "its contents";

export async function omissionsOf(context: LossContext, signal: AbortSignal): Promise<Loss[]> {
  const { durability, scopes } = context.node;
  const setAside = scopes
    .held()
    .flatMap((held) => held.setAside.map((generation) => `${scopeDataId(held.id)}/${generation}`));
  const select = ({ id, kind }: DataSet): boolean =>
    (kind !== "state" && kind !== "namespace") || setAside.includes(id);
  const reports = await durability.check({
    select,
    withinMs: farewellLimits.backupCheckMs,
    signal,
  });
  const omitted = reports.map(
    (report) =>
      lossesOf([copiesView(context, report)], `${contents}; `)[0] ??
      lossOf(report, "omitted", [contents, report.note].filter(Boolean).join("; ")),
  );
  const named = new Set(omitted.map(dataTitle));
  for await (const holding of holdingsOf(context, signal)) {
    if (named.has(dataTitle(holding))) continue;
    const { holders, kind } = holding;
    if (kind === "council" && holders.includes(scopes.self)) continue; // A backup has its voters' registers.
    const isOnlyHere = holders.length === 1 && holders[0] === scopes.self;
    const where = isOnlyHere
      ? "only on this machine"
      : `on ${peersText(context, holders) || "no member"}`;
    omitted.push(
      lossOf(holding, isOnlyHere ? "lastCopy" : "omitted", `${contents}, kept ${where}`),
    );
  }
  return worstFirst([
    ...omitted,
    ...scopes.policies.all().flatMap((policy) => scopeOmissions(context, policy)),
    ...keptHere(context).map((policy) => sealedOmission(context, policy)),
  ]);
}

/** A sealed copy needs nothing of this machine but the node's identity, so its directory can be copied as it is. */
function sealedOmission(context: LossContext, policy: Policy): Loss {
  const others = otherSources(policy, context.node.scopes.self);
  const detail =
    others.length === 0
      ? "which is the only copy"
      : `whose data is also on ${peersText(context, others)}`;
  return lossOf(
    scopeNamed(policy),
    others.length === 0 ? "lastCopy" : "omitted",
    `the sealed copy, ${detail}; to save it, stop the daemon and copy the data directory`,
  );
}

function scopeOmissions(context: LossContext, policy: Policy): Loss[] {
  const { scopes } = context.node;
  const [held, holders, data] = [scopes.get(policy.id), policy.holders(), scopeNamed(policy)];
  if (held !== undefined)
    return held.current.isReady ? [] : [lossOf(data, "omitted", "the copy here is incomplete")];
  if (policy.accessOf(scopes.self) === "none" || !policy.isStored) return [];
  const where =
    holders.length > 0
      ? `kept on ${peersText(context, holders)}`
      : `sealed on ${peersText(context, policy.keepers())}`;
  return [lossOf(data, "omitted", `all of it, ${where}`)];
}
