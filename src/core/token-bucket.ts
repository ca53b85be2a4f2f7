/**
 * Rate limits. A token bucket allows a burst and then a steady rate, and refuses what exceeds it; `ByteRateLimiter` delays
 * instead of refusing. All times are monotonic milliseconds.
 */
import QuickLRU from "quick-lru";
import { limits } from "./limits.ts";
import type { Clock, PeerId, RateLimiter } from "./ports.ts";

export type TokenRate = { readonly burst: number; readonly perSecond: number };

/** Starts full. */
export class TokenBucket {
  readonly #rate: TokenRate;
  #tokens: number;
  #filledMs = 0;

  constructor(rate: TokenRate) {
    this.#rate = rate;
    this.#tokens = rate.burst;
  }

  /** Takes the tokens, or returns false and takes none if there are too few. */
  take(nowMs: number, tokens = 1): boolean {
    this.#refill(nowMs);
    if (this.#tokens < tokens) return false;
    this.#tokens -= tokens;
    return true;
  }

  /** Takes the tokens even if there are too few. Returns the time until the missing ones are refilled. */
  borrow(nowMs: number, tokens: number): number {
    this.#refill(nowMs);
    this.#tokens -= tokens;
    return Math.max(0, (-this.#tokens * 1_000) / this.#rate.perSecond);
  }

  #refill(nowMs: number): void {
    const { burst, perSecond } = this.#rate;
    const refill = ((nowMs - this.#filledMs) * perSecond) / 1_000;
    this.#tokens = Math.min(burst, this.#tokens + refill);
    this.#filledMs = nowMs;
  }
}

/** One bucket per peer or author. The least recently used ones are dropped, which is as if they were full again. */
export class TokenBuckets {
  readonly #rate: TokenRate;
  readonly #buckets = new QuickLRU<string, TokenBucket>({ maxSize: limits.authorsRemembered });

  constructor(rate: TokenRate) {
    this.#rate = rate;
  }

  take(name: string, nowMs: number, tokens = 1): boolean {
    return this.#bucketOf(name).take(nowMs, tokens);
  }

  borrow(name: string, nowMs: number, tokens: number): number {
    return this.#bucketOf(name).borrow(nowMs, tokens);
  }

  #bucketOf(name: string): TokenBucket {
    return this.#buckets.getOrInsertComputed(name, () => new TokenBucket(this.#rate));
  }
}

/** Holds whole tokens and gets one per interval, so that the time of the next token is exact and can be a timer. */
export class IntervalTokenBucket {
  readonly #capacity: number;
  readonly #refillMs: number;
  #tokens: number;
  #filledMs = 0;

  constructor(capacity: number, refillMs: number) {
    this.#capacity = capacity;
    this.#refillMs = refillMs;
    this.#tokens = capacity;
  }

  has(nowMs: number): boolean {
    this.#refill(nowMs);
    return this.#tokens > 0;
  }

  take(nowMs: number): void {
    this.#refill(nowMs);
    this.#tokens--;
  }

  /** When the next token is added. */
  get nextMs(): number {
    return this.#filledMs + this.#refillMs;
  }

  #refill(nowMs: number): void {
    const added = Math.floor((nowMs - this.#filledMs) / this.#refillMs);
    this.#tokens = Math.min(this.#capacity, this.#tokens + added);
    this.#filledMs += added * this.#refillMs;
  }
}

/** Bytes per second; undefined for no limit. */
export type ByteRateLimits = {
  readonly all: number | undefined;
  readonly perPeer: number | undefined;
};

/**
 * Limits the rates of file transfers, in total and per peer. It keeps the time at which the bytes so far will have been
 * sent at the current rate; a sender waits until that time, less a burst of `limits.budgetBurstMs`.
 */
export class ByteRateLimiter implements RateLimiter {
  readonly #clock: Clock;
  readonly #rates: () => ByteRateLimits;
  #allFreeMs = 0;
  readonly #peersFreeMs = new Map<PeerId, number>();

  constructor(clock: Clock, rates: () => ByteRateLimits) {
    this.#clock = clock;
    this.#rates = rates;
  }

  async spend(peer: PeerId, bytes: number, signal: AbortSignal): Promise<void> {
    const nowMs = this.#clock.monotonicMs();
    const { all, perPeer } = this.#rates();
    this.#forgetIdle(nowMs);
    this.#allFreeMs = freeAtMs(this.#allFreeMs, bytes, all, nowMs);
    const peerFreeMs = freeAtMs(this.#peersFreeMs.get(peer) ?? 0, bytes, perPeer, nowMs);
    this.#peersFreeMs.set(peer, peerFreeMs);
    const waitMs = Math.max(this.#allFreeMs, peerFreeMs) - limits.budgetBurstMs - nowMs;
    if (waitMs > 0) await this.#clock.sleep(waitMs, signal);
  }

  #forgetIdle(nowMs: number): void {
    if (this.#peersFreeMs.size < limits.penalizedPeersMax) return;
    for (const [peer, freeMs] of this.#peersFreeMs) {
      if (freeMs <= nowMs) this.#peersFreeMs.delete(peer);
    }
  }
}

function freeAtMs(
  freeMs: number,
  bytes: number,
  perSecond: number | undefined,
  nowMs: number,
): number {
  if (perSecond === undefined) return nowMs;
  return Math.max(freeMs, nowMs) + (bytes * 1_000) / perSecond;
}
