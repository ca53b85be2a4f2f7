/**
 * Finds other members through the DHT. While the node has fewer connections than it wants, it asks one connected peer
 * after the other for the peers closest to its own id or to a random one, and dials those it does not know.
 *
 * One answer names up to 20 peers. A whole lookup would ask all of these too, which in a small network is everyone: 20
 * nodes that started together spent half of their time on that. The pause after an answer without new peers grows up to
 * two minutes. When a peer connects or disconnects, the next request comes sooner.
 */
import QuickLRU from "quick-lru";
import { toCoterieError } from "../../core/errors.ts";
import type { Clock, Log, PeerId, Random } from "../../core/ports.ts";
import { randomSample } from "../../core/random-sample.ts";
import type { ConnectedPeers } from "../connections/connections.ts";
import { netLimits } from "../limits.ts";
import type { Capacity } from "../neighbours/capacity.ts";
import { dhtKeyOf } from "./peer-lookup.ts";
import type { Swarm } from "../swarm.ts";
import { timeoutSignal } from "../timeout-signal.ts";

type DhtDiscoveryDeps = {
  readonly self: PeerId;
  readonly swarm: Swarm;
  readonly peers: ConnectedPeers;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly capacity: Capacity;
  isUnwanted(peer: PeerId): boolean;
};

const requestMsMax = 10_000;
const pauseMsMin = 400;
/** After the first answer without new peers. */
const pauseMsQuiet = 5_000;
/** After a peer has connected or disconnected, while there are few. With more, a healed partition has more urgent work. */
const pauseMsChanged = 1_500;
/** A newcomer waits for the roster, which says which peers to accept and how large the group is. */
const pauseMsJoining = 50;
const fewPeers = 5;
const pauseMsMax = 120_000;
const dialsAtOnceMax = 8;
/** Time before a failed peer is dialled again. Peers that were connected are up to `ReconnectQueue`. */
const retryAfterMs = 30_000;
/** The first failure may be due to load, so it is retried sooner. */
const firstRetryMs = 500;
const triedPeersMax = 4_096;

export class DhtDiscovery {
  readonly #deps: DhtDiscoveryDeps;
  /** When each peer may be dialled again at the same addresses. */
  readonly #tried = new QuickLRU<PeerId, { retryAtMs: number; addresses: string }>({
    maxSize: triedPeersMax,
  });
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
    const { peers, clock, capacity } = this.#deps;
    while (!this.#stopping.signal.aborted) {
      if (peers.size > 0 && capacity.isJoining) {
        await clock.sleep(pauseMsJoining);
        continue;
      }
      const foundPeer = peers.size > 0 && peers.size < capacity.sought && (await this.#askPeer());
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
    const { clock, peers, random, swarm } = this.#deps;
    const [name = ""] = randomSample(peers.names(), 1, random);
    const signal = AbortSignal.any([timeoutSignal(requestMsMax, clock), this.#stopping.signal]);
    let foundPeer = false;
    for (const [peer, addresses] of (await swarm.findNode(name, this.#key(), signal)) ?? []) {
      foundPeer = this.#consider(peer, addresses) || foundPeer;
    }
    return foundPeer;
  }

  /** Alternates between the own id, whose neighbours matter most, and random ids. */
  #key(): Uint8Array {
    const isOwn = this.#requests++ % 2 === 0;
    return isOwn ? dhtKeyOf(this.#deps.self) : this.#deps.random.bytes(32);
  }

  /** Dials a new peer, unless enough are being dialled. Returns true if it does. */
  #consider(peer: PeerId, named: readonly string[]): boolean {
    const { peers, self, clock } = this.#deps;
    const nowMs = clock.monotonicMs();
    if (peers.size + this.#dialing >= this.#deps.capacity.sought) return false;
    if (this.#dialing >= dialsAtOnceMax || named.length === 0) return false;
    if (peers.isUp(peer) || this.#deps.isUnwanted(peer) || peer === self) return false;
    const addresses = named.join(" ");
    const tried = this.#tried.get(peer);
    const isRecent = tried !== undefined && tried.retryAtMs > nowMs;
    if (isRecent && tried.addresses === addresses) return false;
    this.#tried.set(peer, { retryAtMs: nowMs + (tried ? retryAfterMs : firstRetryMs), addresses });
    void this.#dial(peer, named, tried === undefined);
    return true;
  }

  async #dial(peer: PeerId, addresses: readonly string[], isFirst: boolean): Promise<void> {
    const { clock, log, swarm } = this.#deps;
    this.#dialing++;
    const signal = AbortSignal.any([timeoutSignal(netLimits.dialMs, clock), this.#stopping.signal]);
    try {
      const targets = addresses.map((address) => `${address}/p2p/${peer}`);
      await swarm.dial(targets, { signal, force: false });
    } catch (error) {
      if (isFirst) clock.after(firstRetryMs, () => this.requestSoon());
      log.trace("cannot reach a peer from the DHT", {
        peer,
        reason: toCoterieError(error).message,
      });
    } finally {
      this.#dialing--;
    }
  }
}
