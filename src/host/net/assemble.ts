/** Creates the components of the network and connects them with each other. `network.ts` starts and stops them. */
import { setMaxListeners } from "node:events";
import type { Connection, PeerInfo } from "@libp2p/interface";
import type { PeerId } from "../../core/ports.ts";
import { DuplicateDetector } from "./connections/duplicate-detector.ts";
import { AddressBookFile } from "./discovery/address-book.ts";
import { AddressVerifier } from "./discovery/address-verifier.ts";
import { listenIps } from "./addresses.ts";
import { BulkTransport } from "./channels/bulk-transport.ts";
import { connectionGater, DenyList } from "./connections/connection-gater.ts";
import { ConnectedPeers } from "./connections/connections.ts";
import { ContentRouting } from "./libp2p/content-routing.ts";
import { Dialer, DialLimiter } from "./connections/dialer.ts";
import { DhtDiscovery, MdnsDiscovery } from "./discovery/discovery.ts";
import { InjectedFaults, TrafficShaper } from "./faults/fault-injection.ts";
import { InterruptionMonitor } from "./connections/interruption-monitor.ts";
import { ConnectionMonitor } from "./connections/keep-alive.ts";
import { ConnectionMaintenance } from "./connections/maintenance.ts";
import { KnownAddresses } from "./discovery/known-addresses.ts";
import {
  createLibp2pNode,
  probeProtocol,
  pullProtocol,
  scopeProtocol,
  syncProtocol,
} from "./libp2p/libp2p.ts";
import { ProtocolStreams } from "./channels/protocols.ts";
import { GossipRepair } from "./libp2p/gossip-repair.ts";
import { Libp2pPubSub } from "./libp2p/pubsub.ts";
import { netLimits } from "./limits.ts";
import { AddressSearch } from "./discovery/address-search.ts";
import { Capacity } from "./neighbours/capacity.ts";
import { MemberRing } from "./neighbours/member-ring.ts";
import { Neighbours } from "./neighbours/neighbours.ts";
import { isReplaced } from "./neighbours/selection.ts";
import { PortMapping } from "./nat/port-mapping.ts";
import { ReconnectQueue } from "./connections/reconnect.ts";
import { HolePuncher } from "./nat/hole-punching.ts";
import { ReachabilityMonitor } from "./nat/reachability-monitor.ts";
import { relayRates, RelayService } from "./nat/relay-service.ts";
import { FailureLog } from "./paths/failure-log.ts";
import { PathFinder } from "./paths/path-finder.ts";
import { PathKeeper } from "./paths/path-keeper.ts";
import { RendezvousPort, rendezvousPortOf } from "./discovery/rendezvous-port.ts";
import type { NetDeps } from "./types.ts";

export type NetComponents = Awaited<ReturnType<typeof createNetComponents>>;

export async function createNetComponents(options: NetDeps) {
  const { clock, random, log, metrics, network, connectionsWanted, connectionsMax } = options;
  const self = options.identity.peer;
  const members = new MemberRing();
  const base = { clock, random, log, metrics, self, members, connectionsWanted, connectionsMax };
  const needsRelay = (): boolean => reachability.needsRelay;
  const capacity: Capacity = new Capacity({
    ...base,
    roster: options.roster,
    connections: () => node.getConnections().length,
    needsRelay,
    isKept: (peer) => redial.isKept(peer),
  });
  const file = await AddressBookFile.open({ path: options.addressBookFile, clock, log, metrics });
  const { advertisedFile = `${options.addressBookFile}.advertised`, announce = [] } = options;
  const advertised = await AddressBookFile.open({ path: advertisedFile, clock, log, metrics });
  const faults = new InjectedFaults(options.faults);
  const shaper = options.faults ? new TrafficShaper({ clock, random }) : undefined;
  const bans = new DenyList(clock);
  const isBlocked = (peer: PeerId): boolean => faults.isBlocked(peer) || bans.has(peer);
  const isEnough = (isQueued: boolean): boolean => {
    const others = node.getDialQueue().length - Number(isQueued);
    return capacity.isJoining || node.getConnections().length + others >= capacity.sought;
  };
  const isStranger = (peer: PeerId): boolean => options.gate?.isStranger?.(peer) === true;
  const budget = new DialLimiter({ clock, metrics, isEnough, isStranger });
  const stopping = new AbortController();
  setMaxListeners(0, stopping.signal);

  const onFlood: { report?: (peer: PeerId) => void } = {};
  const onInterrupted: { report?: (hasSlept: boolean) => void } = {};
  const onOwnAddresses: { report?: () => void } = {};
  const disconnect = (peer: Connection["remotePeer"], reason: string): void =>
    dropConnections(node.getConnections(peer), reason);
  const onMdns: { found?: (peer: PeerInfo) => void } = {};
  const node = await createLibp2pNode({
    ...base,
    identity: options.identity,
    network,
    handshake: options.handshake ?? "both",
    gate: options.gate,
    listen: options.listen,
    announce,
    websocket: options.websocket,
    proxy: options.proxy,
    gater: connectionGater({
      budget,
      clock,
      metrics,
      isBlocked,
      isFull: (direction, peer) => {
        const ofPeer = peer === undefined ? 0 : node.getConnections(peer).length;
        return (
          ofPeer >= netLimits.connectionsPerPeerMax || capacity.isFull(direction, peer?.toString())
        );
      },
      identified: (connection, peer) => shaper?.identified(connection, peer),
    }),
    shaper,
    lookup: () => budget.lookup(),
    directPath: (peer) => peers.directPath(peer),
    onFlood: (peer) => {
      metrics.count("net.floods");
      disconnect(peer, "far exceeded the request rate limit");
      onFlood.report?.(peer.toString());
    },
    shouldQueryMdns: (isFirst) => capacity.shouldQueryMdns(isFirst),
    onMdnsPeer: options.mdns ? (peer) => onMdns.found?.(peer) : undefined,
  });
  node.addEventListener("connection:open", ({ detail }) => capacity.onOpened(detail));
  node.addEventListener("self:peer:update", () => onOwnAddresses.report?.());
  const { gossip: router, inner } = node.services;
  const { book } = file;
  const peers = new ConnectedPeers(node, syncProtocol, log);
  const dialer = new Dialer({ node, peers, budget, metrics, stopping: stopping.signal });
  const mdns = new MdnsDiscovery({
    ...base,
    peers,
    dialer,
    budget,
    capacity,
    isBlocked,
    isInTicket: (peer) => routes.isInTicket(peer),
  });
  onMdns.found = (peer) => mdns.found(peer);
  const port = rendezvousPortOf(network);
  const ips = listenIps(options.listen);
  const rendezvous = options.rendezvousPort
    ? new RendezvousPort({ ...base, inner, port, ips })
    : undefined;
  const rendezvousPorts = rendezvous ? [rendezvous.port, rendezvous.fallbackPort] : [];
  const routes = new KnownAddresses({
    ...base,
    book,
    dialer,
    peers,
    rendezvous,
    advertised: advertised.book,
    bootstrap: options.bootstrap,
    ownIps: ips,
  });
  node.addEventListener("peer:identify", ({ detail }) => {
    void routes.rememberAdvertised(detail.peerId.toString());
  });
  const failures: FailureLog = new FailureLog({
    ...base,
    peers,
    isKept: (peer) => redial.isKept(peer),
  });
  peers.onPathChange((peer) => {
    if (peers.isAnswering(peer)) failures.forget(peer);
  });
  const finder = new PathFinder({
    ...base,
    peers,
    routes,
    search: new AddressSearch({ ...base, node, peers, dialer }),
    dialer,
    budget,
    failures,
    stopping: stopping.signal,
    isBlocked,
  });
  const redial = new ReconnectQueue({
    ...base,
    connectionsWanted: connectionsWanted || connectionsMax,
    connected: () => peers.size,
    missing: () => capacity.sought - peers.size,
    isSpare: (peer) => isReplaced(members, peer),
    isUp: (peer) => peers.isUp(peer),
    isBlocked,
    ipsOf: (peer) => routes.ipsOf(peer),
    isRendezvousReached: (ip) => routes.isRendezvousReached(ip),
    dialPeer: (peer, attempt) => finder.dialPeer(peer, attempt),
    dialRendezvous: rendezvous && ((ip) => routes.dialRendezvous(ip)),
  });
  const neighbours: Neighbours = new Neighbours({
    ...base,
    node,
    peers,
    redial,
    finder,
    failures,
    stopping: stopping.signal,
    isJoining: () => capacity.isJoining,
    isRelay: (peer) => needsRelay() || reachability.relays.includes(peer),
    hasChannels: (peer) => bulk.directChannels(peer).length > 0,
  });
  const dialKnownPeers = (): void => {
    if (stopping.signal.aborted || peers.size >= capacity.sought) return;
    for (const peer of routes.peers()) redial.add(peer);
    redial.start();
  };
  peers.onChange((_peer, up, isAgreed) => {
    if (!up && !isAgreed) dialKnownPeers();
  });
  const connect = async (peer: PeerId, signal: AbortSignal): Promise<void> => {
    const isLive = peer !== self && members.presenceOf(peer) === "live";
    if (isLive) await neighbours.connect(peer, signal);
  };
  const bulk = new BulkTransport({
    ...base,
    node,
    peers,
    book,
    dialer,
    neighbours,
    shaper,
    hosts: ips,
    port: options.bulkPort ?? 0,
  });
  const discovery = new DhtDiscovery({
    ...base,
    capacity,
    node,
    peers,
    isUnwanted: (peer) => isBlocked(peer) || isStranger(peer),
  });
  const reachability = new ReachabilityMonitor({
    ...base,
    node,
    peers,
    stopping: stopping.signal,
    ownIps: ips,
    announce,
    onRelays: () => {
      discovery.requestSoon();
      dialKnownPeers();
    },
  });
  const relays = new RelayService({
    ...base,
    node,
    peers,
    dialer,
    stopping: stopping.signal,
    isGoodRelay: () => reachability.isGoodRelay,
    rates: options.relayRates ?? (() => relayRates("auto", false)),
  });
  const puncher = new HolePuncher({
    ...base,
    node,
    peers,
    budget,
    stopping: stopping.signal,
  });
  const pulse = new ConnectionMonitor({ ...base, node, peers });
  const paths = new PathKeeper({
    ...base,
    node,
    peers,
    pulse,
    finder,
    puncher,
    failures,
    stopping: stopping.signal,
    isTunnel: (stream) => bulk.isTunnel(stream),
  });
  paths.onReplaced((peer) => bulk.abortSockets(peer));
  const gossip = new Libp2pPubSub({
    router,
    metrics,
    log,
    disconnect: (peer) => disconnect(peer, "violated the gossip protocol"),
  });
  const upkeep = new ConnectionMaintenance({ ...base, node, peers, gossip });
  const mapping = new PortMapping({ ...base, node, peers, rendezvousPort: rendezvous?.port });
  const interruptions = new InterruptionMonitor({
    clock,
    onMoved: () => {
      pulse.checkAll();
      redial.restart();
      paths.searchAgain();
      node.services.mdns?.onNetworkChanged();
      upkeep.announceAddresses();
      onOwnAddresses.report?.();
    },
    onInterrupted: (hasSlept) => {
      metrics.count(hasSlept ? "net.wakes" : "net.address_changes");
      log.info(
        hasSlept ? "this machine woke from sleep" : "the addresses of this machine have changed",
      );
      reachability.askAgain();
      if (options.portMapping === true) mapping.start();
      onInterrupted.report?.(hasSlept);
    },
  });
  return {
    options,
    self,
    members,
    stopping,
    file,
    advertised,
    faults,
    shaper,
    bans,
    node,
    onFlood,
    peers,
    dialer,
    rendezvous,
    routes,
    redial,
    gossip,
    gossipRepair: new GossipRepair({ ...base, node, peers }),
    sync: new ProtocolStreams({
      ...base,
      node,
      peers,
      connect,
      protocol: syncProtocol,
      streamsMax: netLimits.syncStreamsMax,
    }),
    pulls: new ProtocolStreams({
      ...base,
      node,
      peers,
      protocol: pullProtocol,
      streamsMax: netLimits.bodyRequestStreamsMax,
    }),
    probes: new ProtocolStreams({
      ...base,
      node,
      peers,
      protocol: probeProtocol,
      streamsMax: netLimits.probeStreamsMax,
    }),
    scopes: new ProtocolStreams({
      ...base,
      node,
      peers,
      connect,
      protocol: scopeProtocol,
      streamsMax: netLimits.scopeStreamsMax,
    }),
    bulk,
    neighbours,
    dialKnownPeers,
    providers: new ContentRouting({ ...base, node, budget, peers, members, connect }),
    discovery,
    reachability,
    relays,
    prover: new AddressVerifier({ ...base, peers, dialer, book, rendezvousPorts }),
    puncher,
    duplicates: new DuplicateDetector({ ...base, node }),
    mapping,
    pulse,
    paths,
    failures,
    upkeep,
    interruptions,
    onInterrupted,
    onOwnAddresses,
    capacity,
    finder,
  };
}

export function dropConnections(connections: readonly Connection[], reason: string): void {
  for (const connection of connections) connection.abort(new Error(reason));
}
