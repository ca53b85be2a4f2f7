/**
 * Decides when to call a member through the public DHT. `PathFinder` asks with each of its attempts,
 * but a call takes longer and costs strangers work. So it runs beside them, with its own back-off.
 */
import { backoffDelayMs } from "../../core/backoff.ts";
import { setBounded } from "../../core/bounded-map.ts";
import type { CoterieError } from "../../core/errors.ts";
import type { Clock, Log, PeerId, Random } from "../../core/ports.ts";
import { TokenBucket } from "../../core/token-bucket.ts";
import { netLimits } from "../limits.ts";
import type { PeerConnection } from "../swarm.ts";
import { dhtLimits } from "./limits.ts";

/** `DhtTransport` provides this over HyperDHT, and the simulator over its wires. */
export interface PublicDht {
  /** False while the DHT is unavailable, or if this node has no pair key for the peer. */
  canCall(peer: PeerId): boolean;
  call(peer: PeerId): Promise<PeerConnection>;
}

type DhtCallsDeps = Pick<PublicDht, "canCall"> & {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  /** Resolves when the peer is up, and rejects with a `CoterieError`. */
  dial(peer: PeerId): Promise<unknown>;
  isJoining(): boolean;
};

export type FailedCall = { readonly error: CoterieError; readonly ageMs: number };

type Failure = {
  readonly error: CoterieError;
  readonly atMs: number;
  /** Only background calls count, so that a user's attempts do not lengthen the back-off. */
  readonly count: number;
  readonly dueAtMs: number;
};

export class DhtCalls {
  readonly #deps: DhtCallsDeps;
  readonly #pending = new Map<PeerId, Promise<void>>();
  /** The peers whose demanded calls have yet to begin. */
  readonly #demanded = new Set<PeerId>();
  readonly #failures = new Map<PeerId, Failure>();
  readonly #lateCalls = new TokenBucket(dhtLimits.lateCalls);

  constructor(deps: DhtCallsDeps) {
    this.#deps = deps;
  }

  /** Calls the peer if that is due, and `isNeeded` after a head start. Resolves when no call to it is under way. */
  async request(peer: PeerId, isNeeded: () => boolean): Promise<void> {
    await this.#deps.clock.sleep(dhtLimits.headStartMs);
    if (isNeeded() && this.#takeTurn(peer)) this.#track(peer, this.#call(peer, "background"));
    await this.#pending.get(peer);
  }

  /** Calls the peer for a user, even if that is not due. The caller limits the rate. */
  demand(peer: PeerId, isNeeded: () => boolean): void {
    if (!this.#demanded.has(peer)) this.#track(peer, this.#callNext(peer, isNeeded));
  }

  /** Why and when the latest call to each peer failed. */
  failures(): Map<PeerId, FailedCall> {
    const nowMs = this.#deps.clock.monotonicMs();
    const current = [...this.#failures].filter(([peer]) => this.#deps.canCall(peer));
    return new Map(
      current.map(([peer, { error, atMs }]) => [peer, { error, ageMs: nowMs - atMs }]),
    );
  }

  /** Ends the back-off of one peer, or of all. */
  reset(peer?: PeerId): void {
    if (peer === undefined) this.#failures.clear();
    else this.#failures.delete(peer);
  }

  #takeTurn(peer: PeerId): boolean {
    if (this.#pending.has(peer) || this.#pending.size >= dhtLimits.callsAtOnceMax) return false;
    const nowMs = this.#deps.clock.monotonicMs();
    const { count = 0, dueAtMs = nowMs } = this.#failures.get(peer) ?? {};
    if (nowMs < dueAtMs || !this.#deps.canCall(peer)) return false;
    return count < dhtLimits.callsUnmetered || this.#lateCalls.take(nowMs);
  }

  #track(peer: PeerId, call: Promise<void>): void {
    const tracked = call.finally(() => {
      if (this.#pending.get(peer) === tracked) this.#pending.delete(peer);
    });
    this.#pending.set(peer, tracked);
  }

  /** A call that is under way may have begun before the user's fix, so another follows it. */
  async #callNext(peer: PeerId, isNeeded: () => boolean): Promise<void> {
    this.#demanded.add(peer);
    await this.#pending.get(peer);
    await this.#deps.clock.sleep(dhtLimits.headStartMs);
    this.#demanded.delete(peer);
    if (isNeeded() && this.#deps.canCall(peer)) await this.#call(peer, "user");
  }

  async #call(peer: PeerId, origin: "user" | "background"): Promise<void> {
    const { clock, dial, isJoining, log, random } = this.#deps;
    try {
      await dial(peer);
      this.reset(peer);
    } catch (thrown) {
      const error = thrown as CoterieError;
      log.debug("a call through the public DHT failed", { peer, reason: error.message });
      const count = this.#failures.get(peer)?.count ?? 0;
      const maxMs = isJoining() ? dhtLimits.joinPauseMsMax : dhtLimits.callPauseMsMax;
      const pauseMs = backoffDelayMs(count, dhtLimits.callPauseFirstMs, maxMs);
      const atMs = clock.monotonicMs();
      const dueAtMs = atMs + pauseMs * (1 - random.float() / 4);
      const failure = { error, atMs, count: origin === "user" ? count : count + 1, dueAtMs };
      setBounded(this.#failures, peer, failure, netLimits.addressBookPeersMax);
    }
  }
}
