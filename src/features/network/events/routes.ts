import { type Static, Type } from "typebox";
import { eventStream, jsonReply } from "../../../api/reply.ts";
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
  },
  { title: "EventMessage" },
);
export type EventMessage = Static<typeof EventMessage>;

export const PublishResult = Type.Object(
  {
    peers: Type.Integer({ minimum: 0, description: "number of peers that the event was sent to" }),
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
      handle: async ({ params, body }) =>
        jsonReply({ peers: await events.publish(topicParam(params), body.bytes) }),
    }),
    defineRoute("GET /v1/events/{topic}", {
      summary: "Subscribe to the events of a topic",
      response: { as: "events", schema: EventMessage },
      handle: ({ params, signal }) =>
        eventStream(events.subscribe(topicParam(params), signal), (event) => ({
          data: JSON.stringify(eventMessage(event)),
        })),
    }),
  ];
}

export function topicParam({ topic }: { readonly topic: string }): string {
  const problem = topicProblem(topic);
  if (problem === undefined) return topic;
  throw new CoterieError("BAD_REQUEST", problem);
}

export function eventMessage(event: QueuedEvent): EventMessage {
  const { topic, author, sentAtMs, data, missedAfter } = event;
  const message = { topic, author, sentAt: sentAtMs, ...(missedAfter && { missedAfter }) };
  try {
    return { ...message, data: decodeUtf8(data) };
  } catch {
    return { ...message, dataBase64: data.toBase64() };
  }
}
