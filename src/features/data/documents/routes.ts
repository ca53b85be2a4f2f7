import { type Static, Type } from "typebox";
import { defineRoute, listOptions, ListQuery } from "../../../api/route.ts";
import { docDelete } from "../../../crdt/text.ts";
import { keyRefOf } from "../../../state/storage/tables.ts";
import { requireKeyMatch } from "../key-etag.ts";
import { MatchQuery } from "../../../api/precondition.ts";
import { keyParam } from "../../../api/router.ts";
import { eventStream, jsonReply } from "../../../api/reply.ts";
import { PageEnd, Timestamp, WriteResult, WrittenAt } from "../../../api/schema.ts";
import { CoterieError } from "../../../core/errors.ts";
import { limits } from "../../../core/limits.ts";
import { timestampText } from "../../../state/hybrid-clock.ts";
import { dataFormats } from "./data-formats.ts";
import { findDeletedText } from "./deleted-text.ts";
import type { DocumentState, EditResult } from "./document.ts";
import type { Documents } from "./documents.ts";
import { documentLimits } from "./limits.ts";
import { openNamespace, type ResolverContext } from "../../framework/namespace-resolver.ts";
import { type DocEdit } from "./worker-client.ts";

const Count = Type.Integer({ minimum: 0 });

export const DocText = Type.Object(
  {
    key: Type.String(),
    text: Type.String(),
    stamp: Timestamp,
    writtenAt: WrittenAt,
    entries: Count,
    refused: Type.Integer({
      description: "entries and updates skipped: invalid, or edits of another writer's text",
    }),
    partly: Type.Integer({
      description: "updates applied in part: they refer to text that is missing here",
    }),
    rivals: Type.Optional(
      Type.Array(Type.Object({ line: Type.Integer({ minimum: 1 }), text: Type.String() }), {
        description: "with `check`: the lines in which rival edits that were made apart have met",
      }),
    ),
  },
  { title: "DocText" },
);

export const DocList = Type.Object(
  {
    items: Type.Array(
      Type.Object({
        key: Type.String(),
        entries: Count,
        bytes: Type.Integer({ minimum: 0, description: "size of its updates, not of its text" }),
        writers: Count,
        stamp: Timestamp,
        writtenAt: WrittenAt,
      }),
    ),
    next: PageEnd,
  },
  { title: "DocList" },
);
export type DocList = Static<typeof DocList>;

export const DocState = Type.Object(
  {
    client: Type.Integer({ description: "the Yjs client id for the edits of this editor" }),
    updateBase64: Type.String({ description: "Yjs update, version 1, of the text named text" }),
  },
  { title: "DocState" },
);

export const DocChange = Type.Object(
  {
    ...DocState.properties,
    isWhole: Type.Boolean({
      description:
        "true if the update is the whole document: at first, after a deletion, and if a writer has taken an edit back",
    }),
    epoch: Type.String({
      description: "changes when the document is deleted, after which its Yjs ids are used again",
    }),
  },
  { title: "DocChange" },
);
export type DocChange = Static<typeof DocChange>;

const DocTextQuery = Type.Object(
  {
    check: Type.Optional(
      Type.Enum(["text", ...dataFormats], {
        description: "also find rival edits, in a text of this format",
      }),
    ),
  },
  { additionalProperties: false },
);

const DocStateQuery = Type.Object(
  {
    client: Type.Optional(
      Type.Integer({
        minimum: 0,
        description:
          "the client id of an earlier answer, which the editor keeps until the daemon restarts or wakes from sleep; without it, each answer has another one",
      }),
    ),
  },
  { additionalProperties: false },
);

const DocEdits = Type.Object(
  {
    edits: Type.Array(Type.Tuple([Count, Count, Type.String()]), {
      minItems: 1,
      maxItems: documentLimits.docSplicesMax,
      description:
        "[position, units to delete, text to insert]; positions count UTF-16 units in the text as the edits before left it",
    }),
  },
  { title: "DocEdits", additionalProperties: false },
);

const DocMerge = Type.Object(
  {
    base: Type.String({ description: "the document's text when the copy was made" }),
    text: Type.String({ description: "the edited copy" }),
    format: Type.Optional(
      Type.Enum(dataFormats, { description: "a merge that makes a valid copy invalid is refused" }),
    ),
    rivals: Type.Optional(
      Type.Enum(["take", "resolve"], {
        description:
          "take: merge although the document has rival lines that the base lacks; resolve: declare those in the base to be right",
      }),
    ),
  },
  { title: "DocMerge", additionalProperties: false },
);

export const DocWritten = Type.Object(
  {
    length: Type.Integer({ minimum: 0, description: "length of the document, in UTF-16 units" }),
    stamp: Type.Union([Timestamp, Type.Null()], {
      description: "stamp of the last entry written; null when nothing changed",
    }),
  },
  { title: "DocWritten" },
);

export const DocMerged = Type.Object(
  { text: Type.String({ description: "the merged document" }), ...DocWritten.properties },
  { title: "DocMerged" },
);

const DeletedTextPage = Type.Object(
  { keys: Type.Array(Type.String()), next: PageEnd },
  { title: "DeletedTextPage" },
);

const DocRefreshed = Type.Object(
  {
    stamp: Type.Union([Timestamp, Type.Null()], {
      description: "stamp of the copy; null if the document had no deleted text",
    }),
  },
  { title: "DocRefreshed" },
);

export function documentRoutes(documents: Documents, context: ResolverContext) {
  return [...readRoutes(documents, context), ...writeRoutes(documents, context)];
}

function readRoutes(all: Documents, context: ResolverContext) {
  const source = (params: { readonly ns: string }) => {
    const open = openNamespace(context, params);
    return { ...open, documents: all.of(open) };
  };
  return [
    defineRoute("GET /v1/doc/{ns}", {
      summary: "List documents in key order, without their texts",
      query: ListQuery,
      response: { as: "json", schema: DocList },
      handle: async ({ params, query, signal }) => {
        const { namespace, documents } = source(params);
        const { items, next } = await documents.list(namespace, listOptions(query), signal);
        return jsonReply({ items: items.map(withTimestampText), next: next ?? null });
      },
    }),
    defineRoute("GET /v1/erasures/{ns}/documents", {
      summary: "List the documents that still carry deleted text; a page can be empty",
      query: Type.Object({ after: Type.Optional(Type.String()) }, { additionalProperties: false }),
      response: { as: "json", schema: DeletedTextPage },
      handle: async ({ params, query, signal }) => {
        const { items, next } = await findDeletedText(source(params), query.after, signal);
        return jsonReply({ keys: items, next: next ?? null });
      },
    }),
    defineRoute("GET /v1/doc/{ns}/{key}", {
      summary: "Get the text of a document",
      query: DocTextQuery,
      response: { as: "json", schema: DocText },
      handle: async ({ params, query }) => {
        const { namespace, documents } = source(params);
        const found = await documents.get(namespace, keyParam(params), query.check);
        if (found === undefined) throw new CoterieError("NOT_FOUND", "there is no such document");
        return jsonReply(withTimestampText(found));
      },
    }),
    defineRoute("GET /v1/doc/{ns}/{key}/state", {
      summary: "Get a document as one Yjs update, for editors with a Yjs document of their own",
      query: DocStateQuery,
      response: { as: "json", schema: DocState },
      handle: async ({ params, query }) => {
        const { namespace, documents } = source(params);
        return jsonReply(
          stateView(await documents.state(namespace, keyParam(params), query.client)),
        );
      },
    }),
    defineRoute("GET /v1/doc/{ns}/{key}/follow", {
      summary: "Stream a document as a Yjs update, then its changes, for editors",
      query: DocStateQuery,
      response: { as: "events", schema: DocChange },
      handle: ({ params, query, signal }) => {
        const { namespace, documents, until } = source(params);
        const states = documents.follow(namespace, keyParam(params), query.client, until(signal));
        return eventStream(states, (state) => {
          const { isWhole, epoch } = state;
          return { data: JSON.stringify({ ...stateView(state), isWhole, epoch }) };
        });
      },
    }),
  ];
}

function writeRoutes(documents: Documents, context: ResolverContext) {
  const edit = (
    params: { readonly ns: string; readonly key: string },
    change: DocEdit,
    signal: AbortSignal,
  ) => {
    const open = openNamespace(context, params, "write");
    return documents.of(open).edit(open.namespace, keyParam(params), change, signal);
  };
  return [
    defineRoute("POST /v1/doc/{ns}/{key}/edit", {
      summary: "Insert and delete text at positions; all edits are applied, or none",
      body: { as: "json", schema: DocEdits },
      response: { as: "json", schema: DocWritten },
      handle: async ({ params, body, signal }) => {
        const splices = body.value.edits.map(([at, remove, insert]) => ({ at, remove, insert }));
        return jsonReply(written(await edit(params, { splices }, signal)));
      },
    }),
    defineRoute("POST /v1/doc/{ns}/{key}/merge", {
      summary: "Merge an edited copy into a document (three-way merge)",
      query: MatchQuery,
      body: { as: "json", schema: DocMerge, bytesMax: 2 * documentLimits.docFileBytesMax },
      response: { as: "json", schema: DocMerged },
      handle: async ({ params, query, body, signal }) => {
        if (query.ifMatch !== undefined) {
          const { state, namespace } = openNamespace(context, params, "write");
          const live = state.live(keyRefOf(namespace, docDelete(keyParam(params))));
          requireKeyMatch(state, params.key, query.ifMatch, live);
        }
        const result = await edit(params, body.value, signal);
        return jsonReply({ text: result.text, ...written(result) });
      },
    }),
    defineRoute("POST /v1/doc/{ns}/{key}/update", {
      summary: "Apply a Yjs update that an editor made under its client id from `state`",
      body: {
        as: "bytes",
        types: ["application/octet-stream"],
        bytesMax: limits.valueBytesMax,
      },
      response: { as: "json", schema: DocWritten },
      handle: async ({ params, body, signal }) => {
        return jsonReply(written(await edit(params, { update: body.bytes }, signal)));
      },
    }),
    defineRoute("POST /v1/doc/{ns}/{key}/refresh", {
      summary: "Replace a document by a fresh copy, which has the same text and no deleted text",
      response: { as: "json", schema: DocRefreshed },
      handle: async ({ params, signal }) => {
        const open = openNamespace(context, params, "write");
        const stamp = await documents.of(open).refresh(open.namespace, keyParam(params), signal);
        return jsonReply({ stamp: stamp === undefined ? null : timestampText(stamp) });
      },
    }),
    defineRoute("DELETE /v1/doc/{ns}/{key}", {
      summary: "Delete a document; concurrent edits by other members are deleted with it",
      query: MatchQuery,
      response: { as: "json", schema: WriteResult },
      handle: async ({ params, query }) => {
        const open = openNamespace(context, params, "write");
        const stamp = await documents
          .of(open)
          .delete(open.namespace, keyParam(params), query.ifMatch);
        return jsonReply({ written: 1, stamp: timestampText(stamp) });
      },
    }),
  ];
}

function withTimestampText(item: { readonly stamp: bigint }): object {
  const { stamp } = item;
  return { ...item, stamp: timestampText(stamp), writtenAt: Number(stamp >> 16n) };
}

function stateView({ client, update }: DocumentState): Static<typeof DocState> {
  return { client, updateBase64: update.toBase64() };
}

function written({ length, stamp }: EditResult): { length: number; stamp: string | null } {
  return { length, stamp: stamp === undefined ? null : timestampText(stamp) };
}
