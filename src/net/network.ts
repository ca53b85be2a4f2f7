/**
 * The network of a daemon: the ports `Net`, `PubSub`, `BulkNet` and `Providers` over libp2p 3. `assemble.ts` creates the
 * components; this file starts them in order and stops them in reverse.
 */
import { CoterieError, toCoterieError } from "../core/errors.ts";
import type {
  BulkChannel,
  BulkNet,
  FrameChannel,
  PeerId,
  Providers,
  PubSub,
} from "../core/ports.ts";
import { TokenBuckets } from "../core/token-bucket.ts";
import {
  bareAddress,
  directAddress,
  isUdp,
  isWeb,
  parseAddress,
  portOf,
  relayIn,
} from "./addresses.ts";
import { createNetComponents, dropConnections, type NetComponents } from "./assemble.ts";
import type { PeerHandler } from "./connections/connections.ts";
import type { Libp2pNode } from "./libp2p/libp2p.ts";
import { socketOf, type Traffic, trafficOf } from "./libp2p/socket-counters.ts";
import { syncProtocol, syncVersionOf } from "./protocol-ids.ts";
import { mostSpecificError } from "./connections/dialer.ts";
import { ticketAddresses } from "./discovery/known-addresses.ts";
import { publishedAddresses } from "./discovery/lasting-addresses.ts";
import { dhtEntries } from "./kademlia/routing-table.ts";
import { netLimits } from "./limits.ts";
import type { Presence } from "./neighbours/member-ring.ts";
import { tcpHeadStartMs } from "./paths/race.ts";
import type {
  ConnectedPeer,
  DhtEntry,
  FailedPath,
  LinkFaults,
  LinkShape,
  NetDeps,
  ProviderStep,
  RunningNet,
  SearchObserver,
  WebRoute,
} from "./types.ts";
import { proxyOf, WebTransport } from "./web/transport.ts";

class Libp2pNet implements RunningNet {
  readonly self: PeerId;
  readonly pubsub: PubSub;
  readonly bulk: BulkNet;
  readonly providers: Providers;
  readonly publicDht: RunningNet["publicDht"];
  /** For tests. */
  readonly libp2p: Libp2pNode;
  readonly #deps: NetComponents;
  readonly #overlay: NetComponents["overlay"];
  /** What the send windows leave of `netLimits.pingsPerSecond`, beyond which the peer hangs up. */
  readonly #pings = new TokenBuckets({ burst: 24, perSecond: 1.5 });
  #stopped: Promise<void> | undefined;

  constructor(deps: NetComponents) {
    this.#deps = deps;
    this.#overlay = deps.overlay;
    this.self = deps.base.self;
    this.pubsub = deps.gossip;
    this.bulk = deps.bulk;
    this.providers = deps.providers;
    this.libp2p = deps.node;
    const {
      dhtSupervisor: child,
      overlay: { calls },
    } = deps;
    this.publicDht =
      child &&
      calls &&
      (() => ({ state: child.state, pid: child.pid, failures: calls.failures() }));
  }

  async start(): Promise<void> {
    const {
      sync,
      pulls,
      probes,
      bulk,
      node,
      rendezvous,
      upkeep,
      relays,
      puncher,
      mapping,
      options,
    } = this.#deps;
    await sync.register();
    await pulls.register();
    await probes.register();
    await this.#deps.scopes.register();
    await bulk.register();
    await relays.register();
    await puncher.register();
    await this.#deps.duplicates.register();
    await this.#deps.swarm.answerPartRequests((...request) =>
      this.#overlay.neighbours.answerPartRequest(...request),
    );
    try {
      await node.start();
    } catch (error) {
      throw listenError(options.listen, error);
    }
    await rendezvous?.start();
    await bulk.start();
    this.#deps.gossipRepair.start();
    upkeep.start();
    this.#overlay.start();
    if (options.portMapping === true) mapping.start();
    this.#deps.interruptions.start();
    this.#deps.dhtSupervisor?.start();
  }

  stop(): Promise<void> {
    return (this.#stopped ??= this.#stop());
  }

  async #stop(): Promise<void> {
    const { upkeep, books, rendezvous, bulk } = this.#deps;
    const { clock, log } = this.#deps.options;
    this.#deps.interruptions.stop();
    this.#deps.gossipRepair.stop();
    upkeep.stop();
    this.#deps.providers.stop();
    await this.#overlay.stop();
    const closing = Promise.allSettled([
      this.#deps.mapping.stop(),
      books.verified.close(),
      books.advertised.close(),
      rendezvous?.stop(),
      bulk.stop(),
      this.libp2p.stop(),
    ]);
    const inTime = closing.then(() => true);
    if (!(await Promise.race([inTime, clock.sleep(netLimits.netStopMs)]))) {
      log.warn("connections did not close in time; dropping them");
      dropConnections(this.libp2p.getConnections(), "the daemon is stopping");
    }
    await this.#deps.dhtSupervisor?.stop();
  }

  connected(): PeerId[] {
    return this.#overlay.peers.names();
  }

  bytesArrived(peer: PeerId): number {
    const { bytesIn } = sumOf(this.#deps.bulk.directChannels(peer));
    return bytesIn + this.#overlay.bytesArrived(peer);
  }

  lastArrivalAt(peer: PeerId): number | undefined {
    return this.#overlay.pulse.lastArrivalAt(peer);
  }

  isDialDeferred(peer: PeerId): boolean {
    return this.#overlay.neighbours.isDialDeferred(peer);
  }

  isConnecting(peer: PeerId): boolean {
    return this.#overlay.isConnecting(peer);
  }

  roundTripMs(peer: PeerId): number {
    return this.#overlay.peers.roundTripMs(peer);
  }

  onPeer(handler: PeerHandler): void {
    this.#overlay.onPeer(handler);
  }

  openSync(peer: PeerId, signal: AbortSignal): Promise<FrameChannel> {
    return this.#deps.sync.open(peer, signal);
  }

  onSync(handler: (channel: FrameChannel) => void): void {
    this.#deps.sync.onStream(handler);
  }

  openPull(peer: PeerId, signal: AbortSignal): Promise<FrameChannel> {
    return this.#deps.pulls.open(peer, signal);
  }

  onPull(handler: (channel: FrameChannel) => void): void {
    this.#deps.pulls.onStream(handler);
  }

  openProbe(peer: PeerId, signal: AbortSignal): Promise<FrameChannel> {
    return this.#deps.probes.open(peer, signal);
  }

  onProbe(handler: (channel: FrameChannel) => void): void {
    this.#deps.probes.onStream(handler);
  }

  openScope(peer: PeerId, signal: AbortSignal): Promise<FrameChannel> {
    return this.#deps.scopes.open(peer, signal);
  }

  onScope(handler: (channel: FrameChannel) => void): void {
    this.#deps.scopes.onStream(handler);
  }

  onFlood(handler: (peer: PeerId) => void): void {
    this.#deps.events.on("flood", handler);
  }

  onInterrupted(handler: (hasSlept: boolean) => void): void {
    this.#deps.events.on("interrupted", handler);
  }

  isBanned(peer: PeerId): boolean {
    return this.#deps.guards.bans.has(peer);
  }

  keepConnected(peers: readonly PeerId[], list?: string): void {
    this.#overlay.neighbours.keepConnected(peers, list);
  }

  setPresence(peer: PeerId, presence: Presence | undefined): void {
    this.#overlay.neighbours.setPresence(peer, presence);
    // An upgraded member may connect only to others.
    if (presence === "live") this.#overlay.peers.oldReleases.forget(peer);
  }

  setPublished(peer: PeerId, addresses: readonly string[]): void {
    this.#overlay.setPublished(peer, addresses);
  }

  wasRefusedAsTooOld(peer: PeerId): boolean {
    return this.#overlay.peers.oldReleases.wasRefused(peer);
  }

  addressesToPublish(): string[] {
    return publishedAddresses(this.self, this.#ownAddresses());
  }

  onOwnAddresses(handler: () => void): void {
    this.#deps.events.on("ownAddresses", handler);
  }

  hangUp(peer: PeerId, reason: string): void {
    this.#deps.bulk.abortPeer(peer, reason);
    const connections = this.libp2p.getConnections();
    dropConnections(
      connections.filter(({ remotePeer }) => remotePeer.toString() === peer),
      reason,
    );
  }

  ban(peer: PeerId, forMs: number): void {
    this.#deps.guards.bans.add(peer, forMs);
    this.hangUp(peer, "violated the protocol");
  }

  addresses(): string[] {
    const rendezvous = this.#deps.rendezvous?.addresses() ?? [];
    return [...this.#ownAddresses(), ...rendezvous].map((address) => `${address}/p2p/${this.self}`);
  }

  ticketAddresses(): string[] {
    const { mapping, options, books, rendezvous } = this.#deps;
    const { members, peers, prover } = this.#overlay;
    const others = prover.verifiedPeers().flatMap((peer) => {
      const [address] = books.verified.book.addressesOf(peer);
      return address === undefined ? [] : [`${address}/p2p/${peer}`];
    });
    const othersWeb = [...this.webAddresses()]
      .filter(([peer]) => peers.isUp(peer) || members.presenceOf(peer) === "live")
      .flatMap(([peer, addresses]) => addresses.map((address) => `${address}/p2p/${peer}`));
    return ticketAddresses({
      outside: [...(options.announce ?? []), ...mapping.addresses],
      listening: this.#ownAddresses(),
      rendezvous: rendezvous?.addresses() ?? [],
      self: this.self,
      others,
      othersWeb,
    });
  }

  webAddresses(): Map<PeerId, string[]> {
    const { gate } = this.#deps.options;
    const isOther = (peer: PeerId): boolean => peer !== this.self && !gate?.isStranger?.(peer);
    return new Map([...this.#overlay.routes.webAddresses()].filter(([peer]) => isOther(peer)));
  }

  async probeWeb(address: string, peer: PeerId, signal: AbortSignal): Promise<WebRoute> {
    const transports = this.libp2p.services.inner.transportManager.getTransports();
    const web = transports.find((transport) => transport instanceof WebTransport)!;
    const { connection, ...route } = await web.probe(address, peer, signal);
    // The end of a peer's only connection would look like a failure.
    if (connection && this.#overlay.peers.staysUpWithout(connection)) await connection.close();
    return route;
  }

  bulkChannels(): Readonly<Record<BulkChannel["transport"], number>> {
    return this.#deps.bulk.counts();
  }

  peers(): ConnectedPeer[] {
    return this.connected().flatMap((peer) => this.#describe(peer) ?? []);
  }

  async ping(peer: PeerId, signal: AbortSignal): Promise<number> {
    const { options } = this.#deps;
    const { neighbours, pulse, stopping } = this.#overlay;
    await options.clock.sleep(this.#pings.borrow(peer, options.clock.monotonicMs(), 1), signal);
    this.retryPaths(peer);
    await neighbours.connect(peer, stopping);
    neighbours.markUsed(peer);
    const deadline = AbortSignal.timeout(netLimits.pingTimeoutMs);
    try {
      return await pulse.pingPeer(peer, AbortSignal.any([signal, deadline]));
    } catch (error) {
      if (deadline.aborted) throw new CoterieError("TIMEOUT", "the peer did not answer in time");
      throw new CoterieError("UNREACHABLE", toCoterieError(error).message, { cause: error });
    }
  }

  retryPaths(peer: PeerId): void {
    this.#overlay.retries.retryPaths(peer);
  }

  retryAbsent(): void {
    this.#overlay.retries.retryAbsent();
  }

  hasMet(peer: PeerId): boolean {
    const { advertised, verified } = this.#deps.books;
    return [advertised, verified].some(({ book }) => book.addressesOf(peer).length > 0);
  }

  failedPaths(peer: PeerId): FailedPath[] {
    const failed = this.#overlay.failures.failedPaths(peer);
    const report = this.publicDht?.();
    const call =
      report?.state instanceof CoterieError
        ? { error: report.state, ageMs: 0 }
        : report?.failures.get(peer);
    if (call === undefined || this.#overlay.peers.directPath(peer) !== undefined) return failed;
    const { message: reason, hint } = call.error;
    return [
      ...failed,
      {
        path: "punched",
        address: null,
        relay: null,
        reason,
        ageMs: call.ageMs,
        ...(hint && { hint }),
      },
    ];
  }

  linkFaults(): LinkFaults {
    const { failures, peers } = this.#overlay;
    const beforeMs = this.#deps.options.clock.monotonicMs() - netLimits.silentMsMin;
    const isSilent = (peer: PeerId): boolean =>
      peers.connections(peer).every((each) => (peers.silentSinceMs(each) ?? Infinity) < beforeMs);
    return {
      unreachable: failures.unreachable(),
      silent: peers.names().filter(isSilent),
      withoutGossip: this.#deps.gossipRepair.broken(),
    };
  }

  protocolVersion(peer: PeerId): string | undefined {
    return peer === this.self ? syncVersionOf([syncProtocol]) : this.#overlay.peers.versionOf(peer);
  }

  reachability(): ReturnType<RunningNet["reachability"]> {
    const { isReachable, relays } = this.#overlay.reachability;
    return { isReachable, relays, mapped: this.#deps.mapping.addresses[0] };
  }

  duplicates(): ReturnType<RunningNet["duplicates"]> {
    return this.#deps.duplicates.list();
  }

  dht(): { mode: string; routingTableSize: number } {
    const { dht } = this.libp2p.services;
    return { mode: dht.getMode(), routingTableSize: dht.routingTable.size };
  }

  dhtEntries(): Promise<DhtEntry[]> {
    return dhtEntries(this.libp2p, this.#deps.swarm);
  }

  lookUp(peer: PeerId, observer: SearchObserver): Promise<string[]> {
    return this.#overlay.finder.lookUp(peer, observer);
  }

  traceProviders(hash: Uint8Array, signal: AbortSignal): Promise<ProviderStep[]> {
    return this.#deps.providers.trace(hash, signal);
  }

  async dial(addresses: readonly string[], signal: AbortSignal): Promise<void> {
    const dial = (text: string): Promise<PeerId> => this.dialOne(text, signal);
    const dials = addresses.filter((text) => !isWeb(text)).map(dial);
    if (addresses.some(isWeb)) {
      const overTcp = Promise.any(dials).then(
        () => true,
        () => false,
      );
      const headStart = this.#deps.options.clock.sleep(tcpHeadStartMs);
      if (await Promise.race([overTcp, headStart])) return;
      for (const text of addresses.filter(isWeb)) dials.push(dial(text));
    }
    await Promise.any(dials).catch((error: AggregateError) => {
      throw mostSpecificError(error.errors.map(toCoterieError));
    });
  }

  async setBlocked(peers: readonly PeerId[]): Promise<void> {
    const { cut, healed } = this.#deps.guards.faults.block(peers);
    const isCut = new Set(cut);
    for (const peer of cut) this.#deps.bulk.abortPeer(peer, "blocked by an injected fault");
    const connections = this.libp2p.getConnections();
    dropConnections(
      connections.filter(({ remotePeer }) => isCut.has(remotePeer.toString())),
      "blocked by an injected fault",
    );
    this.#overlay.redial.resetBackOff(healed);
  }

  blocked(): readonly PeerId[] {
    return this.#deps.guards.faults.blocked();
  }

  setShapes(shapes: ReadonlyMap<PeerId, LinkShape>): void {
    const { faults, shaper } = this.#deps.guards;
    const resumed = faults.shape(shapes);
    shaper?.setShapes(faults.shapes());
    this.#overlay.redial.resetBackOff(resumed);
  }

  shapes(): ReadonlyMap<PeerId, LinkShape> {
    return this.#deps.guards.faults.shapes();
  }

  #ownAddresses(): string[] {
    return this.libp2p
      .getMultiaddrs()
      .flatMap((address) => directAddress(address.toString()) ?? []);
  }

  #describe(peerId: PeerId): ConnectedPeer | undefined {
    const { peers } = this.#overlay;
    const connections = peers.connections(peerId);
    const [connection] = connections;
    if (connection === undefined) return undefined;
    const { remoteAddr, direction, timeline, rtt } = connection;
    const proxy = proxyOf(connection);
    const connectedMs = Math.max(0, this.#deps.options.clock.wallMs() - timeline.open);
    return {
      peerId,
      address: remoteAddr.toString(),
      direction,
      path: connection.direct ? (peers.isPunched(connection) ? "punched" : "direct") : "relayed",
      relay: relayIn(remoteAddr) ?? null,
      ...(isWeb(remoteAddr) && { transport: "websocket" }),
      ...(isUdp(remoteAddr) && { transport: "public-dht" }),
      ...(proxy !== undefined && { proxy }),
      connectedMs,
      rttMs: rtt ?? null,
      ...sumOf([
        ...connections.map(socketOf).map(trafficOf),
        ...this.#deps.bulk.directChannels(peerId),
      ]),
    };
  }

  /** At the rendezvous port any member of the network is accepted. */
  /** @internal */
  async dialOne(text: string, signal: AbortSignal): Promise<PeerId> {
    const { rendezvous } = this.#deps;
    const { dialer } = this.#overlay;
    const address = parseAddress(text);
    if (address === undefined)
      throw new CoterieError("BAD_REQUEST", `not a valid address: ${text}`);
    const bare = bareAddress(address);
    const isRendezvous = bare !== undefined && portOf(bare) === rendezvous?.port;
    const dial = isRendezvous
      ? dialer.dialAnyone(bare, signal)
      : dialer.dialAddress(address, signal);
    return (await dial).remotePeer.toString();
  }
}

function sumOf(parts: readonly Traffic[]): Traffic {
  return {
    bytesIn: parts.reduce((sum, { bytesIn }) => sum + bytesIn, 0),
    bytesOut: parts.reduce((sum, { bytesOut }) => sum + bytesOut, 0),
  };
}

export function listenError(listen: readonly string[], error: unknown): CoterieError {
  if (error instanceof CoterieError) return error;
  const { message } = toCoterieError(error);
  const reason = /E[A-Z]{4,}[^\n]*/.exec(message)?.[0] ?? message.split("\n", 1)[0] ?? "";
  return new CoterieError("NO_ADDRESS", `cannot listen on ${listen.join(", ")}: ${reason}`, {
    hint: "choose another address or port with --listen, or stop the program that uses it",
    cause: error,
  });
}

export type { LinkShape, NetDeps, ConnectedPeer, RunningNet } from "./types.ts";

/** Resolves when the node listens. Throws `NO_ADDRESS` if it cannot listen on an address. */
export async function startNet(options: NetDeps): Promise<RunningNet> {
  const net = new Libp2pNet(await createNetComponents(options));
  await net.start();
  return net;
}
