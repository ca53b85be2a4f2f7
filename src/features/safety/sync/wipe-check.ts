/** "Synced." promises that this machine can be wiped. This checks what that would lose besides the data sets. */
import type { DataSet } from "../../../durability/data-set.ts";
import type { FeatureContext, WipeRisk } from "../../framework/feature.ts";
import type { WarningCode } from "../../framework/problem.ts";
import type { SyncProgress } from "./schema.ts";
import { dataTitle, namesText, onThisMachine } from "./text.ts";

type Context = Pick<FeatureContext, "daemon" | "node">;
/** Undefined for a sync of all data. */
type Selection = ((data: DataSet) => boolean) | undefined;

const noticeCodes: ReadonlySet<string> = new Set<WarningCode>([
  "PROTECTION_ENDED",
  "NAMESPACE_ACCESS_LOST",
  "NAMESPACE_REMOVED",
  "WORK_ERASED",
]);

/** Adds the risks to the last event of a sync. One that has a fix turns a success into a failure. */
export function withWipeRisks(
  context: Context,
  select: Selection,
  progress: SyncProgress,
): SyncProgress {
  if (progress.outcome === "waiting") return progress;
  const risks = [...(select ? [] : nodeRisks(context)), ...rootKeyRisks(context, select)];
  const notices = risks.flatMap(({ message, fix }) => (fix === undefined ? message : []));
  const obstacles = risks.flatMap(({ message, fix }) =>
    fix === undefined ? [] : { message, fix },
  );
  const noted = { ...progress, ...(notices.length > 0 && { notices }) };
  if (obstacles.length === 0) return noted;
  if (progress.outcome === "timeout") return { ...noted, obstacles };
  return { ...noted, obstacles, outcome: "timeout", isBlocked: true };
}

/** Also repeats the warnings of `status` about data that another member has erased, or stopped from syncing. */
function nodeRisks({ daemon }: Context): WipeRisk[] {
  const features = [...daemon.features().values()];
  const stops = features
    .flatMap((feature) => feature.problems?.() ?? [])
    .flatMap(({ code, message }) => (noticeCodes.has(code) ? { message } : []));
  return [...stops, ...features.flatMap((feature) => feature.wipeRisks?.() ?? [])];
}

function rootKeyRisks({ node }: Context, select: Selection): WipeRisk[] {
  const sealed = node.durability.dataSets(select).filter((data) => data.needsRootKey?.());
  if (sealed.length === 0) return [];
  const key = `the root key on this disk, which alone can recover ${namesText(sealed.map(dataTitle))} if this machine is lost`;
  const fix = "write it down with: coterie network root-key";
  return sealed[0]!.wasRootKeyShown?.()
    ? [{ message: `${key}; ${fix}` }]
    : [{ message: `${key}, has never been shown`, fix: onThisMachine + fix }];
}
