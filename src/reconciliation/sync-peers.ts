/**
 * Decides when to open the next session with each neighbour: at once when it connects (the peer with the smaller id
 * opens; the other only if nothing comes), again after a session that left a difference, after a changed root hash, and
 * now and then at random. After sessions that end unequal the intervals double. A neighbour whose sessions also transfer
 * nothing cannot shorten them by announcing changes.
 */
import { isProtocolError } from "../core/errors.ts";
import type { PeerId, Random } from "../core/ports.ts";
import { syncLimits } from "./limits.ts";
import type { SessionOutcome } from "./session.ts";

const fallbackDelayMs = 2_000;
const continueDelayMs = 100;
const firstBackoffMs = 1_000;
const backoffMsMax = 60_000;
const unproductiveBackoffMsMax = 300_000;

export type SyncPeer = {
  readonly peer: PeerId;
  connected: boolean;
  /** When to open the next session; undefined if there is no reason to. */
  dueMs: number | undefined;
  /** True from a request for a session until one begins. One that is under way compared clocks and digests too early. */
  isRequested: boolean;
  /** 0 if the last session ended equal. */
  backoffMs: number;
  backoffUntilMs: number;
  /** The last session opened here failed, or transferred nothing and still ended unequal. */
  unproductive: boolean;
  /** The peer broke the protocol, and no session has ended equal since. */
  misbehaved: boolean;
  /** When both states were last equal. */
  lastEqualMs: number;
  /** A root hash that the peer announced and that was not compared yet. */
  rootChanged: RootChanged | undefined;
  /** The root hash last announced to the peer, in hexadecimal. */
  announcedRoot: string | undefined;
};

export type RootChanged = {
  /** Wall clock of the peer; the root covers entries up to this time. */
  readonly asOfMs: number;
  readonly root: Uint8Array;
  readonly receivedMs: number;
};

export class SyncPeers {
  readonly #self: PeerId;
  readonly #random: Random;
  readonly #peers = new Map<PeerId, SyncPeer>();

  constructor(self: PeerId, random: Random) {
    this.#self = self;
    this.#random = random;
  }

  connected(): SyncPeer[] {
    return [...this.#peers.values()].filter((neighbour) => neighbour.connected);
  }

  get(peer: PeerId): SyncPeer {
    const known = this.#peers.get(peer);
    if (known !== undefined) return known;
    const neighbour: SyncPeer = {
      peer,
      connected: false,
      dueMs: undefined,
      isRequested: false,
      backoffMs: 0,
      backoffUntilMs: 0,
      unproductive: false,
      misbehaved: false,
      lastEqualMs: Number.NEGATIVE_INFINITY,
      rootChanged: undefined,
      announcedRoot: undefined,
    };
    this.#peers.set(peer, neighbour);
    this.#evictOldest();
    return neighbour;
  }

  onConnected(peer: PeerId, nowMs: number): void {
    const neighbour = this.get(peer);
    neighbour.connected = true;
    const delayMs = this.#self < peer ? 0 : fallbackDelayMs;
    neighbour.dueMs = Math.max(nowMs + delayMs, neighbour.backoffUntilMs);
  }

  /** Forgets the peer, unless it broke the protocol: reconnecting does not reset its back-off. */
  onDisconnected(peer: PeerId): void {
    const neighbour = this.get(peer);
    this.#peers.delete(peer);
    if (!neighbour.misbehaved) return;
    neighbour.connected = false;
    neighbour.dueMs = undefined;
    neighbour.rootChanged = undefined;
    neighbour.announcedRoot = undefined;
    this.#peers.set(peer, neighbour);
  }

  /** Overrides the back-off: sessions with a frozen neighbour look unproductive. */
  onAwaited(peer: PeerId, nowMs: number): void {
    const neighbour = this.get(peer);
    if (neighbour.connected && !neighbour.misbehaved) neighbour.dueMs = nowMs;
  }

  /** The neighbour opened a session, so this node need not. */
  onSessionAccepted(neighbour: SyncPeer): void {
    neighbour.isRequested = false;
    if (!neighbour.unproductive) neighbour.dueMs = undefined;
  }

  /** Schedules the next session after one that was opened here. `hasTransferred`: entries were sent or received. */
  onSessionEnded(
    neighbour: SyncPeer,
    outcome: SessionOutcome,
    hasTransferred: boolean,
    nowMs: number,
  ): void {
    if (outcome.equal) return this.markEqual(neighbour, nowMs);
    if (!neighbour.connected && !isProtocolError(outcome.code)) return;
    if (outcome.unfinished === true && hasTransferred) {
      neighbour.dueMs = nowMs + continueDelayMs;
      return;
    }
    if (isProtocolError(outcome.code)) neighbour.misbehaved = true;
    neighbour.unproductive =
      neighbour.misbehaved || (!hasTransferred && outcome.code !== "OVERLOADED");
    this.#backOff(neighbour, nowMs);
    neighbour.dueMs = neighbour.backoffUntilMs;
  }

  markEqual(neighbour: SyncPeer, nowMs: number): void {
    if (!neighbour.isRequested) neighbour.dueMs = undefined;
    neighbour.backoffMs = 0;
    neighbour.backoffUntilMs = 0;
    neighbour.unproductive = false;
    neighbour.misbehaved = false;
    neighbour.lastEqualMs = nowMs;
  }

  /** The neighbour broke the protocol in a session that it opened. */
  markMisbehaved(neighbour: SyncPeer, nowMs: number): void {
    neighbour.misbehaved = true;
    neighbour.unproductive = true;
    this.#backOff(neighbour, nowMs);
    neighbour.dueMs = undefined;
  }

  #backOff(neighbour: SyncPeer, nowMs: number): void {
    const max = neighbour.unproductive ? unproductiveBackoffMsMax : backoffMsMax;
    neighbour.backoffMs = Math.min(max, Math.max(firstBackoffMs, neighbour.backoffMs * 2));
    neighbour.backoffUntilMs = nowMs + neighbour.backoffMs * (0.5 + this.#random.float() / 2);
  }

  #evictOldest(): void {
    if (this.#peers.size <= syncLimits.syncPeersRemembered) return;
    for (const [peer, { connected }] of this.#peers) {
      if (connected) continue;
      this.#peers.delete(peer);
      return;
    }
  }
}
