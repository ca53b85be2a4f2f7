/** Routes of registers: keys whose value is the latest write. */
import { type Static, Type } from "typebox";
import { namesType } from "../../../api/client/request.ts";
import { listReply } from "../../../api/reply.ts";
import { defineRoute, listOptions, ListQuery, type Reply } from "../../../api/route.ts";
import { keyParam } from "../../../api/router.ts";
import { PageEnd, WriteResult, WrittenValue } from "../../../api/schema.ts";
import { CoterieError } from "../../../core/errors.ts";
import { limits } from "../../../core/limits.ts";
import { valueContentTypes, valueFromBody, viewValue } from "../../../core/value.ts";
import type { Entry } from "../../../state/format/entry.ts";
import {
  getRegister,
  listRegisterNames,
  listRegisters,
  recordProperties,
  registerEntry,
  type RegisterRecord,
} from "../../../crdt/register.ts";
import { withLifetime } from "../../../state/format/extensions.ts";
import { ExpiresAt, TtlMs } from "./key-schema.ts";
import { entryLifetime, type LifetimePlace } from "../put-lifetime.ts";
import { KvBatch, parseBatch } from "./write-operations.ts";
import {
  copiesWaitMs,
  KeyWriteQuery,
  writeKeys,
  WriteQuery,
  type WriteRequest,
} from "./write-keys.ts";
import { missingKey } from "./missing-key.ts";
import { openNamespace, type ResolverContext } from "../../framework/namespace-resolver.ts";
import { timestampText } from "../../../state/hybrid-clock.ts";
import type { LiveEntry } from "../../../state/storage/live-entries.ts";
import type { Expiry } from "./expiry/expiry.ts";

/** Exactly one of `value` and `valueBase64` is present. */
export const KvItem = Type.Object(
  { key: Type.String(), ...WrittenValue.properties, expiresAt: ExpiresAt },
  { title: "KvItem" },
);
export type KvItem = Static<typeof KvItem>;
export const KvList = Type.Object(
  { items: Type.Array(KvItem), next: PageEnd },
  { title: "KvList" },
);
export type KvList = Static<typeof KvList>;

const PutQuery = Type.Object(
  { ...KeyWriteQuery.properties, ttlMs: Type.Optional(TtlMs) },
  { additionalProperties: false },
);
const BatchQuery = Type.Object(
  {
    ...WriteQuery.properties,
    ttlMs: Type.Optional(TtlMs),
    atomic: Type.Optional(
      Type.Boolean({ description: "all in one signed batch, or nothing: up to 128 keys, 1 MiB" }),
    ),
  },
  { additionalProperties: false },
);

/** `expiry` knows the lifetimes of public keys. */
export function registerRoutes(context: ResolverContext, expiry?: Pick<Expiry, "mayBeOverdue">) {
  const write = async (
    request: WriteRequest,
    entries: readonly Entry[],
    batch?: { readonly atomic: boolean },
  ): Promise<Reply> => {
    const opened = openNamespace(context, request.params, "write");
    // access to a private namespace can end, or its copy move, between a reply and the seal
    const isPlainPut = batch === undefined && !request.params.ns.startsWith("@");
    return writeKeys(context, request, opened, entries, { ...batch, isPlainPut });
  };
  const placeOf = ({ ns }: WriteRequest["params"]): LifetimePlace => {
    return { clock: context.clock, state: context.state, shownAs: ns };
  };
  return [
    defineRoute("GET /v1/kv/{ns}/{key}", {
      summary: "Get the value of a key; with Accept: application/octet-stream only its bytes",
      response: { as: "json", schema: KvItem, orBytes: true },
      handle: ({ params, headers }) => {
        const { namespace, state } = openNamespace(context, params);
        const record = getRegister(state, namespace, keyParam(params));
        if (record === undefined) throw missingKey("key", state, namespace, keyParam(params));
        if (!accepts(headers.accept, "application/octet-stream"))
          return { kind: "json", text: kvItemText(record) };
        const { kind, bytes } = record.value;
        return { kind: "bytes", bytes, headers: { "coterie-value-kind": kind } };
      },
    }),
    defineRoute("PUT /v1/kv/{ns}/{key}", {
      summary: "Write a key; the content type tells whether the value is text, JSON or bytes",
      query: PutQuery,
      waitMs: copiesWaitMs,
      body: { as: "bytes", types: valueContentTypes, bytesMax: limits.valueBytesMax },
      response: { as: "json", schema: WriteResult },
      handle: (request) => {
        const { params, query, body } = request;
        const entry = registerEntry(keyParam(params), valueFromBody(body.type, body.bytes));
        return write(request, [withLifetime(entry, entryLifetime(placeOf(params), query.ttlMs))]);
      },
    }),
    defineRoute("DELETE /v1/kv/{ns}/{key}", {
      summary: "Delete a key",
      query: KeyWriteQuery,
      waitMs: copiesWaitMs,
      response: { as: "json", schema: WriteResult },
      handle: (request) => write(request, [registerEntry(keyParam(request.params), undefined)]),
    }),
    defineRoute("GET /v1/kv/{ns}", {
      summary: `List keys in order with their values; a page ends early when it grows large. With Accept: ${namesType}, items may have only key and stamp`,
      query: ListQuery,
      response: { as: "json", schema: KvList },
      handle: ({ params, query, headers }) => {
        const { namespace, state, clock } = openNamespace(context, params);
        if (accepts(headers.accept, namesType)) {
          const mayBeOverdue = (live: LiveEntry): boolean =>
            state === context.state && (expiry?.mayBeOverdue(live) ?? true);
          return listReply(
            (options) => listRegisterNames(state, namespace, options, mayBeOverdue),
            listOptions(query),
            ({ key, stamp }) => JSON.stringify({ key, stamp: timestampText(stamp) }),
            clock,
          );
        }
        return listReply(
          (options) => listRegisters(state, namespace, options, viewValue),
          listOptions(query),
          kvItemText,
          clock,
        );
      },
    }),
    defineRoute("POST /v1/kv/{ns}", {
      summary: "Write and delete many keys at once",
      query: BatchQuery,
      waitMs: copiesWaitMs,
      body: { as: "json", schema: KvBatch, valueDepth: 3 },
      response: { as: "json", schema: WriteResult },
      handle: (request) => {
        const entries = parseBatch(request.body.text, placeOf(request.params), request.query.ttlMs);
        if (entries.length === 0) throw new CoterieError("BAD_REQUEST", "body/ops is empty");
        return write(request, entries, { atomic: request.query.atomic === true });
      },
    }),
  ];
}

/** A `KvItem`. */
export function kvItemText(record: RegisterRecord): string {
  return `{"key":${JSON.stringify(record.key)},${recordProperties(record)}}`;
}

function accepts(accept: string | undefined, type: string): boolean {
  const types = (accept ?? "").split(",").map((part) => part.split(";")[0]?.trim().toLowerCase());
  return types.includes(type);
}
