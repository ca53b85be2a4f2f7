/**
 * Stores and reads provider records at single members. kad-dht would dial twenty peers to find the
 * closest ones, which the member list already tells.
 */
import type { QueryEvent } from "@libp2p/kad-dht";
import { peerIdFromString } from "@libp2p/peer-id";
import { CoterieError } from "../../core/errors.ts";
import { sha256 } from "../../core/identity.ts";
import type { PeerId } from "../../core/ports.ts";
import { netLimits } from "../limits.ts";
import type { Libp2pNode } from "../libp2p/libp2p.ts";

/** The option through which kad-dht reports its events. */
export type Progress = { readonly onProgress: (event: { readonly detail?: unknown }) => void };

/** Returns a function that gives a peer's XOR distance to the hash, as kad-dht measures it. */
export function distanceTo(hash: Uint8Array): (peer: PeerId) => Uint8Array {
  const target = sha256(hash);
  return (peer) =>
    sha256(peerIdFromString(peer).toMultihash().bytes).map((byte, at) => byte ^ (target[at] ?? 0));
}

/** Returns the few peers closest to a hash by kad-dht's distance, where its lookups converge. */
export function closestTo(hash: Uint8Array, peers: Iterable<PeerId>): PeerId[] {
  const distanceOf = distanceTo(hash);
  return Array.from(peers, (peer) => ({ peer, distance: distanceOf(peer) }))
    .toSorted((a, b) => Buffer.compare(a.distance, b.distance))
    .slice(0, netLimits.providerRecordCopies)
    .map(({ peer }) => peer);
}

/** Tells a connected peer that this node provides the hash. Throws `UNREACHABLE` without an address, since the peer would ignore it. */
export async function addProvider(
  node: Libp2pNode,
  peer: PeerId,
  key: Uint8Array,
  signal: AbortSignal,
): Promise<void> {
  const id = node.peerId.toMultihash().bytes;
  const multiaddrs = node.getMultiaddrs().map(({ bytes }) => bytes);
  if (multiaddrs.length === 0) throw new CoterieError("UNREACHABLE", "this node has no address");
  const message = { type: "ADD_PROVIDER", key, providers: [{ id, multiaddrs }] } as const;
  const { network } = node.services.dht;
  await providersIn(network.sendMessage(peerIdFromString(peer), message, { signal }));
  // ADD_PROVIDER has no response, so only a request keeps many of them from flooding the peer.
  await getProviders(node, peer, key, signal);
}

/** Asks a connected peer for the providers of a hash. */
export function getProviders(
  node: Libp2pNode,
  peer: PeerId,
  key: Uint8Array,
  signal: AbortSignal,
  progress?: Progress,
): Promise<PeerId[]> {
  const request = { type: "GET_PROVIDERS", key } as const;
  const { network } = node.services.dht;
  return providersIn(network.sendRequest(peerIdFromString(peer), request, { signal, ...progress }));
}

async function providersIn(events: AsyncIterable<QueryEvent>): Promise<PeerId[]> {
  for await (const event of events) {
    if (event.name === "QUERY_ERROR") throw event.error;
    if (event.name === "PEER_RESPONSE")
      return event.providers.slice(0, netLimits.dhtAnswerPeersMax).map(({ id }) => id.toString());
  }
  throw new CoterieError("SHUTTING_DOWN", "the DHT has stopped");
}
