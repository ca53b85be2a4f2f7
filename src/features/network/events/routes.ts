import { isUtf8 } from "node:buffer";
import { type Static, Type } from "typebox";
import { eventPageStream, jsonReply, type SseEvent } from "../../../api/reply.ts";
import { defineRoute } from "../../../api/route.ts";
import { decodeUtf8 } from "../../../core/codec.ts";
import { CoterieError } from "../../../core/errors.ts";
import { topicProblem } from "./event.ts";
import type { QueuedEvent } from "./event-queue.ts";
import { eventLimits } from "./limits.ts";
import type { UserEvents } from "./user-events.ts";

export const EventMessage = Type.Object(
  {
    topic: Type.String(),
    author: Type.String({ description: "peer id of the member that published it" }),
    sentAt: Type.Number({ description: "Unix ms by the author's clock" }),
    data: Type.Optional(Type.String({ description: "present when the data is valid UTF-8" })),
    dataBase64: Type.Optional(Type.String({ description: "present when it is not" })),
    missedAfter: Type.Optional(
      Type.Integer({ description: "how many later messages this reader missed by being too slow" }),
    ),
    afterLoss: Type.Optional(
      Type.Literal(true, {
        description:
          "earlier messages of the author, perhaps of other topics, never reached this node",
      }),
    ),
  },
  { title: "EventMessage" },
);
export type EventMessage = Static<typeof EventMessage>;

export const PublishResult = Type.Object(
  {
    peers: Type.Integer({
      minimum: 0,
      description: "number of neighbours that events are sent to now",
    }),
  },
  { title: "PublishResult" },
);

export function eventRoutes(events: UserEvents) {
  return [
    defineRoute("POST /v1/events/{topic}", {
      summary: "Publish an event to the members that are subscribed now (at most once)",
      body: {
        as: "bytes",
        types: ["application/octet-stream", "text/plain", "application/json"],
        bytesMax: eventLimits.dataBytesMax,
      },
      response: { as: "json", schema: PublishResult },
      handle: async ({ params, body, signal }) =>
        jsonReply({ peers: await events.publish(topicParam(params), body.bytes, signal) }),
    }),
    defineRoute("GET /v1/events/{topic}", {
      summary: "Subscribe to the events of a topic",
      response: { as: "events", schema: EventMessage },
      handle: ({ params, signal }) =>
        eventPageStream(messagePages(events.subscribe(topicParam(params), signal))),
    }),
  ];
}

async function* messagePages(
  pages: AsyncIterable<readonly QueuedEvent[]>,
): AsyncGenerator<SseEvent[], void> {
  for await (const page of pages)
    yield page.map((event) => ({ data: JSON.stringify(eventMessage(event)) }));
}

export function topicParam({ topic }: { readonly topic: string }): string {
  const problem = topicProblem(topic);
  if (problem === undefined) return topic;
  throw new CoterieError("BAD_REQUEST", problem);
}

export function eventMessage(event: QueuedEvent): EventMessage {
  const { topic, author, sentAtMs, data, missedAfter, afterLoss } = event;
  const message: EventMessage = { topic, author, sentAt: sentAtMs };
  if (missedAfter) message.missedAfter = missedAfter;
  if (afterLoss) message.afterLoss = afterLoss;
  if (isUtf8(data)) message.data = decodeUtf8(data);
  else message.dataBase64 = data.toBase64();
  return message;
}
