import { eventStream, jsonReply } from "../../../api/reply.ts";
import { defineRoute } from "../../../api/route.ts";
import { namespaceParam } from "../../../api/router.ts";
import { CoterieError } from "../../../core/errors.ts";
import type { DataSet } from "../../../durability/data-set.ts";
import type { SyncGoal } from "../../../durability/data-sync.ts";
import { durabilityLimits } from "../../../durability/limits.ts";
import { scopeDataId } from "../../../durability/scope-data.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { findBound, findHeld, privateName } from "../../framework/namespace-resolver.ts";
import { Copies, CopiesQuery, SyncProgress, SyncRequest } from "./schema.ts";
import { copiesView, notesView, progressView } from "./views.ts";
import { withWipeRisks } from "./wipe-check.ts";

export function syncRoutes(context: FeatureContext) {
  const { durability } = context.node;
  return [
    defineRoute("GET /v1/copies", {
      summary: "Report what each member lacks of this node's data, and what exists only here",
      query: CopiesQuery,
      response: { as: "json", schema: Copies },
      handle: async ({ query, signal }) => {
        const select = selectionOf(context, query);
        if (query.check) context.net.retryAbsent();
        const reports = await (query.check
          ? durability.check({ select, asksAll: true, withinMs: durabilityLimits.checkMs, signal })
          : durability.refresh(select));
        const data = reports.map((report) => copiesView(context, report));
        return jsonReply({ data, ...notesView(reports) });
      },
    }),
    defineRoute("POST /v1/sync", {
      summary: "Wait until other members have this node's data on disk, and this node has theirs",
      body: { as: "json", schema: SyncRequest },
      response: { as: "events", schema: SyncProgress },
      handle: ({ body: { value }, signal }) => {
        const select = selectionOf(context, value);
        const goal = { ...goalOf(context, value), isStrict: select !== undefined && !value.all };
        retryMembers(context, goal);
        const events = durability.sync({ ...goal, select, timeoutMs: value.timeoutMs, signal });
        return eventStream(events, (event) => ({
          data: JSON.stringify(withWipeRisks(context, select, progressView(context, event))),
        }));
      },
    }),
  ];
}

function goalOf({ members, net }: FeatureContext, request: SyncRequest): SyncGoal {
  const { copies = 1, with: names = [], all = false } = request;
  if ([request.copies, request.with, all].filter(Boolean).length > 1)
    throw new CoterieError("BAD_REQUEST", "give only one of copies, with and all");
  const peers = names.map((name) => members.find(name));
  if (peers.includes(net.self)) {
    const hint = "name another member; list them with: coterie members";
    throw new CoterieError("BAD_REQUEST", "a node cannot sync with itself", { hint });
  }
  return { copies, members: all ? "all" : peers };
}

function retryMembers({ net }: FeatureContext, { members }: SyncGoal): void {
  if (members === "all" || members.length === 0) net.retryAbsent();
  else for (const peer of members) net.retryPaths(peer);
}

/** Undefined for all data. */
function selectionOf(
  context: FeatureContext,
  { namespace, folder }: Pick<SyncRequest, "namespace" | "folder">,
): ((data: DataSet) => boolean) | undefined {
  const { durability, publicData } = context.node;
  if (folder !== undefined) {
    if (namespace !== undefined)
      throw new CoterieError("BAD_REQUEST", "give either a namespace or a folder");
    const [found] = durability.dataSets(
      ({ kind, name }) => kind === "folder" && name === folder.replace(/^@/, ""),
    );
    if (found !== undefined) return isPartOf(found.includes ?? found.id);
    const hint = "list them with: coterie folder ls";
    throw new CoterieError("NOT_FOUND", `this node has no folder ${JSON.stringify(folder)}`, {
      hint,
    });
  }
  if (namespace === undefined) return undefined;
  if (namespace.startsWith("@")) {
    const name = privateName(namespace);
    // a sharded namespace need not have a copy here
    return isPartOf(scopeDataId((findBound(context, name) ?? findHeld(context, name).policy).id));
  }
  namespaceParam({ ns: namespace });
  return isPartOf(publicData.id);
}

/** With the folder that is built on a namespace, and the namespace's old copies. */
const isPartOf =
  (wanted: string) =>
  ({ id, includes }: DataSet): boolean =>
    id === wanted || includes === wanted || id.startsWith(`${wanted}/`);
