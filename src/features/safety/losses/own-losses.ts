/** What would be lost if this node gave up its copies. */
import { systemNamespaces } from "../../../core/ids.ts";
import type { DataReport } from "../../../durability/auditor.ts";
import type { Policy } from "../../../private-namespaces/policy.ts";
import { holdingLosses, holdingsOf, type LossContext, scopeLosses } from "./holder-losses.ts";
import type { Loss, NotedLosses } from "./loss-schema.ts";
import { lossesOf, lossOf } from "./losses.ts";
import { leavingSealedLosses } from "./sealed-losses.ts";
import { copiesView, notesView, pathsView } from "../sync/views.ts";

export function reportLosses(
  context: Pick<LossContext, "node">,
  reports: readonly DataReport[],
): Loss[] {
  const pathsOf = (report: DataReport): ReturnType<typeof pathsView> =>
    pathsView(context, report.id);
  const unsent = reports.flatMap((report) => {
    const { uncoveredPaths: _, ...withheld } = pathsOf(report);
    return lossesOf([copiesView(context, report)]).map((loss) => ({ ...loss, ...withheld }));
  });
  const uncovered = reports.flatMap((report) => {
    if (report.uncovered === undefined) return [];
    const { uncoveredPaths = [] } = pathsOf(report);
    return { ...lossOf(report, "unchecked", `not covered: ${report.uncovered}`), uncoveredPaths };
  });
  return [...unsent, ...uncovered];
}

export function withNotes(losses: Loss[], reports: readonly DataReport[]): NotedLosses {
  return { losses, ...notesView(reports) };
}

/** Readers confirm that they have a namespace, but no new copy can fill from them. */
export function writerLosses(context: LossContext, policy: Policy): Loss[] {
  const { self } = context.node.scopes;
  const losses = scopeLosses(context, policy, (peer) =>
    peer === self ? "none" : policy.accessOf(peer),
  );
  return losses.filter(({ risk }) => risk === "lastWriter");
}

/** For leaving the network. `reports` are those of all data sets. */
export async function* leavingLosses(
  context: LossContext,
  reports: readonly DataReport[],
  signal: AbortSignal,
): AsyncGenerator<Loss> {
  const { publicData, scopes } = context.node;
  const isUnused =
    publicData.holders().size === 0 &&
    context.state.namespaces().every((name) => systemNamespaces.includes(name));
  yield* reportLosses(
    context,
    reports.filter(({ id }) => !isUnused || id !== publicData.id),
  );
  for (const policy of scopes.policies.all()) yield* writerLosses(context, policy);
  yield* leavingSealedLosses(context);
  for await (const holding of holdingsOf(context, signal)) {
    if (holding.needsMajority)
      yield* holdingLosses(context, holding, (peer) => peer !== scopes.self);
  }
}
