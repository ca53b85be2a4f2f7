/**
 * Finds other members through the DHT (Kademlia, Maymounkov and Mazieres 2002) and mDNS. While the node has fewer
 * connections than it wants, it asks one connected peer after the other for the peers closest to its own id or to a
 * random one, and dials those it does not know.
 *
 * One answer names up to 20 peers. A whole lookup would ask all of these too, which in a small network is everyone: 20
 * nodes that started together spent half of their time on that. The pause after an answer without new peers grows up to
 * two minutes. When a peer connects or disconnects, the next request comes sooner.
 */
import type { PeerInfo } from "@libp2p/interface";
import { toCoterieError } from "../../../core/errors.ts";
import type { Clock, Log, PeerId, Random } from "../../../core/ports.ts";
import { randomSample } from "../../../core/random-sample.ts";
import { bareAddress } from "../addresses.ts";
import type { ConnectedPeers } from "../connections/connections.ts";
import type { Dialer, DialLimiter } from "../connections/dialer.ts";
import type { Libp2pNode } from "../libp2p/libp2p.ts";
import { netLimits } from "../limits.ts";
import { timeoutSignal } from "../timeout-signal.ts";

type DhtDiscoveryDeps = {
  readonly node: Libp2pNode;
  readonly peers: ConnectedPeers;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly connectionsWanted: number;
  isUnwanted(peer: PeerId): boolean;
};

const requestMsMax = 10_000;
const pauseMsMin = 400;
/** After the first answer without new peers. */
const pauseMsQuiet = 5_000;
/** After a peer has connected or disconnected, while there are few. With more, a healed partition has more urgent work. */
const pauseMsChanged = 1_500;
const fewPeers = 5;
const pauseMsMax = 120_000;
const dialsAtOnceMax = 8;
/** Time before a failed peer is dialled again. Peers that were connected are up to `ReconnectQueue`. */
const retryAfterMs = 30_000;
const triedPeersMax = 4_096;

export class DhtDiscovery {
  readonly #deps: DhtDiscoveryDeps;
  /** When each peer was dialled, and at which addresses. */
  readonly #tried = new Map<PeerId, { readonly atMs: number; readonly addresses: string }>();
  readonly #stopping = new AbortController();
  #pauseMs = pauseMsMin;
  #requestAtMs = 0;
  #wake: (() => void) | undefined;
  #requests = 0;
  #dialing = 0;

  constructor(deps: DhtDiscoveryDeps) {
    this.#deps = deps;
    deps.peers.onChange(() => this.requestSoon());
  }

  start(): void {
    this.#run().catch((error: unknown) => {
      const reason = toCoterieError(error).message;
      if (!this.#stopping.signal.aborted) this.#deps.log.error("discovery stopped", { reason });
    });
  }

  stop(): void {
    this.#stopping.abort();
    this.#wake?.();
  }

  async #run(): Promise<void> {
    const { peers, clock, connectionsWanted } = this.#deps;
    while (!this.#stopping.signal.aborted) {
      const foundPeer = peers.size > 0 && peers.size < connectionsWanted && (await this.#askPeer());
      const quietMs = Math.min(Math.max(this.#pauseMs * 3, pauseMsQuiet), pauseMsMax);
      this.#pauseMs = foundPeer ? pauseMsMin : quietMs;
      this.#requestAtMs =
        clock.monotonicMs() + this.#pauseMs * (0.75 + this.#deps.random.float() / 2);
      await this.#untilRequest();
    }
  }

  /** Call this when others can reach this node at new addresses: those behind routers could not before. */
  requestSoon(): void {
    const { clock, random, peers } = this.#deps;
    const changedMs = peers.size < fewPeers ? pauseMsChanged : pauseMsQuiet;
    // through the first peer all others can be found
    const pauseMs = peers.size === 1 ? 0 : changedMs * (0.5 + random.float());
    this.#pauseMs = Math.min(this.#pauseMs, changedMs);
    this.#requestAtMs = Math.min(this.#requestAtMs, clock.monotonicMs() + pauseMs);
    this.#wake?.();
  }

  async #untilRequest(): Promise<void> {
    const { clock } = this.#deps;
    for (;;) {
      const pauseMs = this.#requestAtMs - clock.monotonicMs();
      if (pauseMs <= 0 || this.#stopping.signal.aborted) return;
      await new Promise<void>((resolve) => {
        const cancel = clock.after(pauseMs, resolve);
        this.#wake = () => {
          cancel();
          resolve();
        };
      });
    }
  }

  /** Returns true if it found a peer to dial. */
  async #askPeer(): Promise<boolean> {
    const { node, peers, random, log } = this.#deps;
    const [name = ""] = randomSample(peers.names(), 1, random);
    const to = peers.idOf(name);
    if (to === undefined) return false;
    const signal = AbortSignal.any([timeoutSignal(requestMsMax), this.#stopping.signal]);
    const request = { type: "FIND_NODE", key: this.#key() } as const;
    let foundPeer = false;
    for await (const event of node.services.dht.network.sendRequest(to, request, { signal })) {
      if (event.name === "QUERY_ERROR") {
        log.debug("a DHT request failed", { peer: name, reason: event.error.message });
      }
      if (event.name !== "PEER_RESPONSE") continue;
      for (const peer of event.closer) foundPeer = this.#consider(peer) || foundPeer;
    }
    return foundPeer;
  }

  /** Alternates between the own id, whose neighbours matter most, and random ids. */
  #key(): Uint8Array {
    const isOwn = this.#requests++ % 2 === 0;
    return isOwn ? this.#deps.node.peerId.toMultihash().bytes : this.#deps.random.bytes(32);
  }

  /** Dials a new peer, unless enough are being dialled. Returns true if it does. */
  #consider(peer: PeerInfo): boolean {
    const name = peer.id.toString();
    const { peers, node, clock } = this.#deps;
    const nowMs = clock.monotonicMs();
    if (peers.size + this.#dialing >= this.#deps.connectionsWanted) return false;
    if (this.#dialing >= dialsAtOnceMax || peer.multiaddrs.length === 0) return false;
    if (peers.isUp(name) || this.#deps.isUnwanted(name) || node.peerId.equals(peer.id))
      return false;
    const addresses = peer.multiaddrs.join(" ");
    const tried = this.#tried.get(name);
    const isRecent = tried !== undefined && tried.atMs > nowMs - retryAfterMs;
    if (isRecent && tried.addresses === addresses) return false;
    this.#remember(name, { atMs: nowMs, addresses });
    void this.#dial(peer);
    return true;
  }

  #remember(peer: PeerId, tried: { readonly atMs: number; readonly addresses: string }): void {
    this.#tried.delete(peer);
    this.#tried.set(peer, tried);
    const oldest = this.#tried.keys().next().value;
    if (this.#tried.size > triedPeersMax && oldest !== undefined) this.#tried.delete(oldest);
  }

  async #dial(peer: PeerInfo): Promise<void> {
    this.#dialing++;
    const signal = AbortSignal.any([timeoutSignal(netLimits.dialMs), this.#stopping.signal]);
    try {
      const addresses = peer.multiaddrs.map((address) =>
        address.encapsulate(`/p2p/${peer.id.toString()}`),
      );
      await this.#deps.node.dial(addresses, { signal });
    } catch (error) {
      this.#deps.log.trace("cannot reach a peer from the DHT", {
        peer: peer.id.toString(),
        reason: toCoterieError(error).message,
      });
    } finally {
      this.#dialing--;
    }
  }
}

type MdnsDiscoveryDeps = {
  readonly peers: ConnectedPeers;
  readonly dialer: Dialer;
  readonly budget: DialLimiter;
  readonly log: Log;
  readonly self: PeerId;
  readonly connectionsWanted: number;
  isBlocked(peer: PeerId): boolean;
};

/** Dials peers from mDNS, with a rate limit, since a member can name any address in its answers. */
export class MdnsDiscovery {
  readonly #deps: MdnsDiscoveryDeps;

  constructor(deps: MdnsDiscoveryDeps) {
    this.#deps = deps;
  }

  found(peer: PeerInfo): void {
    const { peers, dialer, log } = this.#deps;
    const name = peer.id.toString();
    if (!this.#isWanted(name) || peers.size >= this.#deps.connectionsWanted) return;
    const bare = peer.multiaddrs.flatMap((address) => bareAddress(address) ?? []);
    const allowed = bare
      .slice(0, netLimits.dialAddressesMax)
      .filter((address) => this.#deps.budget.permitMdns(address));
    if (allowed.length === 0) return;
    dialer.dialPeer(name, allowed).catch((error: unknown) => {
      const reason = toCoterieError(error).message;
      log.debug("cannot reach a peer from mDNS", { peer: name, reason });
    });
  }

  #isWanted(peer: PeerId): boolean {
    const { peers, self } = this.#deps;
    return peer !== self && !peers.isUp(peer) && !this.#deps.isBlocked(peer);
  }
}
