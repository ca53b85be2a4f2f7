/** Subscribes to a topic. Messages are not stored, so a lost connection leaves a gap. Runs in browsers too. */
import type { AuthorNameOf } from "./author-name.ts";
import type { Client } from "./client.ts";
import { readMessageValue } from "./message-value.ts";
import { type Source, withOpening } from "./reconnecting.ts";

/**
 * - `ready`: the subscription stands, so messages that are published from now on can arrive.
 * - `message`: a member, perhaps this one, has published `value`.
 * - `gap`: `missed` messages were dropped, because the loop was too slow. Without `missed`, the connection to the daemon was lost, or
 *   the next message's author has sent some that never reached this node; another `ready` follows.
 */
export type TopicEvent<T = unknown> =
  | {
      readonly kind: "message";
      readonly value: T;
      /** The peer id of the member that published it. */
      readonly author: string;
      /** That member's name, which need not be unique. Missing if this node does not know it yet. */
      readonly authorName?: string;
      /** In Unix milliseconds, by the author's clock. */
      readonly sentAt: number;
    }
  | { readonly kind: "ready" }
  | { readonly kind: "gap"; readonly missed?: number };

export function topicSource(
  client: Client,
  nameOf: AuthorNameOf,
  topic: string,
  signal: AbortSignal,
): Source<TopicEvent> {
  let wasOpen = false;
  async function* read(): AsyncGenerator<TopicEvent, void> {
    if (wasOpen) yield { kind: "gap" };
    wasOpen = false;
    const messages = withOpening(
      (input) => client.stream("GET /v1/events/{topic}", { ...input, topic }),
      signal,
    );
    for await (const message of messages) {
      if (message === "open") {
        wasOpen = true;
        yield { kind: "ready" };
        continue;
      }
      const { author, sentAt, missedAfter } = message;
      if (message.afterLoss) yield* [{ kind: "gap" }, { kind: "ready" }] as const;
      const name = await nameOf(author, { signal });
      yield { kind: "message", value: readMessageValue(message), author, ...name, sentAt };
      if (missedAfter !== undefined) yield { kind: "gap", missed: missedAfter };
    }
  }
  return { read, isProgress: ({ kind }) => kind !== "gap" };
}
