/** Routes of multi-value keys, which keep all values that were written concurrently. */
import { type Static, Type } from "typebox";
import { listReply } from "../../../api/reply.ts";
import { defineRoute, listOptions, ListQuery, type Reply } from "../../../api/route.ts";
import { keyParam } from "../../../api/router.ts";
import { PageEnd, WriteResult, WrittenValue } from "../../../api/schema.ts";
import { CoterieError } from "../../../core/errors.ts";
import { limits } from "../../../core/limits.ts";
import { type Value, valueContentTypes, valueFromBody } from "../../../core/value.ts";
import {
  getMultiValue,
  listMultiValues,
  type MultiValueRecord,
  multiValueWrite,
} from "../../../crdt/multi-value.ts";
import { recordProperties } from "../../../crdt/register.ts";
import {
  copiesWaitMs,
  KeyWriteQuery,
  writeKeys,
  WriteQuery,
  type WriteRequest,
} from "./write-keys.ts";
import { openNamespace, type ResolverContext } from "../../framework/namespace-resolver.ts";

export const MultiItem = Type.Object(
  {
    key: Type.String(),
    count: Type.Integer({ minimum: 1, description: "number of concurrent values" }),
    values: Type.Array(WrittenValue, {
      minItems: 1,
      description: `the latest first, at most ${limits.multiValuesMax} and ${limits.keyBytesReadMax / 2 ** 20} MiB`,
    }),
  },
  { title: "MultiItem" },
);
export type MultiItem = Static<typeof MultiItem>;
export const MultiList = Type.Object(
  { items: Type.Array(MultiItem), next: PageEnd },
  { title: "MultiList" },
);

export function multiValueRoutes(context: ResolverContext) {
  const write = async (
    request: WriteRequest & { readonly params: { readonly key: string } },
    value: Value | undefined,
  ): Promise<Reply> => {
    const opened = openNamespace(context, request.params, "write");
    const entry = multiValueWrite(opened.state, opened.namespace, keyParam(request.params), value);
    return writeKeys(context, request, opened, [entry]);
  };
  return [
    defineRoute("GET /v1/multi/{ns}/{key}", {
      summary: "Get all concurrent values of a multi-value key, the latest first",
      response: { as: "json", schema: MultiItem },
      handle: ({ params }) => {
        const { namespace, state } = openNamespace(context, params);
        const record = getMultiValue(state, namespace, keyParam(params));
        if (record === undefined) throw new CoterieError("NOT_FOUND", "there is no such key");
        return { kind: "json", text: multiItemText(record) };
      },
    }),
    defineRoute("PUT /v1/multi/{ns}/{key}", {
      summary: "Write a multi-value key; replaces only the values that this node has received",
      query: WriteQuery,
      waitMs: copiesWaitMs,
      body: { as: "bytes", types: valueContentTypes, bytesMax: limits.valueBytesMax },
      response: { as: "json", schema: WriteResult },
      handle: (request) => write(request, valueFromBody(request.body.type, request.body.bytes)),
    }),
    defineRoute("DELETE /v1/multi/{ns}/{key}", {
      summary: "Delete the values of a multi-value key that this node has received",
      query: KeyWriteQuery,
      waitMs: copiesWaitMs,
      response: { as: "json", schema: WriteResult },
      handle: (request) => write(request, undefined),
    }),
    defineRoute("GET /v1/multi/{ns}", {
      summary: "List multi-value keys in order with their values; a page ends early if it is large",
      query: ListQuery,
      response: { as: "json", schema: MultiList },
      handle: ({ params, query }) => {
        const { namespace, state, clock } = openNamespace(context, params);
        return listReply(
          (options) => listMultiValues(state, namespace, options),
          listOptions(query),
          multiItemText,
          clock,
        );
      },
    }),
  ];
}

/** A `MultiItem`. */
function multiItemText({ key, count, values }: MultiValueRecord): string {
  const texts = values.map((record) => `{${recordProperties(record)}}`);
  return `{"key":${JSON.stringify(key)},"count":${count},"values":[${texts.join(",")}]}`;
}
