import { type TBoolean, type TOptional, Type } from "typebox";
import { eventStream, jsonReply } from "../../../api/reply.ts";
import { MatchQuery } from "../../../api/precondition.ts";
import { defineRoute, type Reply } from "../../../api/route.ts";
import { Ok } from "../../../api/schema.ts";
import { createYielder } from "../../../core/concurrency.ts";
import { CoterieError, quotePath } from "../../../core/errors.ts";
import { DiskMeter } from "../../../host/disk/disk-meter.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { progressSchema, reportProgress } from "../transfer/progress.ts";
import { withLosses } from "../../safety/losses/losses.ts";
import { memberName } from "../../framework/namespace-errors.ts";
import { Compacted, compactFolder } from "./compact.ts";
import { compare } from "./compare.ts";
import { conflictsOf } from "./conflicts.ts";
import { checkPath, explain } from "./explain.ts";
import type { Folder } from "./folder.ts";
import type { Folders } from "./folders.ts";
import { folderLimits } from "./limits.ts";
import { originalOf } from "./model/paths.ts";
import { measureOwnSpace } from "./own-space.ts";
import { recentChanges } from "./recent-changes.ts";
import { resolveConflict } from "./resolve.ts";
import { historyOf, restore } from "./restore.ts";
import * as schema from "./schema.ts";
import { keepersPast } from "./sealed-past.ts";
import { verifyFolder } from "./verify.ts";
import { detailsOf, listOf, pathsOf } from "./views.ts";
import { withdraw, Withdrawn, WithdrawRequest } from "./withdraw.ts";

const exactly = { additionalProperties: false };
const PathQuery = Type.Object({ path: schema.PathInFolder }, exactly);
const Pause = Type.Object({ paused: Type.Boolean() }, { title: "FolderPause", ...exactly });
const LeaveQuery = Type.Object(
  {
    force: Type.Optional(Type.Boolean({ description: "even if no writer has its latest changes" })),
    dryRun: Type.Optional(Type.Boolean({ description: "only report what would be lost" })),
  },
  exactly,
);
const RestoreQuery = Type.Object(
  {
    ifMatch: Type.Optional(
      Type.String({
        description:
          "fail with CHANGED unless the file's current version has this `id`; `none` for a deleted file",
      }),
    ),
  },
  exactly,
);
const flag = (description: string): TOptional<TBoolean> =>
  Type.Optional(Type.Boolean({ description }));
const ConflictsQuery = Type.Object({ all: flag("more than the first 1,000") }, exactly);
const PathsQuery = Type.Object({ scan: flag("also find what is never copied") }, exactly);
const VerifyQuery = Type.Object({ repair: flag("fetch damaged files again") }, exactly);

export function folderRoutes(context: FeatureContext, folders: Folders) {
  const response = { as: "json", schema: schema.FolderDetails } as const;
  const details = async (folder: Folder): Promise<Reply> =>
    jsonReply(await detailsOf(context, folder));
  return [
    defineRoute("GET /v1/folders", {
      summary: "List the synchronized folders of this node and of the network",
      response: { as: "json", schema: schema.FolderList },
      handle: async () => jsonReply(await listOf(context, folders)),
    }),
    defineRoute("POST /v1/folders/{name}", {
      summary: "Synchronize a directory of this host as a new folder",
      body: { as: "json", schema: schema.AddRequest },
      response,
      handle: async ({ params, body }) => details(await folders.add(params.name, body.value)),
    }),
    defineRoute("PUT /v1/folders/{name}", {
      summary: "Join a folder, and keep it in a directory of this host",
      body: { as: "json", schema: schema.JoinRequest },
      response,
      handle: async ({ params, body, signal }) =>
        details(await folders.join(params.name, body.value, signal)),
    }),
    defineRoute("GET /v1/folders/{name}", {
      summary: "Get a folder's progress, and the paths that are not in sync",
      response,
      handle: ({ params }) => details(folders.get(params.name)),
    }),
    defineRoute("GET /v1/folders/{name}/paths", {
      summary: "List all paths of a folder that need attention",
      query: PathsQuery,
      response: { as: "json", schema: schema.FolderPaths },
      handle: async ({ params, query: { scan = false }, signal }) =>
        jsonReply(await pathsOf(folders.get(params.name), scan, signal)),
    }),
    defineRoute("POST /v1/folders/{name}/verify", {
      summary: "Read a folder's files back, and compare each with its record",
      query: VerifyQuery,
      response: { as: "events", schema: progressSchema(schema.Verification) },
      handle: ({ params, query: { repair = false }, signal }) => {
        const folder = folders.get(params.name);
        if (repair) folder.requireEngine();
        const deps = {
          ...folder.open(),
          clock: context.clock,
          chunkBytes: folderLimits.chunkBytes,
          engine: () => folder.engine,
        };
        const events = reportProgress(context.clock, signal, (progress, until) =>
          verifyFolder(deps, repair, progress, until),
        );
        return eventStream(events, (event) => ({ data: JSON.stringify(event) }));
      },
    }),
    defineRoute("GET /v1/folders/{name}/space", {
      summary: "Measure the disk space that a folder's directory takes besides its files",
      response: { as: "json", schema: schema.FolderSpace },
      handle: async ({ params, signal }) => {
        const { path } = folders.get(params.name).settings;
        return jsonReply(await measureOwnSpace(new DiskMeter(signal), path));
      },
    }),
    defineRoute("PATCH /v1/folders/{name}", {
      summary: "Pause or resume a folder",
      body: { as: "json", schema: Pause },
      response,
      handle: async ({ params, body }) =>
        details(await folders.setPaused(params.name, body.value.paused)),
    }),
    defineRoute("DELETE /v1/folders/{name}", {
      summary: "Stop synchronizing a folder; its files stay",
      query: LeaveQuery,
      response: { as: "json", schema: schema.Left },
      handle: async ({ params, query: { force = false, dryRun = false }, signal }) => {
        const { losses, ...notes } = await folders.leave(params.name, { force, dryRun, signal });
        return jsonReply(withLosses({ ok: true, ...notes }, losses));
      },
    }),
    defineRoute("POST /v1/folders/{name}/scan", {
      summary: "Start a scan of the whole directory, and retry what has failed",
      response,
      handle: async ({ params, signal }) => {
        const folder = folders.get(params.name);
        folder.engine?.rescan();
        folder.engine?.scrub();
        if (folder.settings.paused) await folder.findEdits(signal);
        return details(folder);
      },
    }),
    defineRoute("POST /v1/folders/{name}/confirm", {
      summary:
        "Approve a mass deletion, sending files that are no longer ignored, or joining again",
      query: schema.ConfirmQuery,
      response,
      handle: async ({ params, query }) => {
        const folder = folders.get(params.name);
        await folder.confirm(query);
        return details(folder);
      },
    }),
    defineRoute("POST /v1/folders/{name}/compact", {
      summary: "Free the quota that a folder's deleted paths take",
      response: { as: "json", schema: Compacted },
      handle: async ({ params, signal }) =>
        jsonReply(await compactFolder(context, folders.get(params.name), signal)),
    }),
    defineRoute("GET /v1/folders/{name}/conflicts", {
      summary: "List a folder's conflict copies, unresolved versions and merges",
      query: ConflictsQuery,
      response: { as: "json", schema: schema.Conflicts },
      handle: ({ params, query }) => {
        const found = conflictsOf(folders.get(params.name), context.clock.wallMs(), query.all);
        const conflicts = found.conflicts.map((each) =>
          each.kind === "copy" ? { ...each, original: originalOf(each.path) } : each,
        );
        return jsonReply({ conflicts });
      },
    }),
    defineRoute("GET /v1/folders/{name}/compare", {
      summary: "Get the authors, times and texts of the versions in a conflict",
      query: PathQuery,
      response: { as: "json", schema: schema.Comparison },
      handle: async ({ params, query }) =>
        jsonReply(await compare(context, folders.get(params.name), checkPath(query.path))),
    }),
    defineRoute("POST /v1/folders/{name}/resolve", {
      summary:
        "Keep either a conflict copy or its original; the other goes to the folder's history",
      query: MatchQuery,
      body: { as: "json", schema: schema.ResolveRequest },
      response: { as: "json", schema: Ok },
      handle: async ({ params, query, body: { value }, signal }) => {
        const request = { ...value, ...query, path: checkPath(value.path) };
        await resolveConflict(folders.get(params.name), request, signal);
        return jsonReply({ ok: true });
      },
    }),
    defineRoute("GET /v1/folders/{name}/explain", {
      summary: "Show who changed a path, and why its version won",
      query: PathQuery,
      response: { as: "json", schema: schema.Explanation },
      handle: async ({ params, query }) =>
        jsonReply(await explain(context, folders.get(params.name), checkPath(query.path))),
    }),
    defineRoute("GET /v1/folders/{name}/changes", {
      summary: "List who has recently added, changed or deleted a folder's files",
      response: { as: "json", schema: schema.RecentChanges },
      handle: ({ params }) => {
        const { state } = folders.get(params.name).open();
        return jsonReply({ changes: recentChanges(state, (peer) => memberName(context, peer)) });
      },
    }),
    defineRoute("GET /v1/folders/{name}/history", {
      summary: "List the earlier and losing versions of a file, or of those in a directory",
      query: PathQuery,
      response: { as: "json", schema: schema.FileHistory },
      handle: async ({ params, query }) =>
        jsonReply(await historyOf(context, folders.get(params.name), checkPath(query.path))),
    }),
    defineRoute("POST /v1/folders/{name}/restore", {
      summary: "Restore an earlier version of a file, or of those in a directory",
      query: RestoreQuery,
      body: { as: "json", schema: schema.RestoreRequest },
      response: { as: "events", schema: schema.RestoreProgress },
      handle: async ({ params, query, body: { value }, signal }) => {
        const request = { ...value, ...query, path: checkPath(value.path) };
        const folder = folders.get(params.name);
        const events = await restore(context, folder, request, signal, () =>
          keepersPast(folder, request.path, createYielder(context.clock)),
        );
        return eventStream(events, (event) => ({ data: JSON.stringify(event) }));
      },
    }),
    defineRoute("POST /v1/folders/{name}/withdraw", {
      summary: "Remove files that were sent before they were ignored from the other members",
      body: { as: "json", schema: WithdrawRequest },
      response: { as: "json", schema: Withdrawn },
      handle: async ({ params, body: { value }, signal }) => {
        const request = { ...value, path: checkPath(value.path) };
        return jsonReply(await withdraw(context, folders.get(params.name), request, signal));
      },
    }),
    defineRoute("POST /v1/folders/{name}/keep", {
      summary: "Make this node's version of a path replace all others, even those it never had",
      query: PathQuery,
      response: { as: "json", schema: Ok },
      handle: async ({ params, query }) => {
        const [folder, path] = [folders.get(params.name), checkPath(query.path)];
        if (!folder.mayWrite)
          throw new CoterieError("REFUSED", `this node only receives ${folder.name}`);
        if ((await explain(context, folder, path)).versions.length === 0) {
          throw new CoterieError("NOT_FOUND", `no member has published ${quotePath(path)}`);
        }
        await folder.requireEngine().keep(path);
        return jsonReply({ ok: true });
      },
    }),
  ];
}
