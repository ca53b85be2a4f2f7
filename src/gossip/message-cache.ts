/**
 * Bodies of recent batches, kept for peers that request them while the IHAVE message spreads. Bounded in bytes and number;
 * the oldest go first. Each peer gets a body once, which bounds what a peer can make this node send.
 */
import type { PeerId } from "../core/ports.ts";
import { gossipLimits } from "./limits.ts";

type CachedBody = {
  readonly body: Uint8Array;
  readonly expiresMs: number;
  readonly sentTo: Set<PeerId>;
};

export class MessageCache {
  readonly #bodies = new Map<string, CachedBody>();
  #bytes = 0;

  get bytes(): number {
    return this.#bytes;
  }

  put(key: string, body: Uint8Array, nowMs: number): void {
    this.expire(nowMs);
    if (this.#bodies.has(key) || body.length > gossipLimits.messageCacheBytesMax) return;
    const expiresMs = nowMs + gossipLimits.messageCacheMs;
    this.#bodies.set(key, { body, expiresMs, sentTo: new Set() });
    this.#bytes += body.length;
    for (const oldest of this.#bodies.keys()) {
      const fits =
        this.#bytes <= gossipLimits.messageCacheBytesMax &&
        this.#bodies.size <= gossipLimits.messageCacheMax;
      if (fits) return;
      this.#delete(oldest);
    }
  }

  /** Returns undefined if the body is not cached, or was sent to this peer before. */
  takeFor(peer: PeerId, key: string, nowMs: number): Uint8Array | undefined {
    this.expire(nowMs);
    const cached = this.#bodies.get(key);
    if (cached === undefined || cached.sentTo.has(peer)) return undefined;
    cached.sentTo.add(peer);
    return cached.body;
  }

  /** Deletes old bodies; returns when to call this again, or undefined if the cache is empty. */
  expire(nowMs: number): number | undefined {
    for (const [key, { expiresMs }] of this.#bodies) {
      if (nowMs < expiresMs) return expiresMs;
      this.#delete(key);
    }
    return undefined;
  }

  #delete(key: string): void {
    this.#bytes -= this.#bodies.get(key)?.body.length ?? 0;
    this.#bodies.delete(key);
  }
}
