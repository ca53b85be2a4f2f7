/** Reports of audits as the API shows them. */
import type { Lack } from "../../../durability/amount.ts";
import type { DataReport } from "../../../durability/auditor.ts";
import type { DataProgress } from "../../../durability/data-sync.ts";
import type { SyncProgress } from "../../../durability/sync-run.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { distinctName, memberName } from "../../framework/namespace-errors.ts";
import { fixesOf } from "./fixes.ts";
import type * as schema from "./schema.ts";
import { dataTitle } from "./text.ts";

type ViewContext = Pick<FeatureContext, "node">;
type PathLists = Pick<schema.SyncProgress["data"][number], "withheldPaths" | "uncoveredPaths">;

/** Without the fields that say nothing. */
export function lackView(lack: Lack): schema.Lack {
  const { items, bytes, oldestAt, isAtLeast, declined, nonFiles, reason, examples } = lack;
  const rest = { oldestAt, isAtLeast, declined, nonFiles, reason, examples };
  return { items, bytes, ...Object.fromEntries(Object.entries(rest).filter(([, value]) => value)) };
}

export function copiesView(context: ViewContext, report: DataReport): schema.DataCopies {
  const { kind, name, onlyHere, incoming, holders } = report;
  const members = holders.map(({ peer, contact, isIndirect, isPresumed, lacks, checkedAt }) => ({
    peerId: peer,
    name: memberName(context, peer),
    contact,
    lacks: lackView(lacks),
    checkedAt: checkedAt ?? null,
    ...(isIndirect && { isIndirect }),
    ...(isPresumed && contact === "online" && { isPresumed }),
  }));
  return { kind, name, onlyHere: lackView(onlyHere), incoming: lackView(incoming), members };
}

/** Says how the data was checked, where a deadline made a difference. Otherwise the field is left out. */
export function notesView(reports: readonly DataReport[]): { notes?: string[] } {
  const notes = reports.flatMap((report) =>
    report.note === undefined ? [] : `${dataTitle(report)}: ${report.note}`,
  );
  return notes.length === 0 ? {} : { notes };
}

export function progressView(context: ViewContext, progress: SyncProgress): schema.SyncProgress {
  const { dataSets, ...result } = progress;
  const data = dataSets.map((each) => ({
    ...dataView(context, each),
    ...(progress.outcome !== "waiting" && {
      ...pathsView(context, each.id),
      ...losersView(context, each),
    }),
  }));
  return { ...result, data };
}

/** The whole lists behind a data set's examples. Empty ones are left out. */
export function pathsView({ node }: ViewContext, id: string): PathLists {
  const [data] = node.durability.dataSets((each) => each.id === id);
  const lists = {
    withheldPaths: data?.withheldPaths?.(),
    uncoveredPaths: data?.uncoveredPaths?.(),
  };
  return Object.fromEntries(Object.entries(lists).filter(([, list]) => list?.length));
}

/** Only a keeper that has everything is known to have the losing versions. */
function losersView(
  { node }: ViewContext,
  { id, members }: DataProgress,
): { losingPaths?: string[] } {
  if (!members.some(({ isKeeper, isDone }) => isKeeper && isDone)) return {};
  const losingPaths = node.durability.dataSets((each) => each.id === id)[0]?.losingPaths?.();
  return losingPaths?.length ? { losingPaths } : {};
}

function dataView(context: ViewContext, data: DataProgress): schema.SyncProgress["data"][number] {
  const { id: _id, withheld, uncovered, members, ...rest } = data;
  const fixes = fixesOf(data, (peer) => distinctName(context, peer));
  return {
    ...rest,
    withheld: lackView(withheld),
    ...(withheld.parts && { withheldParts: withheld.parts.map(lackView) }),
    ...(fixes.length > 0 && { fixes }),
    ...(uncovered !== undefined && { uncovered }),
    members: members.map(({ peer, lacks, offers, stallHere, stallThere, ...flags }) => ({
      peerId: peer,
      name: memberName(context, peer),
      ...flags,
      lacks: lackView(lacks),
      offers: offers === undefined ? null : lackView(offers),
      ...(stallThere && { stallThere: stallThere.reason }),
      ...(stallHere && { stallHere: stallHere.reason }),
    })),
  };
}
