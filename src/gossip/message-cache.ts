/**
 * Bodies of recent batches, kept for peers that request them while the IHAVE message spreads. Bounded in bytes and number;
 * the oldest go first. Each peer gets a body once for each batch that has it, which bounds what a peer can make this node send.
 * Batches have equal bodies if, for example, the same file is imported into two namespaces.
 */
import type { PeerId } from "../core/ports.ts";
import { gossipLimits } from "./limits.ts";

type CachedBody = {
  readonly body: Uint8Array;
  readonly expiresMs: number;
  readonly batches: number;
  /** How often the body was sent to each peer. */
  readonly sentTo: Map<PeerId, number>;
};

export class MessageCache {
  readonly #bodies = new Map<string, CachedBody>();
  #bytes = 0;

  get bytes(): number {
    return this.#bytes;
  }

  put(key: string, body: Uint8Array, nowMs: number): void {
    this.expire(nowMs);
    if (body.length > gossipLimits.messageCacheBytesMax) return;
    const { batches = 0, sentTo = new Map<PeerId, number>() } = this.#bodies.get(key) ?? {};
    this.#delete(key); // The map stays in the order of expiry.
    const expiresMs = nowMs + gossipLimits.messageCacheMs;
    this.#bodies.set(key, { body, expiresMs, batches: batches + 1, sentTo });
    this.#bytes += body.length;
    for (const oldest of this.#bodies.keys()) {
      const fits =
        this.#bytes <= gossipLimits.messageCacheBytesMax &&
        this.#bodies.size <= gossipLimits.messageCacheMax;
      if (fits) return;
      this.#delete(oldest);
    }
  }

  /** Returns undefined if the body is not cached, or if this peer has had it for each batch. */
  takeFor(peer: PeerId, key: string, nowMs: number): Uint8Array | undefined {
    this.expire(nowMs);
    const cached = this.#bodies.get(key);
    const sent = cached?.sentTo.get(peer) ?? 0;
    if (cached === undefined || sent >= cached.batches) return undefined;
    cached.sentTo.set(peer, sent + 1);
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
