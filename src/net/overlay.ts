/**
 * Decides to which members a node connects, at which addresses and over which paths. It touches neither sockets nor timers, only a
 * `Swarm` and a `Clock`, so the simulator runs it unchanged.
 */
import { setMaxListeners } from "node:events";
import { CoterieError } from "../core/errors.ts";
import type { PeerId } from "../core/ports.ts";
import { ConnectedPeers, type PeerHandler } from "./connections/connections.ts";
import { Dialer, DialLimiter } from "./connections/dialer.ts";
import type { Handshakes } from "./connections/handshakes.ts";
import { ConnectionMonitor } from "./connections/keep-alive.ts";
import { ReconnectQueue } from "./connections/reconnect.ts";
import type { AddressBook } from "./discovery/address-book.ts";
import { PeerLookup } from "./kademlia/peer-lookup.ts";
import { AddressVerifier } from "./discovery/address-verifier.ts";
import { DhtDiscovery } from "./kademlia/dht-discovery.ts";
import { KnownAddresses, type Rendezvous } from "./discovery/known-addresses.ts";
import { ReachabilityMonitor } from "./nat/reachability-monitor.ts";
import { RelayAnswers } from "./nat/relay-answers.ts";
import { Capacity } from "./neighbours/capacity.ts";
import { MemberRing } from "./neighbours/member-ring.ts";
import { Neighbours } from "./neighbours/neighbours.ts";
import { isReplaced } from "./neighbours/selection.ts";
import { FailureLog } from "./paths/failure-log.ts";
import { PathFinder } from "./paths/path-finder.ts";
import { PathKeeper } from "./paths/path-keeper.ts";
import { UserRetries } from "./paths/user-retries.ts";
import { DhtCalls, type PublicDht } from "./public-dht/calls.ts";
import type { PeerConnection, PeerStream, Swarm } from "./swarm.ts";
import type { NetDeps } from "./types.ts";

export type OverlayDeps<Connection extends PeerConnection> = Pick<
  NetDeps,
  "clock" | "random" | "log" | "metrics" | "bootstrap" | "connectionsWanted" | "connectionsMax"
> & {
  readonly self: PeerId;
  /** As in `Group`. */
  readonly isSparse?: boolean;
  readonly swarm: Swarm<Connection>;
  /** The swarm reports its handshakes there. */
  readonly handshakes: Handshakes;
  readonly roster: NetDeps["roster"];
  readonly book: AddressBook;
  readonly advertised: AddressBook;
  readonly rendezvous: Rendezvous | undefined;
  readonly publicDht?: PublicDht | undefined;
  /** IPs of the listen addresses, including `0.0.0.0` and `::`. */
  readonly ownIps: readonly string[];
  /** The setting `network.announce`. */
  readonly announce: readonly string[];
  /** True if the peer is banned, or cut off by an injected fault. */
  isBlocked(peer: PeerId): boolean;
  /** As in `Gate`. */
  isStranger(peer: PeerId): boolean;
  isTunnel(stream: PeerStream): boolean;
  /** True while a transfer with the peer has a socket of its own. */
  hasChannels(peer: PeerId): boolean;
};

export class Overlay<Connection extends PeerConnection> {
  readonly members = new MemberRing();
  readonly peers: ConnectedPeers<Connection>;
  readonly capacity: Capacity;
  readonly budget: DialLimiter;
  readonly dialer: Dialer;
  readonly routes: KnownAddresses;
  readonly failures: FailureLog;
  readonly calls: DhtCalls | undefined;
  readonly finder: PathFinder;
  readonly redial: ReconnectQueue;
  readonly neighbours: Neighbours;
  readonly reachability: ReachabilityMonitor;
  readonly relayAnswers: RelayAnswers;
  readonly pulse: ConnectionMonitor;
  readonly paths: PathKeeper;
  readonly retries: UserRetries;
  readonly prover: AddressVerifier;
  readonly #discovery: DhtDiscovery;
  readonly #deps: OverlayDeps<Connection>;
  readonly #stopping = new AbortController();

  constructor(deps: OverlayDeps<Connection>) {
    const { swarm, isBlocked, isStranger, rendezvous } = deps;
    const { members, stopping } = this;
    setMaxListeners(0, stopping);
    this.#deps = deps;
    const capacity = new Capacity({
      ...deps,
      members,
      connections: () => swarm.connections().length,
      tcpPaths: () => this.peers.names().filter((peer) => this.peers.hasTcpPath(peer)).length,
      needsRelay: () => this.reachability.needsRelay,
      isKept: (peer) => this.redial.isKept(peer),
    });
    this.capacity = capacity;
    swarm.onOpen((connection) => capacity.onOpened(connection));
    const peers = new ConnectedPeers(swarm, deps.log);
    this.peers = peers;
    const base = { ...deps, members, stopping, capacity, peers };
    this.budget = new DialLimiter({ ...base, isEnough: (isQueued) => isEnough(base, isQueued) });
    this.dialer = new Dialer({ ...base, budget: this.budget });
    const { budget, dialer } = this;
    this.routes = new KnownAddresses({ ...base, dialer });
    this.failures = new FailureLog({ ...base, isKept: (peer) => this.redial.isKept(peer) });
    const { routes, failures } = this;
    swarm.onIdentify(({ connection }) => {
      void routes.rememberAdvertised(connection.remotePeer.toString());
    });
    peers.onPathChange((peer) => {
      if (peers.isAnswering(peer)) failures.forget(peer);
    });
    const search = new PeerLookup({ ...base, dialer });
    const calls = deps.publicDht && this.#createCalls(deps.publicDht);
    this.calls = calls;
    const finder = new PathFinder({ ...base, routes, search, dialer, budget, failures, calls });
    this.finder = finder;
    this.redial = new ReconnectQueue({
      ...base,
      connectionsWanted: deps.connectionsWanted || deps.connectionsMax,
      connected: () => peers.size,
      missing: () => capacity.sought - peers.size,
      handshakeMs: () => deps.handshakes.recentMs,
      isDialDeferred: (peer) => this.neighbours.isDialDeferred(peer),
      isSpare: (peer) => isReplaced(members, peer),
      isUp: (peer) => peers.isUp(peer),
      ipsOf: (peer) => routes.ipsOf(peer),
      isRendezvousReached: (ip) => routes.isRendezvousReached(ip),
      dialPeer: (peer, attempt) => finder.dialPeer(peer, attempt),
      dialRendezvous: rendezvous && ((ip) => routes.dialRendezvous(ip)),
    });
    this.neighbours = new Neighbours({
      ...base,
      redial: this.redial,
      finder,
      failures,
      isJoining: () => capacity.isJoining,
      isRelay: (peer) => this.reachability.needsRelay || this.reachability.relays.includes(peer),
    });
    peers.onChange((_peer, up, isAgreed) => {
      if (!up && !isAgreed) this.#dialKnownPeers();
    });
    this.#discovery = new DhtDiscovery({
      ...base,
      isUnwanted: (peer) => isBlocked(peer) || isStranger(peer),
    });
    this.reachability = new ReachabilityMonitor({
      ...base,
      onRelays: () => {
        this.#discovery.requestSoon();
        this.#dialKnownPeers();
      },
    });
    const isGoodRelay = (): boolean => this.reachability.isGoodRelay;
    this.relayAnswers = new RelayAnswers({ ...base, dialer, isGoodRelay });
    this.pulse = new ConnectionMonitor(base);
    this.paths = new PathKeeper({ ...base, pulse: this.pulse, finder, failures });
    const { neighbours, paths } = this;
    this.retries = new UserRetries({ ...base, routes, search, calls, paths, neighbours });
    const rendezvousPorts = rendezvous ? [rendezvous.port, rendezvous.fallbackPort] : [];
    this.prover = new AddressVerifier({ ...base, dialer, rendezvousPorts });
  }

  /** Aborts when the node stops. */
  get stopping(): AbortSignal {
    return this.#stopping.signal;
  }

  /** Call this once the swarm listens. */
  start(): void {
    this.pulse.start();
    this.paths.start();
    this.#dialKnownPeers();
    this.#discovery.start();
    this.reachability.start();
  }

  /** Ends all dials. Resolves when the address book has the connected peers, whose connections may close then. */
  stop(): Promise<void> {
    this.#stopping.abort(new CoterieError("SHUTTING_DOWN", "the daemon is stopping"));
    this.redial.stop();
    this.#discovery.stop();
    this.pulse.stop();
    return this.prover.stop();
  }

  /** As in `Net`. It also reports the peers that are already up, so that none is missed between `start` and this call. */
  onPeer(handler: PeerHandler): void {
    for (const peer of this.peers.names()) handler(peer, true, false);
    this.peers.onChange((peer, up, isAgreed) => {
      if (!this.stopping.aborted) handler(peer, up, isAgreed);
    });
    // What was sent on the old path may be lost, so the protocols start over as on a new link.
    this.paths.onReplaced((peer) => {
      handler(peer, false, true);
      handler(peer, true, false);
    });
  }

  /** Dials a live member unless it is connected. Throws as `Neighbours.connect`. */
  async connect(peer: PeerId, signal: AbortSignal): Promise<void> {
    const isLive = peer !== this.#deps.self && this.members.presenceOf(peer) === "live";
    if (isLive) await this.neighbours.connect(peer, signal);
  }

  /** As in `Net`. */
  isConnecting(peer: PeerId): boolean {
    const { handshakes, swarm } = this.#deps;
    return handshakes.isAnswered(peer) || swarm.connections(peer).length > 0;
  }

  /** As in `Net`, without the sockets of bulk transfers. */
  bytesArrived(peer: PeerId): number {
    const { peers, pulse } = this;
    return peers.connections(peer).reduce((sum, each) => sum + pulse.activityOf(each).bytesIn, 0);
  }

  /** As in `RunningNet`. */
  setPublished(peer: PeerId, addresses: readonly string[]): void {
    const { capacity, members, peers } = this;
    if (peer === this.#deps.self || !this.routes.setPublished(peer, addresses)) return;
    // Neighbours are chosen among the live members anyway.
    const isSought = peers.size === 0 || members.presenceOf(peer) === "absent";
    if (isSought && peers.size < capacity.sought) this.redial.addSoon(peer);
  }

  /** Call this when this machine has slept, or its addresses have changed. */
  onMoved(): void {
    this.#deps.handshakes.forgetRecent();
    this.pulse.checkAll();
    this.searchAgain();
  }

  /** Ends all back-offs, since there may be new paths. */
  searchAgain(): void {
    this.calls?.reset();
    this.redial.restart();
    this.paths.searchAgain();
  }

  #createCalls(dht: PublicDht): DhtCalls {
    const calls = new DhtCalls({
      ...this.#deps,
      canCall: (peer) => dht.canCall(peer),
      dial: (peer) => this.dialer.adopt(dht.call(peer)),
      isJoining: () => this.capacity.isJoining,
    });
    this.peers.onChange((peer) => calls.reset(peer));
    this.peers.onIdentified(({ direct, remotePeer }) => {
      if (direct) calls.reset(remotePeer.toString());
    });
    return calls;
  }

  #dialKnownPeers(): void {
    if (this.stopping.aborted || this.peers.size >= this.capacity.sought) return;
    for (const peer of this.routes.peers()) this.redial.add(peer);
    this.redial.start();
  }
}

/** As in `DialLimiter`. */
function isEnough(
  { swarm, capacity }: { readonly swarm: Swarm; readonly capacity: Capacity },
  isQueued: boolean,
): boolean {
  const others = swarm.pendingDials() - Number(isQueued);
  return capacity.isJoining || swarm.connections().length + others >= capacity.sought;
}
