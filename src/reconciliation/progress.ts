/**
 * What a node remembers across sessions, so that they do not repeat or duplicate work: how far snapshot transfers came, which
 * entries a peer could not provide, and which session may transfer entries of a shard. All of it is bounded.
 */
import QuickLRU from "quick-lru";
import { backoffDelayMs } from "../core/backoff.ts";
import type { Bound, PeerId } from "../core/ports.ts";
import { syncLimits } from "./limits.ts";
import { idKey } from "./negentropy.ts";

/**
 * Positions of unfinished snapshot transfers, by peer and shard, so that the next session resumes them. The receiver
 * keeps the position; the sender only keeps that there is one, so that either side can resume.
 */
export class SyncCursors {
  readonly #positions = new QuickLRU<string, Bound>({ maxSize: syncLimits.syncCursorsMax });
  readonly #serving = new QuickLRU<string, true>({ maxSize: syncLimits.syncCursorsMax });
  readonly #tainted = new QuickLRU<string, true>({ maxSize: syncLimits.syncCursorsMax });

  /** Undefined if no transfer from the peer is unfinished. */
  position(peer: PeerId, shard: string): Bound | undefined {
    return this.#positions.peek(cursorKey(peer, shard));
  }

  /** Pass undefined when the transfer is complete. */
  setPosition(peer: PeerId, shard: string, position: Bound | undefined): void {
    setOrDelete(this.#positions, cursorKey(peer, shard), position);
  }

  /** True if a transfer to the peer is unfinished. */
  isServing(peer: PeerId, shard: string): boolean {
    return this.#serving.has(cursorKey(peer, shard));
  }

  setServing(peer: PeerId, shard: string, isUnfinished: boolean): void {
    setOrDelete(this.#serving, cursorKey(peer, shard), isUnfinished || undefined);
  }

  /**
   * True if a snapshot from the peer had forbidden entries of an untrusted member. They stay missing here, so every session would
   * pull the snapshot again, whereas single entries are requested with a back-off.
   */
  isTainted(peer: PeerId, shard: string): boolean {
    return this.#tainted.has(cursorKey(peer, shard));
  }

  setTainted(peer: PeerId, shard: string): void {
    this.#tainted.set(cursorKey(peer, shard), true);
  }
}

function setOrDelete<T>(map: QuickLRU<string, T>, key: string, value: T | undefined): void {
  if (value === undefined) map.delete(key);
  else map.set(key, value);
}

function cursorKey(peer: PeerId, shard: string): string {
  return `${peer}/${shard}`;
}

const unavailableRetryMsMin = 30_000;
const unavailableRetryMsMax = 3_600_000;
/** An id that has not failed again this long after its back-off has most likely arrived or been superseded. */
const unavailableForgetMs = 300_000;

/**
 * Ids that a peer listed but whose entries it did not send, or that were refused here. They are requested again later, with
 * exponential back-off.
 */
export class UnavailableIds {
  readonly #ids = new QuickLRU<string, { failures: number; retryMs: number }>({
    maxSize: syncLimits.unavailableIdsMax,
  });
  /** How many requests failed for an id that had failed before. */
  repeatedFailures = 0;
  #pruneAtMs = 0;

  isBackedOff(peer: PeerId, id: Uint8Array, nowMs: number): boolean {
    const known = this.#ids.peek(unavailableKey(peer, id));
    return known !== undefined && nowMs < known.retryMs;
  }

  add(peer: PeerId, id: Uint8Array, nowMs: number): void {
    if (nowMs >= this.#pruneAtMs) this.#prune(nowMs);
    const key = unavailableKey(peer, id);
    const failures = (this.#ids.peek(key)?.failures ?? 0) + 1;
    if (failures > 1) this.repeatedFailures++;
    const backoffMs = backoffDelayMs(failures - 1, unavailableRetryMsMin, unavailableRetryMsMax);
    this.#ids.set(key, { failures, retryMs: nowMs + backoffMs });
  }

  forget(peer: PeerId): void {
    const keys = [...this.#ids.keys()].filter((key) => key.startsWith(`${peer}/`));
    for (const key of keys) this.#ids.delete(key);
  }

  #prune(nowMs: number): void {
    this.#pruneAtMs = nowMs + unavailableRetryMsMin;
    const stale = [...this.#ids].filter(([, { retryMs }]) => nowMs > retryMs + unavailableForgetMs);
    for (const [key] of stale) this.#ids.delete(key);
  }
}

function unavailableKey(peer: PeerId, id: Uint8Array): string {
  return `${peer}/${idKey(id)}`;
}

const leaseStalledMs = 2_000;
const leaseMsMax = 30_000;

type Lease = { readonly session: number; readonly sinceMs: number; renewedMs: number };

/**
 * Lets one session at a time receive entries of a shard, so that neighbours with the same new entries do not all send
 * them. A session that makes no progress, or takes long, loses the lease to the next one that asks.
 */
export class ShardLeases {
  readonly #leases = new Map<string, Lease>();

  /** True while any session holds a lease. */
  get isAnyHeld(): boolean {
    return this.#leases.size > 0;
  }

  canAcquire(shard: string, session: number, nowMs: number): boolean {
    const lease = this.#leases.get(shard);
    if (lease === undefined || lease.session === session) return true;
    return nowMs - lease.renewedMs >= leaseStalledMs || nowMs - lease.sinceMs >= leaseMsMax;
  }

  /** Returns true if the session holds the lease now. */
  acquire(shard: string, session: number, nowMs: number): boolean {
    if (!this.canAcquire(shard, session, nowMs)) return false;
    const lease = this.#leases.get(shard);
    if (lease?.session === session) lease.renewedMs = nowMs;
    else this.#leases.set(shard, { session, sinceMs: nowMs, renewedMs: nowMs });
    return true;
  }

  /** Notes that the session made progress. */
  renew(session: number, nowMs: number): void {
    for (const lease of this.#leases.values()) {
      if (lease.session === session) lease.renewedMs = nowMs;
    }
  }

  release(session: number): void {
    for (const [shard, lease] of this.#leases) {
      if (lease.session === session) this.#leases.delete(shard);
    }
  }
}
