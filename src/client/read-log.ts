/** Reads a log, whose route returns pages from the end backwards. Runs in browsers too. */
import type { CallOptions } from "../api/client/client.ts";
import { readPlainValue } from "../api/plain-value.ts";
import { CoterieError } from "../core/errors.ts";
import type { AuthorNameOf } from "./author-name.ts";
import type { Client, LogTail } from "./client.ts";

/** An item of a log, as `readLog` returns it. */
export type LoggedValue<T = unknown> = {
  readonly value: T;
  /** The peer id of the member that appended it. */
  readonly author: string;
  /** That member's name, which need not be unique. Missing if this node does not know it yet, and in browsers. */
  readonly authorName?: string;
  /** In Unix milliseconds. */
  readonly writtenAt: number;
  /** Identifies the item in its log. */
  readonly position: string;
};

export type ReadLogOptions = CallOptions & {
  /** Reads only this many of the latest items. */
  readonly limit?: number | undefined;
  /** Reads only items that precede the one with this `position`. */
  readonly before?: string | undefined;
};

const itemsPerPage = 1_000;

export async function readLogItems(
  client: Client,
  nameOf: AuthorNameOf,
  log: { readonly ns: string; readonly key: string },
  { limit = Infinity, before, ...options }: ReadLogOptions,
): Promise<LoggedValue[]> {
  const isCount = limit === Infinity || (Number.isInteger(limit) && limit >= 0);
  if (!isCount) throw new CoterieError("BAD_REQUEST", "limit must be an integer of 0 or more");
  const newestFirst: LoggedValue[] = [];
  let position = before;
  while (newestFirst.length < limit) {
    const query = {
      limit: Math.min(limit - newestFirst.length, itemsPerPage),
      ...(position === undefined ? {} : { before: position }),
    };
    const input = { ...options, ...log, query };
    const page: LogTail = await client.request("GET /v1/log/{ns}/{key}", input);
    for (const item of page.items.toReversed())
      newestFirst.push({ ...toLoggedValue(item), ...(await nameOf(item.author, options)) });
    if (page.before === null) break;
    position = page.before;
  }
  return newestFirst.toReversed();
}

export function toLoggedValue(item: LogTail["items"][number]): LoggedValue {
  const { author, writtenAt, position } = item;
  return { value: readPlainValue(item), author, writtenAt, position };
}
