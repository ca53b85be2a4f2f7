/** Shows kad-dht's routing table. */
import { sha256 } from "../../core/identity.ts";
import type { Libp2pNode } from "../libp2p/libp2p.ts";
import type { Swarm } from "../swarm.ts";
import type { DhtEntry } from "../types.ts";

/** The most distant bucket comes first. */
export async function dhtEntries(node: Libp2pNode, swarm: Swarm): Promise<DhtEntry[]> {
  const own = sha256(node.peerId.toMultihash().bytes);
  const contacts = node.services.dht.routingTable.kb?.toIterable() ?? [];
  const entries = Array.from(contacts, async ({ peerId, kadId }) => {
    const peer = peerId.toString();
    return { peer, bucket: sharedBits(own, kadId), addresses: await swarm.claimedAddresses(peer) };
  });
  return (await Promise.all(entries)).toSorted((a, b) => a.bucket - b.bucket);
}

/** The length in bits of the XOR of two keys' SHA-256 hashes, which is Kademlia's distance: 0 to 256. */
export function distanceBits(a: Uint8Array, b: Uint8Array): number {
  return 256 - sharedBits(sha256(a), sha256(b));
}

export function sharedBits(a: Uint8Array, b: Uint8Array): number {
  const at = a.findIndex((byte, index) => byte !== b[index]);
  return at === -1 ? 8 * a.length : 8 * at + Math.clz32(a[at]! ^ b[at]!) - 24;
}
