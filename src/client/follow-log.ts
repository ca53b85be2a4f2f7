/** Follows a log: its last items, then each new one. Runs in browsers too. */
import type { AuthorNameOf } from "./author-name.ts";
import type { Client } from "./client.ts";
import { type LoggedValue, toLoggedValue } from "./read-log.ts";
import { type Source, withOpening } from "./reconnecting.ts";

export type FollowLogOptions = {
  /** How many of the existing items come first: 100 by default, and at most 10,000. Large items make it fewer. */
  readonly tail?: number;
  /** Ends the loop with an error. To end it from inside, leave it. */
  readonly signal?: AbortSignal;
};

/**
 * - `item`: new items come as they arrive, which after a partition is not the order of the log. Their `position` sorts like the log.
 * - `reset`: forget all items. The log was deleted, or the connection to the daemon was lost, and the last `tail` items follow again.
 */
export type LogEvent = ({ readonly kind: "item" } & LoggedValue) | { readonly kind: "reset" };

export function logSource(
  client: Client,
  nameOf: AuthorNameOf,
  { tail = 100, ...log }: { readonly ns: string; readonly key: string; readonly tail?: number },
  signal: AbortSignal,
): Source<LogEvent> {
  let isStale = false;
  async function* read(): AsyncGenerator<LogEvent, void> {
    const items = withOpening(
      (input) =>
        client.stream("GET /v1/log/{ns}/{key}/follow", { ...input, ...log, query: { tail } }),
      signal,
    );
    for await (const item of items) {
      if (item === "open" ? isStale : item.followsDeletion) yield { kind: "reset" };
      isStale = true;
      if (item !== "open")
        yield { kind: "item", ...toLoggedValue(item), ...(await nameOf(item.author, { signal })) };
    }
  }
  return { read, isProgress: ({ kind }) => kind === "item" };
}
