/**
 * Reconnects to lost peers, however long it takes. Every known peer that is not connected has its own exponential back-off with
 * jitter. Peers that were connected are redialled regardless of other connections, since they may be on the other side of a
 * partition. Peers from the address book or a ticket are dialled only while the node wants more connections. If a peer does
 * not answer at its known addresses, the rendezvous port of its IPs is tried, once per IP. All dials share a rate limit, so
 * that a thousand dead peers cost little.
 */
import { backoffDelayMs } from "../../core/backoff.ts";
import { setBounded } from "../../core/bounded-map.ts";
import type { Clock, PeerId, Random } from "../../core/ports.ts";
import { isStarved, slowdownOf } from "../../core/slowdown.ts";
import { TokenBucket } from "../../core/token-bucket.ts";
import { netLimits } from "../limits.ts";

export type ReconnectQueueDeps = {
  readonly clock: Clock;
  readonly random: Random;
  readonly self: PeerId;
  readonly connectionsWanted: number;
  readonly connectionsMax: number;
  connected(): number;
  /**
   * How many more peers from the address book or a ticket are worth a dial. At zero they are forgotten until `add` is called again.
   * Without it, all are dialled at once while there are fewer than `connectionsWanted`.
   */
  missing?(): number;
  /**
   * True if a lost peer is dialled only to find the other side of a partition. One link is enough
   * for that, so such peers take turns.
   */
  isSpare?(peer: PeerId): boolean;
  /** As in `Net`. */
  isDialDeferred?(peer: PeerId): boolean;
  /** How long handshakes take at present. */
  handshakeMs?(): number;
  isUp(peer: PeerId): boolean;
  isBlocked(peer: PeerId): boolean;
  /** The known IPs of the peer. */
  ipsOf(peer: PeerId): readonly string[];
  /** Rejects if the peer does not come up. */
  dialPeer(peer: PeerId, attempt: ReconnectAttempt): Promise<unknown>;
  /** Dials the rendezvous port of the IP; undefined if the node does not use rendezvous ports. */
  readonly dialRendezvous: ((ip: string) => Promise<unknown>) | undefined;
  /** True if this node or a connected peer listens on the rendezvous port of the IP. */
  isRendezvousReached(ip: string): boolean;
};

export type ReconnectAttempt = {
  /** From 0. */
  readonly attempt: number;
  /** True if the peer was connected since the daemon started. */
  readonly wasUp: boolean;
};

type ReconnectTarget = {
  readonly kind: "peer" | "rendezvous";
  /** For a rendezvous port: the lost peers with this IP. */
  readonly lostPeers: Set<PeerId>;
  /** True if the peer was connected since the daemon started. */
  readonly wasUp: boolean;
  /** Monotonic time of the loss, or of the last news of the peer. */
  lostAtMs: number;
  failures: number;
  dueAtMs: number;
  busy: boolean;
  dialledAtMs?: number;
};

/** The bounds of `yieldMs`. */
const yieldMsMin = 1_000;
const yieldMsMax = 15_000;
/** Connections that are lost so soon after `restart` were lost because of this machine, so the peers will not dial. */
const restartMs = 5_000;
/** A dial that takes longer no longer holds back the next peer of the address book. */
const promisingMs = 500;
/** The members of a small group, and their rendezvous ports. */
const fewTargets = 3 * netLimits.meshMembersMax;
/** Once an absent member has answered, the others are probably back too, and gossip will say so within this time. */
const spareRestMs = 30_000;
/** The longest turn of a starved node, before it is multiplied by its slowdown. */
const starvedTurnMsMax = 8_000;
const idleMs = 1_000;
const tickMsMin = 20;

export class ReconnectQueue {
  readonly #deps: ReconnectQueueDeps;
  /** By peer id, or by IP for a rendezvous port. */
  readonly #targets = new Map<string, ReconnectTarget>();
  readonly #bucket = new TokenBucket({
    burst: netLimits.reconnectsBurstMax,
    perSecond: netLimits.reconnectsPerSecondMax,
  });
  #restartedMs = Number.NEGATIVE_INFINITY;
  /** Redialled regardless of the number of connections. */
  #wanted: ReadonlySet<PeerId> = new Set();
  readonly #wantedLists = new Map<string, readonly PeerId[]>();
  #spareTurnAtMs = Number.NEGATIVE_INFINITY;
  #busy = 0;
  #cancelTick: (() => void) | undefined;
  #stopped = false;

  constructor(deps: ReconnectQueueDeps) {
    this.#deps = deps;
  }

  /** Time for a dial to succeed. Of two peers that want a link, the one with the larger id waits this long, so that only one dials. */
  get yieldMs(): number {
    return Math.min(yieldMsMax, Math.max(yieldMsMin, 2 * (this.#deps.handshakeMs?.() ?? 0)));
  }

  start(): void {
    this.#tick();
  }

  stop(): void {
    this.#stopped = true;
    this.#cancelTick?.();
  }

  /** Adds a peer from the address book or a ticket. */
  add(peer: PeerId, delayMs = 0): void {
    if (peer === this.#deps.self || this.#targets.has(peer) || this.#deps.isUp(peer)) return;
    const target = this.#target("peer", false);
    target.dueAtMs += delayMs;
    this.#addTarget(peer, target);
  }

  /** As `add`, without a call of `start`. */
  addSoon(peer: PeerId): void {
    this.add(peer);
    this.#tickSoon();
  }

  /** Replaces a list of peers to connect to regardless of the number of connections. */
  setWanted(peers: readonly PeerId[], list = "", delayMs?: (peer: PeerId) => number): void {
    this.#wantedLists.set(list, peers);
    this.#wanted = new Set([...this.#wantedLists.values()].flat());
    for (const peer of peers) this.add(peer, delayMs?.(peer));
    this.#tickSoon();
  }

  /** True if a list of `setWanted` names the peer. */
  isKept(peer: PeerId): boolean {
    return this.#wanted.has(peer);
  }

  /** The names of those lists. */
  listsWith(peer: PeerId): string[] {
    return [...this.#wantedLists].flatMap(([list, peers]) => (peers.includes(peer) ? list : []));
  }

  peerConnected(peer: PeerId): void {
    this.#targets.delete(peer);
    if (this.#deps.isSpare?.(peer) === true)
      this.#spareTurnAtMs = this.#deps.clock.monotonicMs() + spareRestMs;
  }

  /** Stops dialling a peer, unless a list of `setWanted` names it. */
  forget(peer: PeerId): void {
    if (!this.isKept(peer)) this.#targets.delete(peer);
  }

  peerLost(peer: PeerId): void {
    if (this.#stopped) return;
    const target = this.#target("peer", true);
    target.dueAtMs += this.#deps.random.float() * 100;
    const isHere = this.#deps.clock.monotonicMs() < this.#restartedMs + restartMs;
    if (this.#deps.self > peer && !isHere) target.dueAtMs += this.yieldMs;
    this.#addTarget(peer, target);
    this.#tickSoon();
  }

  /** Restarts the back-off of these peers, as if they had just been lost. */
  resetBackOff(peers: readonly PeerId[]): void {
    for (const peer of peers) {
      if (this.#targets.has(peer)) this.peerLost(peer);
    }
  }

  /** Shortens the back-off of a peer, since there is news that it may be reachable. */
  hurry(peer: PeerId, delayMs = 0): void {
    const target = this.#targets.get(peer);
    if (target === undefined || target.failures === 0) return;
    target.lostAtMs = this.#deps.clock.monotonicMs();
    target.dueAtMs = Math.min(target.dueAtMs, target.lostAtMs + delayMs);
    this.#tickSoon();
  }

  /** Dials all peers at once, since this machine slept or is in another network. */
  restart(): void {
    this.#restartedMs = this.#deps.clock.monotonicMs();
    for (const [key, { kind, wasUp }] of this.#targets) {
      if (kind === "peer") this.#targets.set(key, this.#target(kind, wasUp));
    }
    this.#tickSoon();
  }

  #target(kind: ReconnectTarget["kind"], wasUp: boolean): ReconnectTarget {
    const nowMs = this.#deps.clock.monotonicMs();
    const lostAtMs = nowMs;
    return {
      kind,
      lostPeers: new Set(),
      wasUp,
      lostAtMs,
      failures: 0,
      dueAtMs: nowMs,
      busy: false,
    };
  }

  /** Adds a target. Over the limit, the oldest one is removed. */
  #addTarget(key: string, target: ReconnectTarget): void {
    setBounded(this.#targets, key, target, netLimits.reconnectTargetsMax);
  }

  #tickSoon(): void {
    this.#cancelTick?.();
    if (this.#stopped || this.#targets.size === 0) return;
    this.#cancelTick = this.#deps.clock.after(this.#untilNextMs(), () => this.#tick());
  }

  /** Time until the first target is due. With more targets the queue is checked less often. */
  #untilNextMs(): number {
    const nowMs = this.#deps.clock.monotonicMs();
    let untilMs = idleMs;
    for (const [key, target] of this.#targets) {
      if (target.busy) continue;
      const turnAtMs = this.#takesTurns(key, target, nowMs) ? this.#spareTurnAtMs : nowMs;
      untilMs = Math.min(untilMs, Math.max(target.dueAtMs, turnAtMs) - nowMs);
    }
    return Math.max(untilMs, tickMsMin + this.#targets.size / 10);
  }

  /** Starts due attempts within the rate limit, the most overdue first. */
  #tick(): void {
    const nowMs = this.#deps.clock.monotonicMs();
    const due = [...this.#targets]
      .filter(([, target]) => !target.busy && target.dueAtMs <= nowMs)
      .toSorted(([, a], [, b]) => a.dueAtMs - b.dueAtMs);
    const missing = this.#deps.missing?.() ?? Infinity;
    let room = missing - this.#promisingDials(nowMs);
    for (const [key, target] of due) {
      const isOptional = this.#isOptional(key, target);
      const takesTurns = this.#takesTurns(key, target, nowMs);
      if (takesTurns && nowMs < this.#spareTurnAtMs) continue;
      if (takesTurns && this.#isPaced()) {
        const { clock, random } = this.#deps;
        this.#spareTurnAtMs = nowMs + random.float() * starvedTurnMsMax * slowdownOf(clock);
      }
      if (
        target.kind === "rendezvous" ? !this.#isWanted(key, target) : isOptional && missing <= 0
      ) {
        this.#targets.delete(key);
      } else if (target.kind === "peer" && this.#isPostponed(key, target)) {
        target.dueAtMs = nowMs + idleMs;
      } else if (isOptional && room-- <= 0) {
        continue;
      } else if (this.#mayStart()) {
        if (takesTurns) this.#spareTurnAtMs = Math.max(this.#spareTurnAtMs, nowMs + this.yieldMs);
        void this.#attempt(key, target);
      } else {
        break;
      }
    }
    this.#tickSoon();
  }

  #isOptional(key: string, { kind, wasUp }: ReconnectTarget): boolean {
    return kind === "peer" && !wasUp && !this.#wanted.has(key);
  }

  /** A node that is alone or has just moved needs any link at once. */
  #takesTurns(key: string, { wasUp }: ReconnectTarget, nowMs: number): boolean {
    if (this.#deps.connected() === 0 || nowMs < this.#restartedMs + restartMs) return false;
    return this.#deps.isSpare?.(key) === true && (this.#isPaced() || (wasUp && !this.isKept(key)));
  }

  /** A few links heal a split, so starved nodes dial all absent members in long turns instead of all at once. */
  #isPaced(): boolean {
    return (
      isStarved(slowdownOf(this.#deps.clock)) &&
      this.#deps.connected() >= netLimits.firstPeersWanted
    );
  }

  #promisingDials(nowMs: number): number {
    return [...this.#targets].filter(
      ([key, target]) =>
        target.busy && this.#isOptional(key, target) && nowMs - target.dialledAtMs! < promisingMs,
    ).length;
  }

  #mayStart(): boolean {
    const nowMs = this.#deps.clock.monotonicMs();
    return this.#busy < netLimits.dialsAtOnceMax && this.#bucket.take(nowMs);
  }

  #isPostponed(peer: PeerId, target: ReconnectTarget): boolean {
    const { connectionsWanted, connectionsMax } = this.#deps;
    const connected = this.#deps.connected();
    if (this.#deps.isBlocked(peer) || connected >= connectionsMax) return true;
    if (this.#deps.isDialDeferred?.(peer) === true) return true;
    return this.#isOptional(peer, target) && connected >= connectionsWanted;
  }

  /** True while a peer with this IP is lost and no member at its rendezvous port is connected. */
  #isWanted(ip: string, rendezvous: ReconnectTarget): boolean {
    if (this.#deps.isRendezvousReached(ip)) return false;
    for (const peer of rendezvous.lostPeers) {
      const target = this.#targets.get(peer);
      if (target !== undefined && !this.#isPostponed(peer, target)) return true;
      rendezvous.lostPeers.delete(peer);
    }
    return false;
  }

  async #attempt(key: string, target: ReconnectTarget): Promise<void> {
    this.#busy++;
    target.busy = true;
    target.dialledAtMs = this.#deps.clock.monotonicMs();
    try {
      if (target.kind === "rendezvous") await this.#deps.dialRendezvous?.(key);
      else await this.#deps.dialPeer(key, { attempt: target.failures, wasUp: target.wasUp });
    } catch {
      // most targets are down, and the dialer has counted the failure
      target.failures++;
      if (target.kind === "peer") this.#addRendezvousTargets(key);
    }
    this.#busy--;
    target.busy = false;
    target.dueAtMs = this.#deps.clock.monotonicMs() + this.#backOffMs(target);
    this.#tickSoon();
  }

  #backOffMs(target: ReconnectTarget): number {
    const { clock, random } = this.#deps;
    const lostForMs = clock.monotonicMs() - target.lostAtMs;
    // A server that returns cannot dial members behind NAT, so they must not wait for minutes.
    const isEager = this.#deps.connected() === 0 || this.#targets.size <= fewTargets;
    return backOffMs({ failures: target.failures, lostForMs, isEager }, random);
  }

  #addRendezvousTargets(peer: PeerId): void {
    if (this.#deps.dialRendezvous === undefined) return;
    for (const ip of this.#deps.ipsOf(peer)) {
      if (this.#deps.isRendezvousReached(ip)) continue;
      const rendezvous = this.#targets.get(ip) ?? this.#target("rendezvous", false);
      rendezvous.lostPeers.add(peer);
      if (!this.#targets.has(ip)) this.#addTarget(ip, rendezvous);
    }
  }
}

type BackOffInput = {
  readonly failures: number;
  /** Time since the peer was lost. */
  readonly lostForMs: number;
  /** True if no peer is connected, or so few are missing that dials cost little. */
  readonly isEager: boolean;
};

/** The pause before the next attempt. Its maximum is low soon after the loss and higher later. */
export function backOffMs(input: BackOffInput, random: Random): number {
  const firstMs = netLimits.reconnectBackoffFirstMs;
  return backoffDelayMs(input.failures, firstMs, backOffMsMax(input)) * (0.5 + random.float() / 2);
}

function backOffMsMax(input: BackOffInput): number {
  if (input.lostForMs < netLimits.reconnectSoonForMs) return netLimits.reconnectBackoffSoonMs;
  return input.isEager ? netLimits.reconnectBackoffAloneMs : netLimits.reconnectBackoffLateMs;
}
