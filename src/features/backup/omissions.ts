/** What a backup lacks, and which of that is only on this machine. */
import type { DataSet } from "../../durability/data-set.ts";
import { scopeDataId } from "../../durability/scope-data.ts";
import type { Policy } from "../../scopes/policy.ts";
import { holdingsOf, type LossContext, peersText, scopeNamed } from "../losses/holder-losses.ts";
import { farewellLimits } from "../losses/limits.ts";
import type { Loss } from "../losses/loss-schema.ts";
import { lossesOf, lossOf, worstFirst } from "../losses/losses.ts";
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
    const { holders } = holding;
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
  ]);
}

function scopeOmissions(context: LossContext, policy: Policy): Loss[] {
  const { scopes } = context.node;
  const [held, holders, data] = [scopes.get(policy.id), policy.holders(), scopeNamed(policy)];
  if (held !== undefined)
    return held.current.isReady ? [] : [lossOf(data, "omitted", "the copy here is incomplete")];
  if (policy.accessOf(scopes.self) === "none" || holders.length === 0) return [];
  return [lossOf(data, "omitted", `all of it, kept on ${peersText(context, holders)}`)];
}
