/** Caches the names of members for a stream, during which members may join or be renamed. Runs in browsers too. */

export type NamedPeer = { readonly peerId: string; readonly name: string };

const namesAgeMsMax = 5_000;

/** `index` turns a list into a lookup. The list is read again when it is old, and once for each peer that it lacks. */
export function liveNames<Name>(
  index: (members: readonly NamedPeer[]) => (peerId: string) => Name,
): (peerId: string, read: () => Promise<readonly NamedPeer[]>) => Promise<Name> {
  const seen = new Set<string>();
  let nameOf = index([]);
  let askedAt = -Infinity;
  return async (peerId, read) => {
    if (!seen.has(peerId) || performance.now() - askedAt > namesAgeMsMax) {
      const members = await read();
      nameOf = index(members);
      askedAt = performance.now();
      for (const member of [...members, { peerId }]) seen.add(member.peerId);
    }
    return nameOf(peerId);
  };
}
