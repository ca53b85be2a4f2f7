/**
 * Configures the group's own DHT: Kademlia (Maymounkov and Mazieres 2002), as libp2p's kad-dht
 * implements it. It runs over the group's authenticated connections, and every node serves it.
 *
 * A peer enters the routing table (`routing-table.ts`) by connecting, never because others name it.
 * A FIND_NODE request returns the peers closest to a key, with their addresses. To find a member:
 *
 * 1. `../paths/path-finder.ts` dials the addresses that this node already knows.
 * 2. If they fail, `peer-lookup.ts` sends FIND_NODE to the neighbour closest to the member, and then
 *    to a few other neighbours. New addresses in each answer are dialled.
 * 3. If the member is live but still not reached, the lookup connects to the closest live member
 *    that the answers named and asks it, for a limited number of hops.
 *
 * `dht-discovery.ts` uses the same request to find more peers while this node has too few.
 * `content-routing.ts` publishes and finds provider records, which say who has some content.
 *
 * All of this needs a connection to some member. `../public-dht` does not: it is an optional client
 * of HyperDHT, a separate network run by strangers, which brokers connections between members.
 */
import type { AbortOptions, PeerId } from "@libp2p/interface";
import { kadDHT, type QueryEvent, type SingleKadDHT } from "@libp2p/kad-dht";
import type { CID } from "multiformats/cid";
import type { NetworkKeys } from "../../core/ports.ts";
import { netLimits } from "../limits.ts";

export type Dht = SingleKadDHT & {
  readonly network: {
    /** Sends one request. Errors are among the events. */
    sendRequest(
      to: PeerId,
      request: { readonly type: "FIND_NODE" | "GET_PROVIDERS"; readonly key: Uint8Array },
      options: AbortOptions,
    ): AsyncIterable<QueryEvent>;
    /** As `sendRequest`, for a message without a response. */
    sendMessage(
      to: PeerId,
      message: { readonly type: "ADD_PROVIDER"; readonly key: Uint8Array },
      options: AbortOptions,
    ): AsyncIterable<QueryEvent>;
  };
  /** `kb` exists while the node runs. */
  readonly routingTable: {
    readonly kb?: { toIterable(): Iterable<{ peerId: PeerId; kadId: Uint8Array }> };
    closestPeers(kadId: Uint8Array): PeerId[];
  };
  /** The records that this node serves. */
  readonly providers: { addProvider(key: CID, provider: PeerId): Promise<void> };
};

export function kademlia(network: NetworkKeys) {
  return kadDHT({
    protocol: `/coterie/${network.id.toHex()}/kad/1.0.0`,
    clientMode: false,
    // keeps private and loopback addresses, unlike the default
    peerInfoMapper: (peer) => ({
      ...peer,
      multiaddrs: peer.multiaddrs.slice(0, netLimits.addressesPerPeerMax),
    }),
    // the value of the Kademlia paper; each parallel query may dial
    alpha: 3,
    initialQuerySelfInterval: 100,
    // the longest timer: only peers that connect enter the routing table, so asking again adds none
    querySelfInterval: 2 ** 31 - 1,
    maxInboundStreams: netLimits.dhtStreamsInboundMax,
    networkDialTimeout: { minTimeout: netLimits.dialConnectMs, maxTimeout: netLimits.dialMs },
    routingTableUpdateQueueConcurrency: 8,
    routingTableUpdateMaxQueueSize: 512,
  });
}
