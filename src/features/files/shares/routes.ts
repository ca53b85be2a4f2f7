import { isAbsolute } from "node:path";
import { type Static, Type } from "typebox";
import { eventStream } from "../../../api/reply.ts";
import { changedError } from "../../../api/changed.ts";
import { defineRoute, type Reply } from "../../../api/route.ts";
import { jsonReply } from "../../../api/reply.ts";
import { Ok } from "../../../api/schema.ts";
import { CoterieError, quotePath } from "../../../core/errors.ts";
import { EntriesQuery, FolderEntries, listEntries } from "./entries.ts";
import type { AddOptions, Shares } from "./shares.ts";
import { fileLimits } from "./limits.ts";
import {
  AddedShare,
  CollectResult,
  DiagnosisStep,
  FilesUsage,
  GetResult,
  ImportResult,
  includeIgnored,
  OutsideLinks,
  PinResult,
  Share,
  ShareList,
  ShareStatuses,
  VerifyResult,
} from "./schemas.ts";
import { progressSchema } from "../transfer/progress.ts";

const CopyCount = Type.Integer({ minimum: 1, maximum: fileLimits.copiesMax });
const shareProperties = {
  name: Type.Optional(Type.String({ description: "by default the name of the file or directory" })),
  copiesMin: Type.Optional(CopyCount),
  copiesMax: Type.Optional(CopyCount),
  replace: Type.Optional(
    Type.Boolean({
      description:
        "replace another share of that name, unless other members changed it since this node got it",
    }),
  ),
  force: Type.Optional(Type.Boolean({ description: "replace it even then" })),
};
const pathProperties = {
  path: Type.String({
    maxLength: fileLimits.pathBytesMax,
    description: "absolute path on the host of the daemon",
  }),
  links: Type.Optional(OutsideLinks),
};
const GetQuery = Type.Object(
  {
    ...pathProperties,
    replace: Type.Optional(
      Type.Boolean({ description: "replace an earlier version at the path, if it has no changes" }),
    ),
    partial: Type.Optional(
      Type.Boolean({
        description:
          "write a folder even if some of its files are unavailable, or the disk cannot hold them",
      }),
    ),
    ifMatch: Type.Optional(
      Type.String({ description: "fail with CHANGED unless the share has this `root`" }),
    ),
  },
  { additionalProperties: false },
);
const AddQuery = Type.Object(
  {
    ...pathProperties,
    links: Type.Optional(
      Type.Union([...OutsideLinks.anyOf, Type.Literal("follow")], {
        description: "what to do with symbolic links that lead out of the folder",
      }),
    ),
    includeIgnored,
    ...shareProperties,
  },
  { additionalProperties: false },
);
const AddStreamQuery = Type.Object(
  { ...shareProperties, name: Type.String() },
  { additionalProperties: false },
);
const RemoveQuery = Type.Object(
  {
    force: Type.Optional(
      Type.Boolean({ description: "remove it even if another member shares it" }),
    ),
  },
  { additionalProperties: false },
);

const PinQuery = Type.Object(
  { follow: Type.Optional(Type.Boolean({ description: "follow the share through updates" })) },
  { additionalProperties: false },
);

const bytesType = "application/octet-stream";
const carType = "application/vnd.ipld.car";

const CollectQuery = Type.Object(
  {
    cache: Type.Optional(
      Type.Boolean({ description: "also delete cached downloads and delivered results of jobs" }),
    ),
  },
  { additionalProperties: false },
);

/** `shares` throws if the block store could not be opened. */
export function filesRoutes(shares: () => Shares) {
  return [...shareRoutes(shares), ...contentRoutes(shares), ...storeRoutes(shares)];
}

function shareRoutes(shares: () => Shares) {
  return [
    defineRoute("GET /v1/shares", {
      summary: "List the shares of the network and their holders",
      response: { as: "json", schema: ShareList },
      handle: async () => jsonReply({ shares: await shares().list(), pins: shares().pins() }),
    }),
    defineRoute("POST /v1/shares", {
      summary: "Share a file or directory of this host",
      query: AddQuery,
      response: { as: "events", schema: progressSchema(AddedShare) },
      handle: ({ query, signal }) => {
        const options = {
          ...addOptions(query),
          links: query.links,
          includeIgnored: query.includeIgnored,
        };
        return progressReply(shares().add(absolutePath(query.path), options, signal));
      },
    }),
    defineRoute("PUT /v1/shares", {
      summary: "Share a file with the body as its content",
      query: AddStreamQuery,
      body: { as: "stream", types: [bytesType] },
      response: { as: "events", schema: progressSchema(Share) },
      handle: ({ query, body, signal }) =>
        progressReply(shares().addStream(body, addOptions(query), signal)),
    }),
    defineRoute("GET /v1/shares/{name}", {
      summary: "Get the holders and copies of a share; several if the name was taken concurrently",
      response: { as: "json", schema: ShareStatuses },
      handle: async ({ params: { name } }) => jsonReply({ shares: await shares().status(name) }),
    }),
    defineRoute("DELETE /v1/shares/{name}", {
      summary: "Stop sharing; all members may delete blocks that only this share needed",
      query: RemoveQuery,
      response: { as: "json", schema: Ok },
      handle: async ({ params: { name }, query: { force = false }, signal }) => {
        await shares().remove(name, force, signal);
        return jsonReply({ ok: true });
      },
    }),
  ];
}

function contentRoutes(shares: () => Shares) {
  return [
    defineRoute("POST /v1/files/{what}/get", {
      summary: "Write a share, or the file or directory with a CID, to a path of this host",
      query: GetQuery,
      response: { as: "events", schema: progressSchema(GetResult) },
      handle: async ({ params: { what }, query: { ifMatch, ...query }, signal }) => {
        if (ifMatch !== undefined && ifMatch !== what) {
          const all = await shares().list();
          if (!all.some(({ name, root }) => name === what && root === ifMatch))
            throw changedError(what);
        }
        return progressReply(
          shares().get(ifMatch ?? what, absolutePath(query.path), signal, query),
        );
      },
    }),
    defineRoute("GET /v1/files/{what}", {
      summary: "Get the content of a file",
      response: { as: "bytes" },
      handle: ({ params: { what }, signal }) => bytesReply(bytesType, shares().cat(what, signal)),
    }),
    defineRoute("GET /v1/files/{what}/entries", {
      summary: "List a shared folder, or a directory in it; fetches the share if necessary",
      query: EntriesQuery,
      response: { as: "json", schema: FolderEntries },
      handle: async ({ params: { what }, query, signal }) =>
        jsonReply(await listEntries(shares(), what, query, signal)),
    }),
    defineRoute("GET /v1/files/{what}/car", {
      summary: "Export a file or directory as a CAR file, version 1",
      response: { as: "bytes" },
      handle: ({ params: { what }, signal }) =>
        bytesReply(carType, shares().exportCar(what, signal)),
    }),
    defineRoute("PUT /v1/files/{what}/pin", {
      summary: "Fetch a file or directory and keep it on this node",
      query: PinQuery,
      response: { as: "events", schema: progressSchema(PinResult) },
      handle: ({ params: { what }, query, signal }) =>
        progressReply(query.follow ? shares().follow(what, signal) : shares().pin(what, signal)),
    }),
    defineRoute("DELETE /v1/files/{what}/pin", {
      summary: "Unpin a file or directory; it stays as long as its share needs a copy here",
      response: { as: "json", schema: Ok },
      handle: async ({ params: { what } }) => {
        await shares().unpin(what);
        return jsonReply({ ok: true });
      },
    }),
    defineRoute("GET /v1/files/{what}/diag", {
      summary: "Find out step by step whether a file or directory can be fetched",
      response: { as: "events", schema: DiagnosisStep },
      handle: ({ params: { what }, signal }) => progressReply(shares().diagnose(what, signal)),
    }),
  ];
}

function storeRoutes(shares: () => Shares) {
  return [
    defineRoute("GET /v1/blocks", {
      summary: "Get the quota and how much of it is used",
      response: { as: "json", schema: FilesUsage },
      handle: () => jsonReply(shares().usage()),
    }),
    defineRoute("PUT /v1/blocks", {
      summary: "Store the blocks of a CAR file and pin its roots",
      body: { as: "stream", types: [carType] },
      response: { as: "events", schema: progressSchema(ImportResult) },
      handle: ({ body, signal }) => progressReply(shares().importCar(body, signal)),
    }),
    defineRoute("POST /v1/blocks/collect", {
      summary: "Delete all unreferenced blocks",
      query: CollectQuery,
      response: { as: "events", schema: progressSchema(CollectResult) },
      handle: ({ query, signal }) => progressReply(shares().collect(signal, query)),
    }),
    defineRoute("POST /v1/blocks/verify", {
      summary: "Read all blocks and compare them with their CIDs",
      response: { as: "events", schema: progressSchema(VerifyResult) },
      handle: ({ signal }) => progressReply(shares().verify(signal)),
    }),
  ];
}

/** One of the two counts implies the other. */
function addOptions(query: Partial<Static<typeof AddQuery>>): AddOptions {
  const { name, replace = false, force = false, copiesMin = 1, copiesMax = copiesMin + 1 } = query;
  if (copiesMax < copiesMin) {
    throw new CoterieError("BAD_REQUEST", "copiesMax is less than copiesMin");
  }
  const isGiven = query.copiesMin !== undefined || query.copiesMax !== undefined;
  return { name, replace, force, copies: isGiven ? { copiesMin, copiesMax } : undefined };
}

function absolutePath(path: string): string {
  if (isAbsolute(path) && !path.includes("\0")) return path;
  throw new CoterieError("BAD_REQUEST", `${quotePath(path)} is not an absolute path`);
}

function progressReply(items: AsyncIterable<unknown>): Reply {
  return eventStream(items, (item) => ({ data: JSON.stringify(item) }));
}

/** Waits for the first chunk, so that a failed fetch is reported as an error and not as a broken stream. */
function bytesReply(type: string, chunks: AsyncIterable<Uint8Array>): Reply {
  return { kind: "stream", type, chunks, firstWithinMs: fileLimits.firstChunkMs };
}
