/** Each kind of stream that can be quiet, and each way in which a reader can leave one. */
import { once } from "node:events";
import { Readable } from "node:stream";
import type { NodeClient } from "../../src/client/node-client.ts";

type Stream = AsyncGenerator<unknown, void>;

/** Each yields one item, and is then quiet. The log `quiet` must have one item. */
export const streamKinds: Record<string, (node: NodeClient) => Stream> = {
  subscribe: (node) => node.subscribe("quiet"),
  follow: (node) => node.follow("empty"),
  followLog: (node) => node.followLog("app", "quiet"),
  followMembers: (node) => node.followMembers({ name: "nobody" }),
  "client.stream": ({ client }) =>
    client.stream("GET /v1/log/{ns}/{key}/follow", { ns: "app", key: "quiet" }),
};

/** Each gets a stream that is unread. `untilOpen` resolves once the daemon serves it. */
export const waysToLeave: Record<
  string,
  (stream: Stream, untilOpen: () => Promise<void>) => Promise<unknown>
> = {
  break: async (stream) => {
    for await (const _ of stream) break;
  },
  "return()": async (stream, untilOpen) => {
    await stream.next();
    const pending = stream.next();
    await untilOpen();
    await Promise.all([stream.return(), pending]);
  },
  disposal: async (stream, untilOpen) => {
    await using disposed = stream;
    await disposed.next();
    void disposed.next();
    await untilOpen();
  },
  "a destroyed Readable": async (stream, untilOpen) => {
    const readable = Readable.from(stream);
    await once(readable, "data");
    await untilOpen();
    await once(readable.destroy(), "close");
  },
  "a failed Readable": async (stream, untilOpen) => {
    const readable = Readable.from(stream);
    await once(readable, "data");
    await untilOpen();
    await once(readable.destroy(new Error("the visitor has left")), "error");
  },
};
