/**
 * The current sessions: enforces their limits, and lets them work in turn, one slice per input. A stream that a peer opened
 * counts as a session from its hello on.
 */
import type { PeerId } from "../core/ports.ts";
import type { Now, SessionId } from "./effects.ts";
import { Initiator } from "./initiator.ts";
import { syncLimits } from "./limits.ts";
import { Responder } from "./responder.ts";
import { Session, type SessionContext } from "./session.ts";

const openedSessionsMax = syncLimits.syncSessionsMax / 2;
/** A session whose peer is silent for this long is evicted if another one needs its place. A distant peer needs a second. */
const idleMsMax = 2_000;

export type SessionSlot = {
  readonly session: Session;
  /** Undefined for sessions that the peer opened. */
  readonly initiator: Initiator | undefined;
  /** False for an accepted stream before its hello. */
  isActive: boolean;
};

export class SessionTable {
  readonly #context: SessionContext;
  /** In the order in which they get to work. */
  readonly #slots = new Map<SessionId, SessionSlot>();

  constructor(context: SessionContext) {
    this.#context = context;
  }

  get(id: SessionId): Session | undefined {
    return this.#slots.get(id)?.session;
  }

  active(): SessionSlot[] {
    return [...this.#slots.values()].filter(
      ({ isActive, session }) => isActive && session.outcome === undefined,
    );
  }

  hasSessionWith(peer: PeerId): boolean {
    return this.active().some(({ session }) => session.peer === peer);
  }

  /** True if this node may open another session. */
  get canOpen(): boolean {
    const active = this.active();
    const opened = active.filter(({ initiator }) => initiator !== undefined);
    return opened.length < openedSessionsMax && active.length < syncLimits.syncSessionsMax;
  }

  /** Adds a session; the caller opens its stream. */
  open(id: SessionId, peer: PeerId, now: Now): void {
    const session = new Session(this.#context, id, peer, now);
    const initiator = new Initiator(this.#context, session);
    session.setHandler(initiator);
    this.#slots.set(id, { session, initiator, isActive: true });
  }

  /** The stream for `open` is open. */
  onOpened(id: SessionId, now: Now): void {
    const slot = this.#slots.get(id);
    slot?.session.guard(() => slot.initiator?.start(now));
  }

  /** Adds a stream that a peer opened. `onAdmitted` is called if its hello makes it a session. */
  accept(id: SessionId, peer: PeerId, now: Now, onAdmitted: () => void): void {
    const session = new Session(this.#context, id, peer, now);
    const slot: SessionSlot = { session, initiator: undefined, isActive: false };
    const admit = (): boolean => {
      slot.isActive = this.#canAccept(peer) || this.#makeRoomFor(peer, now);
      if (slot.isActive) onAdmitted();
      return slot.isActive;
    };
    session.setHandler(new Responder(this.#context, session, admit));
    this.#slots.set(id, slot);
    const inactive = [...this.#slots.values()].filter(
      (other) => !other.isActive && other.session.peer === peer,
    );
    if (inactive.length > syncLimits.syncSessionsPerPeerMax) {
      session.fail("OVERLOADED", "too many streams at once");
    }
  }

  /** Evicts the session opened here whose peer is silent longest, if any is idle. */
  evictIdle(now: Now): void {
    this.#evict(now, ({ initiator }) => initiator !== undefined);
  }

  /** The last connection to the peer closed. */
  onDisconnected(peer: PeerId): void {
    for (const { session } of this.#slots.values()) {
      if (session.peer === peer) session.fail("UNREACHABLE", "the connection is closed");
    }
  }

  /**
   * Handles timeouts and does one slice of one session's work; returns when to call this again. With `deferIngest`, sessions
   * that only ingest entries wait for the next call, so that more entries share one transaction.
   */
  run(now: Now, { deferIngest }: { readonly deferIngest: boolean }): number {
    let nextMs = Number.POSITIVE_INFINITY;
    for (const { session } of this.#slots.values()) {
      const handlerMs = session.onTime(now) ?? Number.POSITIVE_INFINITY;
      nextMs = Math.min(nextMs, handlerMs, session.deadlineMs);
    }
    this.#workSlice(now, deferIngest);
    const hasWork = [...this.#slots.values()].some(({ session }) => session.hasWork);
    return hasWork ? now.monotonicMs : nextMs;
  }

  /** Removes the sessions that have ended and returns them. */
  takeEnded(): SessionSlot[] {
    const ended = [...this.#slots.values()].filter(({ session }) => session.outcome);
    for (const { session } of ended) {
      this.#slots.delete(session.id);
      this.#context.leases.release(session.id);
    }
    return ended;
  }

  #workSlice(now: Now, deferIngest: boolean): void {
    for (const [id, slot] of this.#slots) {
      const { session } = slot;
      if (!session.hasWork || (deferIngest && session.isReceiving)) continue;
      this.#slots.delete(id); // to the end of the queue
      this.#slots.set(id, slot);
      return session.work(now);
    }
  }

  #canAccept(peer: PeerId): boolean {
    const active = this.active();
    const withPeer = active.filter(({ session }) => session.peer === peer);
    return (
      active.length < syncLimits.syncSessionsMax &&
      withPeer.length < syncLimits.syncSessionsPerPeerMax
    );
  }

  #makeRoomFor(peer: PeerId, now: Now): boolean {
    if (this.hasSessionWith(peer)) return false;
    this.#evict(now, () => true);
    return this.#canAccept(peer);
  }

  #evict(now: Now, isCandidate: (slot: SessionSlot) => boolean): void {
    const [idlest] = this.active()
      .filter(isCandidate)
      .toSorted((a, b) => b.session.idleMs(now) - a.session.idleMs(now));
    if (idlest === undefined || idlest.session.idleMs(now) < idleMsMax) return;
    idlest.session.fail("TIMEOUT", "idle while others wait");
  }
}
