/** Routes of the data type `log`; the daemon's own log is part of the feature `admin`. */
import { type Static, Type } from "typebox";
import { LogItemView } from "../../../api/log-schema.ts";
import { ifMatching } from "../key-etag.ts";
import { MatchQuery } from "../../../api/precondition.ts";
import { eventStream, listReply } from "../../../api/reply.ts";
import { defineRoute, listOptions, ListQuery } from "../../../api/route.ts";
import { keyParam } from "../../../api/router.ts";
import { jsonReply } from "../../../api/reply.ts";
import { NameList, WriteResult } from "../../../api/schema.ts";
import { CoterieError } from "../../../core/errors.ts";
import { authorBytes, peerIdOf } from "../../../core/ids.ts";
import { limits } from "../../../core/limits.ts";
import { LineSplitter } from "../../../core/line-splitter.ts";
import { decodeValue, valueContentTypes, valueFromBody } from "../../../core/value.ts";
import { timestampText } from "../../../state/hybrid-clock.ts";
import {
  formatPosition,
  listLogs,
  logDelete,
  logKeyRef,
  parsePosition,
} from "../../../crdt/log.ts";
import { recordProperties } from "../../../crdt/register.ts";
import type { LogCompactor } from "./compactor.ts";
import { type FollowedItem, followLog, type LogChange, readTail, watchLog } from "./follow.ts";
import { badLogCursor, cursorPrefix, formatLogCursor, parseLogCursor } from "./log-cursor.ts";
import { logLimits } from "./limits.ts";
import {
  openNamespace,
  type ResolverContext,
  runOptions,
} from "../../framework/namespace-resolver.ts";
import { logAppendAll } from "../../../crdt/log-bulk.ts";
import { deleteInSlices } from "../delete-in-slices.ts";

export { LogItemView };

export const LogTail = Type.Object(
  {
    items: Type.Array(LogItemView),
    before: Type.Union([Type.String(), Type.Null()], {
      description: "pass as `before` for older items; null if there are none",
    }),
  },
  { title: "LogTail" },
);
export type LogTail = Static<typeof LogTail>;

const TailQuery = Type.Object(
  {
    limit: Type.Optional(Type.Integer({ minimum: 1, maximum: limits.listItemsMax })),
    before: Type.Optional(Type.String({ description: "the position of an item" })),
  },
  { additionalProperties: false },
);
const FollowQuery = Type.Object(
  { tail: Type.Optional(Type.Integer({ minimum: 0, maximum: limits.listItemsMax })) },
  { additionalProperties: false },
);

const WatchQuery = Type.Object(
  {
    ...FollowQuery.properties,
    cursor: Type.Optional(Type.String({ maxLength: 256, description: "takes the place of tail" })),
  },
  { additionalProperties: false },
);

const LogChangeView = Type.Object(
  {
    item: Type.Optional(LogItemView),
    deleted: Type.Optional(Type.Boolean({ description: "the earlier items are gone" })),
    cursor: Type.Optional(
      Type.String({ description: "resumes after this event; missing until the tail is complete" }),
    ),
  },
  { title: "LogChange" },
);

export function logRoutes(context: ResolverContext, compactor: LogCompactor) {
  const append = async (
    params: { readonly ns: string; readonly key: string },
    type: Parameters<typeof valueFromBody>[0],
    items: readonly Uint8Array[],
    signal: AbortSignal,
  ) => {
    const open = openNamespace(context, params, "write");
    const key = keyParam(params);
    const bulk = logAppendAll(
      key,
      items.map((bytes) => valueFromBody(type, bytes)),
    );
    const writes = bulk.map(({ write }) => write);
    const stamp = await open.node.write(open.namespace, writes, signal, runOptions(open));
    compactor.countAppend(open, key, bulk);
    const lastStamp = writes.at(-1)?.reservesStamp ? stamp - 1n : stamp;
    return jsonReply({ written: items.length, stamp: timestampText(lastStamp) });
  };
  return [
    defineRoute("GET /v1/log/{ns}", {
      summary: "List the names of logs that have items",
      query: ListQuery,
      response: { as: "json", schema: NameList },
      handle: ({ params, query }) => {
        const { namespace, state, clock } = openNamespace(context, params);
        return listReply(
          (options) => listLogs(state, namespace, options),
          listOptions(query),
          JSON.stringify,
          clock,
        );
      },
    }),
    defineRoute("GET /v1/log/{ns}/{key}", {
      summary: "Get the last items of a log, oldest first; fewer than the limit if they are large",
      query: TailQuery,
      response: { as: "json", schema: LogTail },
      handle: async ({ params, query: { limit = 100, before }, signal }) => {
        const [open, key] = [openNamespace(context, params), keyParam(params)];
        const options = { limit, before: before === undefined ? undefined : parsePosition(before) };
        const { items, isWhole } = await readTail(open, open.namespace, key, options, signal);
        const [oldest] = items;
        const next = isWhole || oldest === undefined ? null : formatPosition(oldest);
        const texts = items.map((item) => itemEvent(item).data);
        const text = `{"items":[${texts.join(",")}],"before":${JSON.stringify(next)}}`;
        return { kind: "json", text };
      },
    }),
    defineRoute("POST /v1/log/{ns}/{key}", {
      summary: "Append an item; the content type tells whether it is text, JSON or bytes",
      body: { as: "bytes", types: valueContentTypes, bytesMax: limits.valueBytesMax },
      response: { as: "json", schema: WriteResult },
      handle: ({ params, body, signal }) => append(params, body.type, [body.bytes], signal),
    }),
    defineRoute("POST /v1/log/{ns}/{key}/lines", {
      summary: `Append up to ${logLimits.linesMax} lines in order, each as an item of the content type`,
      body: { as: "bytes", types: valueContentTypes, bytesMax: logLimits.linesBytesMax },
      response: { as: "json", schema: WriteResult },
      handle: ({ params, body, signal }) =>
        append(params, body.type, splitLines(body.bytes), signal),
    }),
    defineRoute("DELETE /v1/log/{ns}/{key}", {
      summary: "Delete a log, including items that other members append concurrently",
      query: MatchQuery,
      response: { as: "json", schema: WriteResult },
      handle: async ({ params, query, signal }) => {
        const open = openNamespace(context, params, "write");
        const deletion = ifMatching(open.state, query.ifMatch, logDelete(keyParam(params)));
        const stamp = await deleteInSlices(open, deletion, signal);
        return jsonReply({ written: 1, stamp: timestampText(stamp) });
      },
    }),
    defineRoute("GET /v1/log/{ns}/{key}/follow", {
      summary: "Stream the last items of a log, then each new one as it arrives",
      query: FollowQuery,
      response: { as: "events", schema: LogItemView },
      handle: ({ params, query: { tail = 10 }, signal }) => {
        const [open, key] = [openNamespace(context, params), keyParam(params)];
        return eventStream(
          followLog(open, open.namespace, key, tail, open.until(signal)),
          itemEvent,
        );
      },
    }),
    defineRoute("GET /v1/log/{ns}/{key}/watch", {
      summary: "Stream the items and deletions of a log, from its last items or from a cursor",
      query: WatchQuery,
      response: { as: "events", schema: LogChangeView },
      handle: ({ params, query: { tail = 10, cursor }, signal }) => {
        const open = openNamespace(context, params);
        const keyRef = logKeyRef(open.namespace, keyParam(params));
        const prefix = cursorPrefix(open.state, keyRef);
        const from = cursor === undefined ? tail : parseLogCursor(open.state, prefix, cursor);
        return eventStream(watchLog(open, keyRef, from, open.until(signal)), (change) => ({
          data: changeText(prefix, change),
        }));
      },
    }),
  ];
}

/** A `LogChangeView` on one line. */
function changeText(prefix: string, change: LogChange): string {
  if (change.kind === "removal") throw badLogCursor("values were removed from this node");
  const properties = [
    change.kind === "item" && `"item":${itemEvent(change.item).data}`,
    change.kind === "deletion" && '"deleted":true',
    change.cursor && `"cursor":"${formatLogCursor(prefix, change.cursor)}"`,
  ];
  return `{${properties.filter(Boolean).join(",")}}`;
}

/** A `LogItemView` on one line, and its position. */
function itemEvent(item: FollowedItem): { id: string; data: string } {
  const id = formatPosition(item);
  const record = {
    value: decodeValue(item.body),
    author: peerIdOf(item.writer.subarray(0, authorBytes)),
    stamp: item.stamp,
  };
  const deletion = item.followsDeletion ? ',"followsDeletion":true' : "";
  const restorer = item.restorer && peerIdOf(item.restorer.subarray(0, authorBytes));
  const restored = restorer ? `,"restoredBy":"${restorer}"` : "";
  return { id, data: `{"position":"${id}",${recordProperties(record)}${restored}${deletion}}` };
}

function splitLines(bytes: Uint8Array): Uint8Array[] {
  const splitter = new LineSplitter(limits.valueBytesMax);
  let ends = 0;
  for (let at = 0; ends <= logLimits.linesMax && at < bytes.length; ends++)
    at = bytes.indexOf(0x0a, at) + 1 || bytes.length;
  const isFew = ends <= logLimits.linesMax;
  const lines = isFew ? [...splitter.push(bytes), ...splitter.end()] : undefined;
  if (lines?.every((line) => line !== undefined)) return lines;
  const message = `a request can have at most ${logLimits.linesMax} lines of ${limits.valueBytesMax} bytes`;
  throw new CoterieError("TOO_LARGE", message);
}
