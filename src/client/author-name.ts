/** Names the authors of messages and log items. Runs in browsers too. */
import { liveNames, type NamedPeer } from "../api/client/live-names.ts";
import type { CallOptions } from "../api/client/request.ts";
import type { Client } from "./client.ts";

/** Resolves with the property to add to an item, or with none if the name is unknown. */
export type AuthorNameOf = (
  peerId: string,
  options: CallOptions,
) => Promise<{ readonly authorName?: string }>;

/** If the names cannot be read, the earlier ones stay, so that an item is never lost for want of a name. */
export function authorNamesOf(client: Client): AuthorNameOf {
  let members: readonly NamedPeer[] = [];
  const read = async (options: CallOptions): Promise<readonly NamedPeer[]> => {
    try {
      ({ members } = await client.request("GET /v1/members/names", options));
    } catch (error) {
      if (options.signal?.aborted) throw error;
    }
    return members;
  };
  const nameOf = liveNames((listed) => {
    const names = new Map(listed.map(({ peerId, name }) => [peerId, { authorName: name }]));
    return (peerId) => names.get(peerId) ?? {};
  });
  return (peerId, options) => nameOf(peerId, () => read(options));
}
