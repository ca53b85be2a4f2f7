import type { Libp2p, PeerId, PeerInfo } from "@libp2p/interface";

type DhtParts = {
  readonly routingTable: { remove(peer: PeerId): Promise<void> };
  readonly peerRouting: {
    getClosestPeersOffline(key: Uint8Array, options?: object): Promise<PeerInfo[]>;
  };
};

/**
 * Limits kad-dht's routing table and its answers to connected peers, for `network.sparse`. kad-dht keeps every peer that ever
 * connected, and answers for any that it has heard of, so in a small group the first answer ends each lookup.
 */
export function keepTableSparse(node: Libp2p, dht: object): void {
  const { routingTable, peerRouting } = dht as DhtParts;
  node.addEventListener("peer:disconnect", ({ detail }) => {
    // Removal fails only while the node stops.
    routingTable.remove(detail).catch(() => undefined);
  });
  const closest = peerRouting.getClosestPeersOffline.bind(peerRouting);
  peerRouting.getClosestPeersOffline = async (key, options) =>
    (await closest(key, options)).filter(({ id }) => node.getConnections(id).length > 0);
}
