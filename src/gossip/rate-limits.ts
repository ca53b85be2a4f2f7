/**
 * Rate limits for incoming batches, per sending peer and per author. That of the peer is checked before the signature is, that of
 * the author after it, so that nobody can use up the limit of another. What is over a limit is only delayed: reconciliation
 * brings it later.
 */
import QuickLRU from "quick-lru";
import { bytesKey } from "../core/codec.ts";
import { limits } from "../core/limits.ts";
import type { PeerId } from "../core/ports.ts";
import { TokenBuckets } from "../core/token-bucket.ts";
import type { SignedHeader } from "../state/format/bundle.ts";
import { gossipLimits } from "./limits.ts";

export class GossipRateLimiter {
  /** Hashes of the headers that were charged last. */
  readonly #charged = new QuickLRU<string, true>({ maxSize: gossipLimits.gossipChargedMax });
  readonly #authors = new TokenBuckets({
    burst: gossipLimits.authorGossipBurst,
    perSecond: gossipLimits.authorGossipPerSecond,
  });
  readonly #peers = new TokenBuckets({
    burst: gossipLimits.peerGossipBurst,
    perSecond: gossipLimits.peerGossipPerSecond,
  });

  admitFrom(from: PeerId, entries: number, nowMs: number): boolean {
    return this.#peers.take(from, nowMs, tokensFor(entries));
  }

  /** Charges a peer for announcing a body that neither it nor another peer sent. */
  chargeUnsentBody(from: PeerId, nowMs: number): void {
    this.#peers.borrow(from, nowMs, gossipLimits.unsentBodyTokens);
  }

  /** A batch is charged to its author once, since others can send it again and again. */
  admitAuthor({ header, hash }: Pick<SignedHeader, "header" | "hash">, nowMs: number): boolean {
    const batch = bytesKey(hash);
    if (this.#charged.has(batch)) return true;
    const isAdmitted = this.#authors.take(bytesKey(header.author), nowMs, tokensFor(header.count));
    if (isAdmitted) this.#charged.set(batch, true);
    return isAdmitted;
  }
}

/** Signatures are what a flood wastes. Entries cost little, so that a bulk load runs as fast as the members can store it. */
function tokensFor(entries: number): number {
  return 1 + entries / limits.batchEntriesMax;
}
