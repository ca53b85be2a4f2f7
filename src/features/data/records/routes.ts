import { type Static, Type } from "typebox";
import { listReply } from "../../../api/reply.ts";
import { defineRoute, listOptions, ListQuery } from "../../../api/route.ts";
import { keyParam } from "../../../api/router.ts";
import {
  Author,
  PageEnd,
  Timestamp,
  WriteResult,
  WrittenAt,
  WrittenValue,
} from "../../../api/schema.ts";
import { timestampMs, timestampText } from "../../../state/hybrid-clock.ts";
import {
  type FieldsRecord,
  fieldsJson,
  getRecord,
  listRecords,
  recordChange,
  recordDelete,
} from "../../../crdt/record.ts";
import { copiesWaitMs, KeyWriteQuery, writeKeys, WriteQuery } from "../kv/write-keys.ts";
import { parseChanges, RecordChange } from "./changes.ts";
import { missingKey } from "../kv/missing-key.ts";
import {
  openNamespace,
  type ResolverContext,
  runOptions,
} from "../../framework/namespace-resolver.ts";

/** `author`, `stamp` and `writtenAt` are those of the latest change. */
export const RecordItem = Type.Object(
  {
    key: Type.String(),
    fields: Type.Record(Type.String(), WrittenValue, { description: "by name; at least one" }),
    author: Author,
    stamp: Timestamp,
    writtenAt: WrittenAt,
  },
  { title: "RecordItem" },
);
export type RecordItem = Static<typeof RecordItem>;
export const RecordList = Type.Object(
  { items: Type.Array(RecordItem), next: PageEnd },
  { title: "RecordList" },
);
export type RecordList = Static<typeof RecordList>;

export function recordRoutes(context: ResolverContext) {
  return [
    defineRoute("GET /v1/record/{ns}/{key}", {
      summary: "Get the fields of a record",
      response: { as: "json", schema: RecordItem },
      handle: ({ params }) => {
        const { namespace, state } = openNamespace(context, params);
        const record = getRecord(state, namespace, keyParam(params));
        if (record === undefined) throw missingKey("record", state, namespace, keyParam(params));
        return { kind: "json", text: recordItemText(record) };
      },
    }),
    defineRoute("PATCH /v1/record/{ns}/{key}", {
      summary: "Set and remove fields of a record atomically; other fields stay as they are",
      query: WriteQuery,
      waitMs: copiesWaitMs,
      body: { as: "json", schema: RecordChange },
      response: { as: "json", schema: WriteResult },
      handle: (request) => {
        const { params, body } = request;
        const open = openNamespace(context, params, "write");
        const change = recordChange(
          open.state,
          open.namespace,
          keyParam(params),
          parseChanges(body),
        );
        return writeKeys(context, request, open, [change], runOptions(open));
      },
    }),
    defineRoute("DELETE /v1/record/{ns}/{key}", {
      summary: "Delete a record; fields that other members edit concurrently are deleted with it",
      query: KeyWriteQuery,
      waitMs: copiesWaitMs,
      response: { as: "json", schema: WriteResult },
      handle: (request) => {
        const open = openNamespace(context, request.params, "write");
        return writeKeys(context, request, open, [recordDelete(keyParam(request.params))]);
      },
    }),
    defineRoute("GET /v1/record/{ns}", {
      summary: "List records in key order with their fields; a page ends early when it grows large",
      query: ListQuery,
      response: { as: "json", schema: RecordList },
      handle: ({ params, query }) => {
        const { namespace, state, clock } = openNamespace(context, params);
        return listReply(
          (options) => listRecords(state, namespace, options),
          listOptions(query),
          recordItemText,
          clock,
        );
      },
    }),
  ];
}

/** A `RecordItem`. */
function recordItemText(record: FieldsRecord): string {
  const { key, author, stamp } = record;
  const origin = { author, stamp: timestampText(stamp), writtenAt: timestampMs(stamp) };
  const [keyText, originText] = [JSON.stringify(key), JSON.stringify(origin).slice(1)];
  return `{"key":${keyText},"fields":${fieldsJson(record)},${originText}`;
}
