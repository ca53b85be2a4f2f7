/**
 * Creates the libp2p node: TCP, relays and WebSockets, the network's Noise, yamux, identify, kad-dht under a protocol id of the network,
 * gossipsub, and optionally mDNS.
 */
import { privateKeyFromRaw } from "@libp2p/crypto/keys";
import { identify, type Identify, identifyPush, type IdentifyPush } from "@libp2p/identify";
import {
  type AbortOptions,
  type AddressSorter,
  type Connection,
  type ConnectionGater,
  type Libp2p,
  type Logger,
  type PeerId,
  type PeerInfo,
  serviceCapabilities,
  type StreamMiddleware,
  type Transport,
  type Upgrader,
} from "@libp2p/interface";
import { tcp } from "@libp2p/tcp";
import { loopbackAddressLast, publicAddressesFirst } from "@libp2p/utils";
import type { Multiaddr } from "@multiformats/multiaddr";
import { createLibp2p } from "libp2p";
import { concatBytes } from "../../core/codec.ts";
import { CoterieError } from "../../core/errors.ts";
import type { Identity } from "../../core/identity.ts";
import type { Clock, Gate, Log, Metrics, NetworkKeys, Random } from "../../core/ports.ts";
import { version } from "../../host/system.ts";
import { userAgent } from "../connections/old-releases.ts";
import { bareAddress, relayIn } from "../addresses.ts";
import { addressRanking } from "../interfaces.ts";
import { BoundedDatastore } from "../kademlia/bounded-datastore.ts";
import { type Dht, kademlia } from "../kademlia/kademlia.ts";
import { netLimits } from "../limits.ts";
import type { HandshakeMode } from "../types.ts";
import { networkEncrypters } from "./encryption.ts";
import { keepPeersAsObjects } from "./patches/peer-records.ts";
import { skipPeerTagger } from "./patches/peer-tagger.ts";
import { keepTableSparse } from "./patches/sparse-table.ts";
import { skipTableRefresh } from "./patches/table-refresh.ts";
import { withLinkLocal } from "./patches/tcp.ts";
import { patchedYamux } from "./patches/yamux.ts";
import type { TrafficShaper } from "../faults/fault-injection.ts";
import { shapedTransport } from "./patches/intercept-reads.ts";
import type { Handshakes } from "../connections/handshakes.ts";
import { watchedTransport } from "./watched-transport.ts";
import { createGossipRouter, type GossipRouter } from "./gossipsub.ts";
import { LibraryStreams } from "./patches/library-streams.ts";
import { Mdns } from "../discovery/mdns.ts";
import { relayedListenAddress, relayTransport } from "../nat/relay-transport.ts";
import { type WebSettings, WebTransport } from "../web/transport.ts";

type Libp2pNodeDeps = WebSettings & {
  readonly identity: Identity;
  readonly network: NetworkKeys;
  readonly handshake: HandshakeMode;
  readonly gate: Gate | undefined;
  readonly listen: readonly string[];
  /** Bare or named addresses, besides those on which it listens. */
  readonly announce: readonly string[];
  readonly connectionsMax: number;
  readonly isSparse: boolean;
  readonly gater: ConnectionGater;
  readonly handshakes: Handshakes;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly metrics: Metrics;
  /** Undefined without `--enable-faults`. */
  readonly shaper: TrafficShaper | undefined;
  /** Called for peers found by mDNS; undefined turns mDNS off. */
  readonly onMdnsPeer: ((peer: PeerInfo) => void) | undefined;
  shouldQueryMdns(isFirst: boolean): boolean;
  /** Allows dials to addresses that members claim, until the returned function is called. */
  lookup(): () => void;
  /** As in `ConnectedPeers`. */
  directPath(peer: string): Connection | undefined;
  /** Called for a peer that sends far more requests than it may. */
  onFlood(peer: PeerId): void;
};

/** A port of this node, and the one of its router that leads there. */
export type MappedPorts = [
  internalIp: string,
  internalPort: number,
  externalIp: string,
  externalPort: number,
  protocol: "tcp",
];

/** Components that libp2p only gives to services. */
export type Libp2pComponents = {
  readonly upgrader: Upgrader;
  readonly registrar: { getMiddleware(protocol: string): StreamMiddleware[] };
  readonly addressManager: {
    getAddresses(): Multiaddr[];
    confirmObservedAddr(address: Multiaddr, options?: { type: "transport"; ttl: number }): void;
    addPublicAddressMapping(...ports: MappedPorts): void;
    removePublicAddressMapping(...ports: MappedPorts): void;
  };
  readonly transportManager: { getTransports(): Transport[]; getAddrs(): Multiaddr[] };
};

export type Libp2pNode = Libp2p<{
  identify: Identify;
  identifyPush: IdentifyPush;
  dht: Dht;
  gossip: GossipRouter;
  mdns?: Mdns;
  inner: Libp2pComponents;
}>;

const identifyRate = {
  burst: netLimits.identifyFramesBurst,
  perSecond: netLimits.identifyFramesPerSecond,
};
const dhtRate = { burst: netLimits.dhtFramesBurst, perSecond: netLimits.dhtFramesPerSecond };
const gossipRate = {
  burst: netLimits.gossipFramesBurst,
  perSecond: netLimits.gossipFramesPerSecond,
};

const ignore = (): void => undefined;
/** The default one of libp2p creates a logger for each stream, which takes longer than the stream itself. */
const silentLogger: Logger = Object.assign(() => undefined, {
  enabled: false,
  error: ignore,
  trace: ignore,
  newScope: () => silentLogger,
});

type OpenConnections = { getConnections(peer: PeerId): Connection[] };

/**
 * Lets kad-dht check its contacts by pings of yamux, without a protocol of their own. Only connected peers answer: a
 * contact enters the routing table once it has been heard from, as in the Kademlia paper, not when others name it.
 */
class MuxerPing {
  readonly [serviceCapabilities] = ["@libp2p/ping"];
  readonly #connections: OpenConnections;

  constructor(connections: OpenConnections) {
    this.#connections = connections;
  }

  /** Returns the round-trip time in milliseconds. */
  async ping(peer: PeerId, options: AbortOptions = {}): Promise<number> {
    const [connection] = this.#connections.getConnections(peer);
    if (connection === undefined)
      throw new CoterieError("UNREACHABLE", "this contact is not connected");
    return (connection as PingableConnection).muxer.ping(options);
  }
}

export async function createLibp2pNode(deps: Libp2pNodeDeps): Promise<Libp2pNode> {
  // with the public key, libp2p does not have to derive it in JavaScript
  const { seed, publicKey } = deps.identity;
  const privateKey = privateKeyFromRaw(concatBytes(seed, publicKey));
  // its own method imports the key for each signature
  privateKey.sign = (message) => deps.identity.sign(message.subarray());
  const streams = new LibraryStreams(deps);
  const node = await createLibp2p({
    start: false,
    logger: { forComponent: () => silentLogger },
    privateKey,
    nodeInfo: { name: "coterie", userAgent: userAgent(version, deps.random.bytes(8).toHex()) },
    addresses: {
      listen: [...deps.listen, relayedListenAddress],
      appendAnnounce: [...deps.announce],
      announceFilter: (addresses) => announcedAddresses(addresses, deps.announce),
    },
    datastore: new BoundedDatastore(deps.metrics),
    transports: [
      watchedTransport(shapedTransport(tcpTransport(), deps.shaper), deps),
      watchedTransport(shapedTransport(relayTransport(deps), deps.shaper), deps),
      watchedTransport((components) => new WebTransport(components, deps), deps),
    ],
    connectionEncrypters: networkEncrypters(deps),
    streamMuxers: [
      patchedYamux(
        {
          enableKeepAlive: false,
          maxInboundStreams: netLimits.streamsInboundMax,
          streamOptions: { maxStreamWindowSize: netLimits.streamWindowBytesMax },
        },
        deps.clock,
      ),
    ],
    connectionGater: deps.gater,
    connectionManager: {
      ...connectionManager(deps.connectionsMax),
      addressSorter: addressSorter(deps),
    },
    // `ConnectionMonitor` replaces it
    connectionMonitor: { enabled: false },
    services: {
      identify: streams.limit(identifyRate, identify({ timeout: netLimits.handshakeMsMax })),
      // only for new relays; other addresses are told with the next connection
      identifyPush: streams.limit(
        identifyRate,
        identifyPush({ runOnSelfUpdate: false, debounce: 0, timeout: netLimits.handshakeMsMax }),
      ),
      ping: (components: { readonly connectionManager: OpenConnections }) =>
        new MuxerPing(components.connectionManager),
      dht: streams.limit(dhtRate, kademlia(deps.network)),
      gossip: streams.limit(gossipRate, createGossipRouter),
      ...mdns(deps),
      inner: (components: Libp2pComponents): Libp2pComponents => ({
        upgrader: components.upgrader,
        registrar: components.registrar,
        addressManager: components.addressManager,
        transportManager: components.transportManager,
      }),
    },
  });
  keepPeersAsObjects(node, deps.metrics);
  skipPeerTagger(node.services.dht);
  skipTableRefresh(node.services.dht);
  if (deps.isSparse) keepTableSparse(node, node.services.dht);
  // the interfaces declare fewer members than the classes have
  return node as unknown as Libp2pNode;
}

/** Gives up an address where nothing answers before one with a slow handshake. */
function tcpTransport(): ReturnType<typeof tcp> {
  const dialOpts: object = { timeout: netLimits.dialConnectMs }; // an option of `net.connect` that the type lacks
  return (components) => withLinkLocal(tcp({ dialOpts })(components));
}

/**
 * Addresses through a connected relay first: the peer cannot be reached from everywhere, and dials to a router that drops them take
 * seconds. A direct connection replaces the relayed one later. Relays that are not connected may be gone, so they come last.
 */
function addressSorter({ directPath }: Libp2pNodeDeps): AddressSorter {
  const rank = ({ multiaddr }: { readonly multiaddr: Multiaddr }): number => {
    const relay = relayIn(multiaddr);
    if (relay === undefined) return 1;
    return directPath(relay) === undefined ? 2 : 0;
  };
  return (a, b) => {
    const order =
      rank(a) - rank(b) ||
      loopbackAddressLast(a.multiaddr, b.multiaddr) ||
      publicAddressesFirst(a.multiaddr, b.multiaddr) ||
      Number(b.isCertified) - Number(a.isCertified);
    return Math.sign(order) as ReturnType<AddressSorter>;
  };
}

function connectionManager(connectionsMax: number) {
  return {
    maxConnections: connectionsMax,
    maxParallelDials: netLimits.dialsAtOnceMax,
    maxDialQueueLength: netLimits.dialsQueuedMax,
    maxPeerAddrsToDial: netLimits.addressesPerPeerMax,
    dialTimeout: netLimits.dialMs,
    // `Handshakes` ends silent ones sooner
    addressDialTimeout: netLimits.handshakeMsMax,
    inboundUpgradeTimeout: netLimits.handshakeMsMax,
    inboundStreamProtocolNegotiationTimeout: netLimits.handshakeMsMax,
    outboundStreamProtocolNegotiationTimeout: netLimits.handshakeMsMax,
    connectionCloseTimeout: 500,
    // the gater limits them
    maxIncomingPendingConnections: Infinity,
    inboundConnectionThreshold: netLimits.inboundPerHostPerSecondMax,
    // `ReconnectQueue` replaces libp2p's, which would still try once
    reconnectRetries: 0,
    maxParallelReconnects: 0,
    // no DNS lookups for addresses in records
    resolvers: {},
  };
}

/** The service that looks for peers on the local network, unless it is turned off. */
function mdns({ onMdnsPeer, identity, ...deps }: Libp2pNodeDeps) {
  if (onMdnsPeer === undefined) return {};
  return {
    mdns: ({ addressManager, transportManager }: Libp2pComponents) =>
      new Mdns({
        ...deps,
        self: identity.peer,
        addresses: () => [...addressManager.getAddresses(), ...transportManager.getAddrs()],
        onPeer: onMdnsPeer,
      }),
  };
}

/** Sorts relayed and configured addresses first, then the interfaces by rank, and announces no more than peers store. */
function announcedAddresses(addresses: Multiaddr[], configured: readonly string[]): Multiaddr[] {
  const rankOwn = addressRanking();
  const rank = (address: Multiaddr): number => {
    const bare = bareAddress(address);
    return bare === undefined || configured.includes(bare) ? -2 : rankOwn(bare);
  };
  return addresses.toSorted((a, b) => rank(a) - rank(b)).slice(0, netLimits.addressesPerPeerMax);
}

/** A connection with members that its interface does not declare; a test checks them. */
export type PingableConnection = Connection & {
  readonly muxer: { ping(options: AbortOptions): Promise<number>; getRTT(): number };
};
