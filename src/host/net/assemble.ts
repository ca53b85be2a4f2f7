/** Creates the components of the network and connects them with each other. `network.ts` starts and stops them. */
import type { Connection, PeerInfo } from "@libp2p/interface";
import type { PeerId } from "../../core/ports.ts";
import { DuplicateDetector } from "./connections/duplicate-detector.ts";
import { AddressBookFile } from "./discovery/address-book.ts";
import { listenIps } from "./addresses.ts";
import { BulkTransport } from "./channels/bulk-transport.ts";
import { connectionGater, DenyList } from "./connections/connection-gater.ts";
import { ContentRouting } from "./kademlia/content-routing.ts";
import { MdnsDiscovery } from "./discovery/mdns-discovery.ts";
import { InjectedFaults, TrafficShaper } from "./faults/fault-injection.ts";
import { Handshakes } from "./connections/handshakes.ts";
import { InterruptionMonitor } from "./connections/interruption-monitor.ts";
import { ConnectionMaintenance } from "./connections/maintenance.ts";
import { createLibp2pNode } from "./libp2p/libp2p.ts";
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

export async function createNetComponents(options: NetDeps) {
  const { clock, random, log, metrics, network, connectionsWanted, connectionsMax } = options;
  const self = options.identity.peer;
  const base = { clock, random, log, metrics, self, connectionsWanted, connectionsMax };
  const file = await AddressBookFile.open({ path: options.addressBookFile, clock, log, metrics });
  const { advertisedFile = `${options.addressBookFile}.advertised`, announce = [] } = options;
  const advertised = await AddressBookFile.open({ path: advertisedFile, clock, log, metrics });
  const faults = new InjectedFaults(options.faults);
  const shaper = options.faults ? new TrafficShaper({ clock, random }) : undefined;
  const handshakes = new Handshakes(clock);
  const bans = new DenyList(clock);
  const isBlocked = (peer: PeerId): boolean => faults.isBlocked(peer) || bans.has(peer);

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
    handshakes,
    gater: connectionGater({
      handshakes,
      budget: () => overlay.budget,
      clock,
      metrics,
      isBlocked,
      isFull: (direction, peer) => {
        const ofPeer = peer === undefined ? 0 : node.getConnections(peer).length;
        return (
          ofPeer >= netLimits.connectionsPerPeerMax ||
          overlay.capacity.isFull(direction, peer?.toString())
        );
      },
      identified: async (connection, peer) => {
        shaper?.identified(connection, peer);
        // A dial without a peer id gets this far even on a silent link.
        await shaper?.untilReachable(peer);
      },
    }),
    shaper,
    lookup: () => overlay.budget.lookup(),
    directPath: (peer) => overlay.peers.directPath(peer),
    onFlood: (peer) => {
      metrics.count("net.floods");
      disconnect(peer, "far exceeded the request rate limit");
      onFlood.report?.(peer.toString());
    },
    shouldQueryMdns: (isFirst) => overlay.capacity.shouldQueryMdns(isFirst),
    onMdnsPeer: options.mdns ? (peer) => onMdns.found?.(peer) : undefined,
  });
  node.addEventListener("self:peer:update", () => onOwnAddresses.report?.());
  const { gossip: router, inner } = node.services;
  const { book } = file;
  const port = rendezvousPortOf(network);
  const ips = listenIps(options.listen);
  const rendezvous = options.rendezvousPort
    ? new RendezvousPort({ ...base, inner, port, ips })
    : undefined;
  const swarm = new Libp2pSwarm({
    shaper,
    node,
    log,
    punch: (relayed) => puncher.punch(relayed),
  });
  const publicDht =
    options.publicDht &&
    new (await import("./public-dht/transport.ts")).DhtTransport({
      ...base,
      ...options.publicDht,
      identity: options.identity,
      network,
      handshakes,
      shaper,
      upgrader: inner.upgrader,
      logger: node.logger,
      onOnline: (): void => overlay.searchAgain(),
    });
  const overlay: Overlay<Connection> = new Overlay({
    ...base,
    publicDht,
    swarm,
    handshakes,
    book,
    rendezvous,
    announce,
    isBlocked,
    roster: options.roster,
    advertised: advertised.book,
    bootstrap: options.bootstrap,
    ownIps: ips,
    isStranger: (peer) => options.gate?.isStranger?.(peer) === true,
    isTunnel: (stream) => bulk.isTunnel(stream),
    hasChannels: (peer) => bulk.directChannels(peer).length > 0,
  });
  const { budget, capacity, dialer, members, neighbours, peers, stopping } = overlay;
  const mdns = new MdnsDiscovery({
    ...base,
    members,
    peers,
    dialer,
    budget,
    capacity,
    isBlocked,
    isInTicket: (peer) => overlay.routes.isInTicket(peer),
  });
  onMdns.found = (peer) => mdns.found(peer);
  const connect = (peer: PeerId, signal: AbortSignal): Promise<void> =>
    overlay.connect(peer, signal);
  const bulk = new BulkTransport({
    ...base,
    node,
    swarm,
    peers,
    book,
    neighbours,
    shaper,
    hosts: ips,
    port: options.bulkPort ?? 0,
  });
  const relays = new RelayService({
    ...base,
    node,
    peers,
    stopping,
    relayAnswers: overlay.relayAnswers,
    rates: options.relayRates ?? (() => relayRates("auto", false)),
  });
  const puncher: HolePuncher = new HolePuncher({ ...base, node, peers, budget, stopping });
  overlay.paths.onReplaced((peer) => bulk.abortSockets(peer));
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
      overlay.onMoved();
      publicDht?.supervisor.resetBackOff();
      node.services.mdns?.onNetworkChanged();
      upkeep.announceAddresses();
      onOwnAddresses.report?.();
    },
    onInterrupted: (hasSlept) => {
      metrics.count(hasSlept ? "net.wakes" : "net.address_changes");
      log.info(
        hasSlept ? "this machine woke from sleep" : "the addresses of this machine have changed",
      );
      overlay.reachability.askAgain();
      if (options.portMapping === true) mapping.start();
      onInterrupted.report?.(hasSlept);
    },
  });
  return {
    options,
    self,
    overlay,
    swarm,
    file,
    advertised,
    faults,
    shaper,
    bans,
    node,
    onFlood,
    rendezvous,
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
    providers: new ContentRouting({ ...base, node, budget, peers, members, connect }),
    relays,
    puncher,
    dhtSupervisor: publicDht?.supervisor,
    duplicates: new DuplicateDetector({ ...base, node, swarm }),
    mapping,
    upkeep,
    interruptions,
    onInterrupted,
    onOwnAddresses,
  };
}

export function dropConnections(connections: readonly Connection[], reason: string): void {
  for (const connection of connections) connection.abort(new Error(reason));
}
