import { type Static, Type } from "typebox";
import { jsonReply, listReply } from "../../api/reply.ts";
import { defineRoute, listOptions, ListQuery, type Reply } from "../../api/route.ts";
import { keyParam, namespaceParam } from "../../api/router.ts";
import {
  Author,
  PageEnd,
  Timestamp,
  WriteResult,
  WrittenAt,
  WrittenValue,
} from "../../api/schema.ts";
import { CoterieError } from "../../core/errors.ts";
import { timestampMs, timestampText } from "../../state/hybrid-clock.ts";
import { checkWritable } from "../../state/local-writes.ts";
import type { DeferredWrite } from "../../state/write.ts";
import {
  type FieldsRecord,
  fieldsJson,
  getRecord,
  listRecords,
  recordChange,
  recordDelete,
} from "../../crdt/record.ts";
import type { FeatureContext } from "../feature.ts";
import { parseChanges, RecordChange } from "./changes.ts";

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

export function recordRoutes({
  node,
  state,
  clock,
}: Pick<FeatureContext, "node" | "state" | "clock">) {
  const write = async (
    namespace: string,
    change: DeferredWrite,
    signal: AbortSignal,
  ): Promise<Reply> => {
    checkWritable(namespace, state);
    const stamp = await node.write(namespace, [change], signal);
    return jsonReply({ written: 1, stamp: timestampText(stamp) });
  };
  return [
    defineRoute("GET /v1/record/{ns}/{key}", {
      summary: "Get the fields of a record",
      response: { as: "json", schema: RecordItem },
      handle: ({ params }) => {
        const record = getRecord(state, namespaceParam(params), keyParam(params));
        if (record === undefined) throw new CoterieError("NOT_FOUND", "there is no such record");
        return { kind: "json", text: recordItemText(record) };
      },
    }),
    defineRoute("PATCH /v1/record/{ns}/{key}", {
      summary: "Set and remove fields of a record atomically; other fields stay as they are",
      body: { as: "json", schema: RecordChange },
      response: { as: "json", schema: WriteResult },
      handle: ({ params, body, signal }) => {
        const [namespace, key] = [namespaceParam(params), keyParam(params)];
        return write(namespace, recordChange(state, namespace, key, parseChanges(body)), signal);
      },
    }),
    defineRoute("DELETE /v1/record/{ns}/{key}", {
      summary: "Delete a record; fields that other members edit concurrently are deleted with it",
      response: { as: "json", schema: WriteResult },
      handle: ({ params, signal }) =>
        write(namespaceParam(params), recordDelete(keyParam(params)), signal),
    }),
    defineRoute("GET /v1/record/{ns}", {
      summary: "List records in key order with their fields; a page ends early when it grows large",
      query: ListQuery,
      response: { as: "json", schema: RecordList },
      handle: ({ params, query }) => {
        const namespace = namespaceParam(params);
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
