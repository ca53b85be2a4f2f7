/** Names the authors of data on a terminal. Scripts get peer ids, which never change. */
import { liveNames } from "../api/client/live-names.ts";
import type { Client } from "../client/client.ts";
import { CoterieError } from "../core/errors.ts";
import { readForNote } from "./confirmations.ts";
import type { CommandContext } from "./context.ts";
import { memberNames, type NameOf } from "./member-names.ts";
import type { Column } from "./table.ts";

const peerIds = /(?<!\/)12D3KooW\w+/g;

/** Includes removed members, whose data stays. If the daemon cannot tell the names, the data is still shown, with short ids. */
export async function authorNames(
  call: CommandContext,
  client: Client = call.client,
): Promise<NameOf> {
  return memberNames((await readForNote(call, () => requestAuthors(client))) ?? []);
}

/** Like `authorNames`, but returns untruncated names even if the output is piped. Use it for output that scripts do not parse. */
export async function fullNames({ client }: CommandContext): Promise<NameOf> {
  return memberNames(await requestAuthors(client), Infinity);
}

async function requestAuthors(client: Client): Promise<{ peerId: string; name: string }[]> {
  const { members } = await client.request("GET /v1/members/names");
  return members.map(({ peerId, name, removed }) => ({
    peerId,
    name: removed ? `${name} (removed)` : name,
  }));
}

/** As `authorNames`, for a stream, during which members may join or be renamed. */
export function liveAuthorNames(call: CommandContext): (peerId: string) => Promise<string> {
  const { client } = call; // Each new client would keep a connection open.
  const nameOf = liveNames<string>(memberNames);
  const read = async () => (await readForNote(call, () => requestAuthors(client))) ?? [];
  return (peerId) => nameOf(peerId, read);
}

export function authorColumn(title: string, nameOf: NameOf): Column<{ readonly author: string }> {
  return { title, plain: ({ author }) => author, human: ({ author }) => nameOf(author) };
}

/** On a terminal, replaces the peer ids in a daemon's message, except those in addresses. */
export async function replacePeerIds(call: CommandContext, message: string): Promise<string> {
  if (!call.out.tty || call.out.json || message.search(peerIds) === -1) return message;
  const nameOf = await authorNames(call);
  return message.replaceAll(peerIds, (peerId) => nameOf(peerId));
}

/** Applies `replacePeerIds` to the message of an error, and returns that error. */
export async function withMemberNames(call: CommandContext, error: unknown): Promise<unknown> {
  if (error instanceof CoterieError) error.message = await replacePeerIds(call, error.message);
  return error;
}
