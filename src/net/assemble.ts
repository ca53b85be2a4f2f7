/** Creates the components of the network and connects them with each other. `network.ts` starts and stops them. */
import { EventEmitter } from "node:events";
import type { Connection, PeerInfo } from "@libp2p/interface";
import type { PeerId } from "../core/ports.ts";
import { DuplicateDetector } from "./connections/duplicate-detector.ts";
import { AddressBookFile } from "./discovery/address-book.ts";
import { listenIps } from "./addresses.ts";
import { BlindLinks } from "./blind-links.ts";
import { BulkTransport } from "./channels/bulk-transport.ts";
import { connectionGater, DenyList } from "./connections/connection-gater.ts";
import { ContentRouting } from "./kademlia/content-routing.ts";
import { MdnsDiscovery } from "./discovery/mdns-discovery.ts";
import { InjectedFaults, TrafficShaper } from "./faults/fault-injection.ts";
import { Handshakes } from "./connections/handshakes.ts";
import { InterruptionMonitor } from "./connections/interruption-monitor.ts";
import { ConnectionMaintenance } from "./connections/maintenance.ts";
import { createLibp2pNode, type Libp2pNode } from "./libp2p/libp2p.ts";
import { Libp2pSwarm } from "./libp2p/swarm.ts";
import { Overlay } from "./overlay.ts";
import { probeProtocol, pullProtocol, scopeProtocol, syncProtocol } from "./protocol-ids.ts";
import { ProtocolStreams } from "./channels/protocols.ts";
import { GossipRepair } from "./libp2p/gossip-repair.ts";
import { Libp2pPubSub } from "./libp2p/pubsub.ts";
import { netLimits } from "./limits.ts";
import { PortMapping } from "./nat/port-mapping.ts";
import { HolePuncher } from "./nat/hole-punching.ts";
import { relayRates, RelayService } from "./nat/relay-service.ts";
import { RendezvousPort, rendezvousPortOf } from "./discovery/rendezvous-port.ts";
import type { NetDeps } from "./types.ts";

export type NetComponents = Awaited<ReturnType<typeof createNetComponents>>;

type NetEvents = {
  flood: [peer: PeerId];
  interrupted: [hasSlept: boolean];
  ownAddresses: [];
  mdnsPeer: [peer: PeerInfo];
};

type Context = ReturnType<typeof createContext>;
type AddressBooks = Awaited<ReturnType<typeof openAddressBooks>>;
type Guards = ReturnType<typeof createGuards>;
type Connectivity = Awaited<ReturnType<typeof createConnectivity>>;

export async function createNetComponents(options: NetDeps) {
  const context = createContext(options);
  const books = await openAddressBooks(options);
  const guards = createGuards(options);
  const connectivity = await createConnectivity(context, books, guards);
  const services = createServices(context, connectivity);
  const interruptions = createInterruptionMonitor(context, connectivity, services);
  const protocols = createProtocols(context, connectivity);
  return { ...context, books, guards, ...connectivity, ...services, interruptions, ...protocols };
}

function createContext(options: NetDeps) {
  const { clock, random, log, metrics, connectionsMax, sparse: isSparse = false } = options;
  const connectionsWanted = options.connectionsWanted || (isSparse ? netLimits.sparseLinks : 0);
  const self = options.identity.peer;
  const base = { clock, random, log, metrics, self, connectionsWanted, connectionsMax, isSparse };
  const links = new BlindLinks(options);
  return { options, base, links, events: new EventEmitter<NetEvents>() };
}

async function openAddressBooks(options: NetDeps) {
  const { clock, log, metrics, advertisedFile = `${options.addressBookFile}.advertised` } = options;
  return {
    verified: await AddressBookFile.open({ path: options.addressBookFile, clock, log, metrics }),
    advertised: await AddressBookFile.open({ path: advertisedFile, clock, log, metrics }),
  };
}

/** Creates the components that refuse, delay or time out connections. */
function createGuards(options: NetDeps) {
  const { clock, random } = options;
  const faults = new InjectedFaults(options.faults);
  const shaper = options.faults ? new TrafficShaper({ clock, random }) : undefined;
  const handshakes = new Handshakes(clock);
  const bans = new DenyList(clock);
  const pauses = new DenyList(clock);
  const isBlocked = (peer: PeerId): boolean =>
    faults.isBlocked(peer) || bans.has(peer) || pauses.has(peer);
  return { faults, shaper, handshakes, bans, pauses, isBlocked };
}

/**
 * Creates the overlay and the transports. They depend on each other: the overlay dials through
 * them, and they ask it what is allowed. No callback here runs before the network starts.
 */
async function createConnectivity(context: Context, books: AddressBooks, guards: Guards) {
  const { options, base, links } = context;
  const { shaper, handshakes, isBlocked } = guards;
  const { book } = books.verified;
  const node = await createNode(context, guards, () => overlay);
  links.guard(node);
  const { inner } = node.services;
  const ips = listenIps(options.listen);
  const rendezvous = options.rendezvousPort
    ? new RendezvousPort({ ...base, inner, port: rendezvousPortOf(options.network), ips })
    : undefined;
  const punch = (relayed: Connection): Promise<void> => puncher.punch(relayed);
  const swarm = new Libp2pSwarm({ shaper, node, log: base.log, punch });
  const publicDht = await createPublicDht(context, guards, node, () => overlay.searchAgain());
  const overlay: Overlay<Connection> = new Overlay({
    ...base,
    publicDht,
    swarm,
    handshakes,
    book,
    rendezvous,
    announce: options.announce ?? [],
    isBlocked,
    roster: options.roster,
    advertised: books.advertised.book,
    bootstrap: options.bootstrap,
    ownIps: ips,
    isStranger: (peer) => options.gate?.isStranger?.(peer) === true,
    isTunnel: (stream) => bulk.isTunnel(stream),
    hasChannels: (peer) => bulk.directChannels(peer).length > 0,
  });
  dialMdnsPeers(context, guards, overlay);
  overlay.peers.oldReleases.onRefused((peer) => guards.pauses.add(peer, netLimits.tooOldPauseMs));
  const { budget, neighbours, peers, relayAnswers, stopping } = overlay;
  const shared = { ...base, node, peers, links };
  const port = options.bulkPort ?? 0;
  const bulk = new BulkTransport({ ...shared, swarm, book, neighbours, shaper, hosts: ips, port });
  const rates = options.relayRates ?? (() => relayRates("auto", false));
  const relays = new RelayService({ ...shared, stopping, relayAnswers, rates });
  const puncher: HolePuncher = new HolePuncher({ ...shared, budget, stopping });
  overlay.paths.onReplaced((peer) => bulk.abortSockets(peer));
  const dhtSupervisor = publicDht?.supervisor;
  return { node, rendezvous, swarm, dhtSupervisor, overlay, bulk, relays, puncher };
}

async function createNode(
  { options, base, events }: Context,
  { handshakes, shaper, isBlocked }: Guards,
  overlay: () => Overlay<Connection>,
): Promise<Libp2pNode> {
  const { clock, metrics, network } = options;
  const node = await createLibp2pNode({
    ...base,
    identity: options.identity,
    network,
    handshake: options.handshake ?? "both",
    gate: options.gate,
    listen: options.listen,
    announce: options.announce ?? [],
    websocket: options.websocket,
    proxy: options.proxy,
    handshakes,
    gater: connectionGater({
      handshakes,
      budget: () => overlay().budget,
      clock,
      metrics,
      isBlocked,
      isFull: (direction, peer) => {
        const ofPeer = peer === undefined ? 0 : node.getConnections(peer).length;
        return (
          ofPeer >= netLimits.connectionsPerPeerMax ||
          overlay().capacity.isFull(direction, peer?.toString())
        );
      },
      identified: async (connection, peer) => {
        shaper?.identified(connection, peer);
        // A dial without a peer id gets this far even on a silent link.
        await shaper?.untilReachable(peer);
      },
    }),
    shaper,
    lookup: () => overlay().budget.lookup(),
    directPath: (peer) => overlay().peers.directPath(peer),
    onFlood: (peer) => {
      metrics.count("net.floods");
      dropConnections(node.getConnections(peer), "far exceeded the request rate limit");
      events.emit("flood", peer.toString());
    },
    shouldQueryMdns: (isFirst) => overlay().capacity.shouldQueryMdns(isFirst),
    onMdnsPeer: options.mdns ? (peer) => events.emit("mdnsPeer", peer) : undefined,
  });
  node.addEventListener("self:peer:update", () => events.emit("ownAddresses"));
  return node;
}

async function createPublicDht(
  { options, base }: Context,
  { handshakes, shaper }: Guards,
  node: Libp2pNode,
  onOnline: () => void,
) {
  if (options.publicDht === undefined) return undefined;
  const { DhtTransport } = await import("./public-dht/transport.ts");
  return new DhtTransport({
    ...base,
    ...options.publicDht,
    identity: options.identity,
    network: options.network,
    handshakes,
    shaper,
    upgrader: node.services.inner.upgrader,
    logger: node.logger,
    onOnline,
  });
}

function dialMdnsPeers(context: Context, guards: Guards, overlay: Overlay<Connection>): void {
  const mdns = new MdnsDiscovery({
    ...context.base,
    members: overlay.members,
    peers: overlay.peers,
    dialer: overlay.dialer,
    budget: overlay.budget,
    capacity: overlay.capacity,
    isBlocked: guards.isBlocked,
    isInTicket: (peer) => overlay.routes.isInTicket(peer),
  });
  context.events.on("mdnsPeer", (peer) => mdns.found(peer));
}

function createServices({ base }: Context, { node, overlay, rendezvous }: Connectivity) {
  const { peers } = overlay;
  const gossip = new Libp2pPubSub({
    router: node.services.gossip,
    metrics: base.metrics,
    log: base.log,
    disconnect: (peer) =>
      dropConnections(node.getConnections(peer), "violated the gossip protocol"),
  });
  const upkeep = new ConnectionMaintenance({ ...base, node, peers, gossip });
  const mapping = new PortMapping({ ...base, node, peers, rendezvousPort: rendezvous?.port });
  return { gossip, upkeep, mapping };
}

function createInterruptionMonitor(
  { options, events }: Context,
  { node, overlay, dhtSupervisor }: Connectivity,
  { upkeep, mapping }: ReturnType<typeof createServices>,
): InterruptionMonitor {
  const { clock, log, metrics } = options;
  return new InterruptionMonitor({
    clock,
    onMoved: () => {
      overlay.onMoved();
      dhtSupervisor?.resetBackOff();
      node.services.mdns?.onNetworkChanged();
      upkeep.announceAddresses();
      events.emit("ownAddresses");
    },
    onInterrupted: (hasSlept) => {
      metrics.count(hasSlept ? "net.wakes" : "net.address_changes");
      log.info(
        hasSlept ? "this machine woke from sleep" : "the addresses of this machine have changed",
      );
      overlay.reachability.askAgain();
      if (options.portMapping === true) mapping.start();
      events.emit("interrupted", hasSlept);
    },
  });
}

function createProtocols({ base, links }: Context, { node, swarm, overlay }: Connectivity) {
  const { budget, members, peers } = overlay;
  const connect = overlay.connect.bind(overlay);
  const overOpenConnections = (protocol: string, streamsMax: number): ProtocolStreams =>
    new ProtocolStreams({ ...base, node, peers, protocol, streamsMax });
  const dialingOnDemand = (protocol: string, streamsMax: number): ProtocolStreams =>
    new ProtocolStreams({ ...base, node, peers, protocol, streamsMax, connect });
  return {
    gossipRepair: new GossipRepair({ ...base, node, peers }),
    sync: dialingOnDemand(syncProtocol, netLimits.syncStreamsMax),
    pulls: overOpenConnections(pullProtocol, netLimits.bodyRequestStreamsMax),
    probes: overOpenConnections(probeProtocol, netLimits.probeStreamsMax),
    scopes: dialingOnDemand(scopeProtocol, netLimits.scopeStreamsMax),
    providers: new ContentRouting({ ...base, node, budget, peers, members, connect, links }),
    duplicates: new DuplicateDetector({ ...base, node, swarm }),
  };
}

export function dropConnections(connections: readonly Connection[], reason: string): void {
  for (const connection of connections) connection.abort(new Error(reason));
}
