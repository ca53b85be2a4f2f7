import type { Libp2p, Peer } from "@libp2p/interface";

/**
 * Stops libp2p from adding the protocol of each stream to the peer's record, for which it rewrites the record.
 * Identify stores all protocols anyway. Only connections merge nothing but the protocols of another peer, and they ignore the result.
 */
export function skipStreamProtocols({
  peerId,
  peerStore,
}: Pick<Libp2p, "peerId" | "peerStore">): void {
  const merge = peerStore.merge.bind(peerStore);
  peerStore.merge = async (peer, data, options) => {
    const isOfStream = Object.keys(data).join() === "protocols" && !peerId.equals(peer);
    return isOfStream ? ({} as Peer) : merge(peer, data, options);
  };
}
