/** `watch`: changes of keys of all types, from the change feed. */
import { type Static, Type } from "typebox";
import { eventPageStream } from "../../../api/reply.ts";
import { defineRoute } from "../../../api/route.ts";
import { watchKeys } from "../../../crdt/watch.ts";
import { keyProperties, selectionOf, SelectionQuery } from "./key-schema.ts";
import { openNamespace, type ResolverContext } from "../../framework/namespace-resolver.ts";

/** What a key holds after its latest change. */
export const WatchEvent = Type.Object(
  {
    cursor: Type.String({ description: "resumes after this event" }),
    ...keyProperties,
    author: Type.String({ description: "peer id of the member that made the latest change" }),
    stamp: Type.String(),
  },
  { title: "WatchEvent" },
);
export type WatchEvent = Static<typeof WatchEvent>;

const WatchQuery = Type.Object(
  { ...SelectionQuery.properties, cursor: Type.Optional(Type.String({ maxLength: 256 })) },
  { additionalProperties: false },
);

export function watchRoutes(context: ResolverContext) {
  return [
    defineRoute("GET /v1/watch/{ns}", {
      summary:
        "Stream changes of keys of all types, from now, from a cursor, or from the start (cursor 0)",
      query: WatchQuery,
      response: { as: "events", schema: WatchEvent },
      handle: ({ params, query, headers, signal }) => {
        const cursor = lastEventId(headers["last-event-id"]) ?? query.cursor;
        const options = { ...selectionOf(query), cursor };
        const open = openNamespace(context, params);
        return eventPageStream(watchKeys(open, open.namespace, options, open.until(signal)));
      },
    }),
  ];
}

/** An `EventSource` reconnects to its first URL, so only this header tells what it has received since. */
function lastEventId(header: string | string[] | undefined): string | undefined {
  return typeof header === "string" && header !== "" ? header : undefined;
}
