/** Follows a log: its last items, then each new one. Runs in browsers too. */
import { toCoterieError } from "../core/errors.ts";
import type { AuthorNameOf } from "./author-name.ts";
import type { Client, LogTail } from "./client.ts";
import { type LoggedValue, toLoggedValue } from "./read-log.ts";
import { type Source, withOpening } from "./reconnecting.ts";

export type FollowLogOptions = {
  /** How many of the existing items come first: 100 by default, and at most 10,000. Large items make it fewer. */
  readonly tail?: number;
  /** Of the last event of an earlier run: all that has arrived since, in place of the `tail`. */
  readonly cursor?: string;
  /** Ends the loop with an error. To end it from inside, leave it. */
  readonly signal?: AbortSignal;
};

/**
 * - `item`: new items come as they arrive, which after a partition is not the order of the log. Their `position` sorts like the log.
 * - `reset`: forget all items. The log was deleted, or the node cannot continue from the cursor, and the last `tail` items follow again.
 */
export type LogEvent<T = unknown> = (
  | ({ readonly kind: "item" } & LoggedValue<T>)
  | { readonly kind: "reset" }
) & {
  /** Continues after this event, see `FollowLogOptions`. Missing until the last item of the `tail`. */
  readonly cursor?: string;
};

type FollowedLog = Omit<FollowLogOptions, "signal"> & { readonly ns: string; readonly key: string };

export function logSource(
  client: Client,
  nameOf: AuthorNameOf,
  { tail = 100, cursor: given, ...log }: FollowedLog,
  signal: AbortSignal,
): Source<LogEvent> {
  let cursor = given ?? undefined; // Empty storage returns null.
  /** The program may have items from before. */
  let isStale = cursor !== undefined;
  const eventOf = async (item: LogTail["items"][number]): Promise<LogEvent> => ({
    kind: "item",
    ...toLoggedValue(item),
    ...(await nameOf(item.author, { signal })),
  });

  async function* watch(): AsyncGenerator<LogEvent, void> {
    let startsOver = isStale && cursor === undefined;
    const query = { tail, ...(cursor !== undefined && { cursor }) };
    const changes = client.stream("GET /v1/log/{ns}/{key}/watch", { ...log, query, signal });
    for await (const change of changes) {
      if (startsOver) yield { kind: "reset" };
      startsOver = false;
      isStale = true;
      ({ cursor } = change);
      const place = cursor === undefined ? {} : { cursor };
      if (change.deleted) yield { kind: "reset", ...place };
      if (change.item) yield { ...(await eventOf(change.item)), ...place };
    }
  }

  /** A daemon or a holder on 0.9.0 has no cursors, and reports a deletion with the next item. */
  async function* followItems(): AsyncGenerator<LogEvent, void> {
    const items = withOpening(
      (input) =>
        client.stream("GET /v1/log/{ns}/{key}/follow", { ...input, ...log, query: { tail } }),
      signal,
    );
    for await (const item of items) {
      if (item === "open" ? isStale : item.followsDeletion) yield { kind: "reset" };
      isStale = true;
      if (item !== "open") yield await eventOf(item);
    }
  }

  async function* read(): AsyncGenerator<LogEvent, void> {
    try {
      yield* watch();
    } catch (error) {
      const { code } = toCoterieError(error);
      if (code !== "BAD_CURSOR" && code !== "NO_ROUTE") throw error;
      cursor = undefined;
      if (code === "NO_ROUTE") yield* followItems();
    }
  }
  return { read, isProgress: ({ kind }) => kind === "item" };
}
