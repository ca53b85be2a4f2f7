/** Follows the list of members: all of them, then each one that changes. Runs in browsers too. */
import { comparedText } from "../features/network/members/compared-text.ts";
import type { MembersQuery } from "../features/network/members/routes.ts";
import type { Client, Member } from "./client.ts";
import { type Source, withOpening } from "./reconnecting.ts";

/** A member must match all given conditions. */
export type MemberFilter = {
  /** A peer id, or a name in which `*` is any text. */
  readonly name?: string;
  readonly status?: Member["status"];
  /** Each is `NAME`, `NAME=VALUE` or `NAME~PATTERN`. */
  readonly tag?: readonly string[];
  /** As `tag`, for labels. */
  readonly label?: readonly string[];
};

/**
 * - `put`: a member as it is now. Changes of only `rttMs` and `lastHeardAt` are not reported.
 * - `delete`: the member was removed or forgotten, or no longer matches the filter.
 * - `ready`: all members were there before this event. From here on, events are changes.
 * - `reset`: forget all members, since the connection to the daemon was lost. The list and another `ready` follow.
 */
export type MemberEvent =
  | { readonly kind: "put" | "delete"; readonly member: Member }
  | { readonly kind: "ready" }
  | { readonly kind: "reset" };

export function memberSource(
  client: Client,
  filter: MemberFilter,
  signal: AbortSignal,
): Source<MemberEvent> {
  const query = filter as MembersQuery;
  const list = async (): Promise<Member[]> =>
    (await client.request("GET /v1/members", { query, signal })).members;
  let isStale = false;

  /**
   * The watch does not mark the end of its first list, so `ready` follows a list from before the watch. A second list finds the members
   * that left in between, which the watch does not report.
   */
  async function* read(): AsyncGenerator<MemberEvent, void> {
    const before = await list();
    const known = new Map<string, string>();
    const lines = withOpening(
      (input) => client.stream("GET /v1/members/watch", { ...input, query }),
      signal,
    );
    for await (const member of lines) {
      if (member === "open") {
        const staying = new Set((await list()).map(({ peerId }) => peerId));
        if (isStale) yield { kind: "reset" };
        isStale = true;
        for (const each of before) if (staying.has(each.peerId)) yield* changeOf(each, known);
        yield { kind: "ready" };
      } else yield* changeOf(member, known);
    }
  }
  return { read, isProgress: ({ kind }) => kind === "ready" };
}

/** Records a member in `known`, and yields an event unless the program has this state of it already. */
function* changeOf(member: Member, known: Map<string, string>): Generator<MemberEvent> {
  const text = comparedText(member);
  if (member.gone) {
    if (known.delete(member.peerId)) yield { kind: "delete", member };
  } else if (known.get(member.peerId) !== text) {
    known.set(member.peerId, text);
    yield { kind: "put", member };
  }
}
