/** One stream carries all that an open document needs, since a browser without WebSockets has only six connections per host. */
import { Type } from "typebox";
import { eventParser } from "../../../../api/client/events.ts";
import { eventStream, jsonReply } from "../../../../api/reply.ts";
import { defineRoute, type Reply } from "../../../../api/route.ts";
import { BoundedQueue } from "../../../../core/bounded-queue.ts";
import { encodeUtf8 } from "../../../../core/codec.ts";
import { CoterieError } from "../../../../core/errors.ts";
import { checkJsonBudget } from "../../../../core/json-budget.ts";
import { type FeatureContext, routesOf } from "../../../framework/feature.ts";
import { roomLimits } from "./limits.ts";
import { roomIdOf } from "./access.ts";
import type { LogSearch } from "./log-search.ts";
import type { Rooms } from "./rooms.ts";
import { Presence, RoomEvent } from "../../../../api/log-schema.ts";

const RoomQuery = Type.Object(
  {
    search: Type.Optional(
      Type.Enum(["list", "ask"], {
        description: "for an empty log: list the members that may have it, or also ask them",
      }),
    ),
  },
  { additionalProperties: false },
);
const SeatedPresence = Type.Object(
  { seat: Type.String(), ...Presence.properties },
  { additionalProperties: false },
);

export function roomRoutes(context: FeatureContext, rooms: Rooms, search: LogSearch) {
  return [
    defineRoute("GET /v1/room/{ns}/{key}", {
      summary: "Stream a log from its last item, and the presence of the other clients that do so",
      query: RoomQuery,
      response: { as: "events", schema: RoomEvent },
      handle: async (request) => {
        const id = roomIdOf(context, request.params);
        const ended = new AbortController();
        const signal = AbortSignal.any([request.signal, ended.signal]);
        // That route checks access, and is forwarded to a holder if this node has no copy.
        const follow = routesOf(context.daemon).find(
          ({ name }) => name === "GET /v1/log/{ns}/{key}/follow",
        )!;
        const log = await follow.handle({ ...request, query: { tail: 1 }, signal });
        let hasItem = false;
        async function* items(): AsyncGenerator<string> {
          for await (const item of itemTexts(log)) {
            hasItem = true;
            yield `{"item":${item}}`;
          }
          throw new CoterieError("UNREACHABLE", "the stream of the log has ended");
        }
        async function* findings(): AsyncGenerator<RoomEvent> {
          if (request.query.search === undefined) return;
          for await (const awaited of search.run(id, signal, () => hasItem)) {
            yield { awaited };
            if (request.query.search === "list") return;
          }
        }
        const sources = [items(), findings(), rooms.enter(id, signal)];
        return eventStream(merge<RoomEvent | string>(sources, signal, ended), (event) => ({
          data: typeof event === "string" ? event : JSON.stringify(event),
        }));
      },
    }),
    defineRoute("PUT /v1/room/{ns}/{key}", {
      summary: "Set a client's presence, such as its cursor; it is never stored",
      body: { as: "json", schema: SeatedPresence },
      response: { as: "json", schema: Type.Object({}) },
      whileDraining: true,
      handle: ({ params, body }) => {
        checkJsonBudget(body.text, roomLimits.stateBudget);
        const { seat, ...presence } = body.value;
        if (rooms.find(roomIdOf(context, params))?.publish(seat, presence)) return jsonReply({});
        throw new CoterieError("NOT_FOUND", "this room has no such seat", {
          hint: "use the seat from an open stream of the room",
        });
      },
    }),
  ];
}

/** Items stay text, so that their JSON values pass unchanged. */
async function* itemTexts(log: Reply): AsyncGenerator<string> {
  if (log.kind !== "stream") return;
  const parse = eventParser((text) => (text.startsWith('{"position"') ? text : JSON.parse(text)));
  for await (const chunk of log.chunks) {
    for (const item of parse(typeof chunk === "string" ? encodeUtf8(chunk) : chunk))
      yield typeof item === "string" ? item : JSON.stringify(item);
  }
}

/** Yields from all sources, reading at most one item ahead in each, until one fails. Then it aborts `ended`. */
async function* merge<T>(
  sources: readonly AsyncIterator<T>[],
  signal: AbortSignal,
  ended: AbortController,
): AsyncGenerator<T> {
  const ready = new BoundedQueue<{ source: AsyncIterator<T>; value: T }>(sources.length);
  const pull = (source: AsyncIterator<T>): void =>
    void source.next().then(
      (next) => next.done === true || ready.put({ source, value: next.value }),
      (error: unknown) => ended.abort(error),
    );
  try {
    for (const source of sources) pull(source);
    for (;;) {
      const { source, value } = await ready.take(signal);
      yield value;
      pull(source);
    }
  } finally {
    ended.abort();
    void Promise.allSettled(sources.map(async (source) => source.return?.()));
  }
}
