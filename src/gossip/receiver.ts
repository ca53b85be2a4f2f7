/**
 * Takes batches from gossip into the store. A bundle is validated at once from its bytes alone, so that gossipsub can relay
 * it without waiting for the disk. Accepted bundles are then applied together, one transaction per turn of the event loop,
 * so that a burst updates each index once.
 */
import QuickLRU from "quick-lru";
import { bytesKey } from "../core/codec.ts";
import { type CoterieError, toCoterieError } from "../core/errors.ts";
import { limits } from "../core/limits.ts";
import type { PenaltyReason } from "../core/peer-penalties.ts";
import type { Clock, Metrics, PeerId, Store, ValidationResult } from "../core/ports.ts";
import { peekBundle, type VerifiedBundle } from "../state/format/bundle.ts";
import { readHorizon } from "../state/storage/deletions.ts";
import { type AsyncVerifier, isRedaction } from "../state/format/header.ts";
import { timestampMs } from "../state/hybrid-clock.ts";
import type { ApplyResult } from "../state/storage/live-entries-writer.ts";
import type { RecentBatches } from "../state/recent-batches.ts";
import type { State } from "../state/state.ts";
import { gossipLimits } from "./limits.ts";
import type { GossipRateLimiter } from "./rate-limits.ts";
import { SignatureQueue } from "./signature-queue.ts";
import { stateLimits } from "../state/limits.ts";

export type GossipReceiverDeps = {
  readonly clock: Clock;
  readonly metrics: Metrics;
  readonly state: State;
  readonly store: Pick<Store, "congestion">;
  readonly recentBatches: RecentBatches;
  readonly verifyInPool?: AsyncVerifier;
  readonly rateLimiter: GossipRateLimiter;
  readonly penalize: (peer: PeerId, reason: PenaltyReason) => void;
  /** Called after each transaction, with the error if it failed. */
  readonly onCommitResult: (error: CoterieError | undefined) => void;
};

type PendingBundle = {
  readonly accepted: VerifiedBundle;
  /** An estimate of the memory that it takes. */
  readonly bytes: number;
  readonly from: PeerId;
  readonly receivedMs: number;
};

/** So many bundles in one turn of the event loop mean that more are waiting. */
const backlogMin = 4;
const promoteDelayMsMin = 10;

export class GossipReceiver {
  readonly #deps: GossipReceiverDeps;
  readonly #signatures: SignatureQueue;
  /** The hashes of the headers of whole batches that were delivered and applied. Gossip brings them again, to be relayed. */
  readonly #delivered = new QuickLRU<string, true>({ maxSize: gossipLimits.deliveredMax });
  #pending: PendingBundle[] = [];
  #pendingBytes = 0;
  #cancelApply: (() => void) | undefined;
  #cancelPromote: (() => void) | undefined;
  #stopped = false;

  constructor(deps: GossipReceiverDeps) {
    this.#deps = deps;
    this.#signatures = new SignatureQueue(deps.verifyInPool);
  }

  /** Validates a bundle from a gossip message, within the rate limits of its author and of the sender. */
  receive(bundle: Uint8Array, from: PeerId): ValidationResult | Promise<ValidationResult> {
    const { entries = 1 } = peekBundle(bundle) ?? {};
    const { rateLimiter, clock } = this.#deps;
    const nowMs = clock.monotonicMs();
    if (!rateLimiter.admitFrom(from, entries, nowMs)) return this.#ignore("peer_over_rate");
    return this.#signatures.run(bundle, this.#pending.length >= backlogMin, () =>
      this.validate(bundle, from, (accepted) =>
        rateLimiter.admitAuthor(accepted, clock.monotonicMs()),
      ),
    );
  }

  /** Validates a bundle without a limit for the sender, and queues it if `admit` returns true. */
  validate(
    bundle: Uint8Array,
    from: PeerId,
    admit: (accepted: VerifiedBundle) => boolean = () => true,
  ): ValidationResult {
    if (this.#stopped) return "ignore"; // the store may be closed
    const { state, clock } = this.#deps;
    const wallMs = clock.wallMs();
    const { result, accepted } = state.validate(bundle, from, wallMs);
    if (result.quarantined > 0) this.#schedulePromote();
    if (accepted !== undefined && !admit(accepted)) return this.#ignore("author_over_rate");
    const isFresh =
      accepted !== undefined && wallMs - timestampMs(accepted.header.stamp) <= gossipLimits.freshMs;
    // Its deletion may have been collected, here or elsewhere. Only reconciliation can tell that from an entry that never arrived.
    const isOld =
      accepted !== undefined &&
      !isFresh &&
      (accepted.header.stamp < readHorizon(state.signed) ||
        wallMs - timestampMs(accepted.header.stamp) > limits.gracePeriodMs);
    if (isOld && !result.invalid) return this.#ignore("stale");
    const isQueued =
      accepted === undefined ||
      this.#delivered.has(bytesKey(accepted.hash)) ||
      this.#enqueue({ accepted, bytes: decodedBytes(bundle, accepted), from, receivedMs: wallMs });
    if (result.invalid) {
      return this.reject(from, { code: "REFUSED", reason: result.reason ?? "invalid bundle" });
    }
    if (!isQueued) return "ignore";
    if (accepted === undefined)
      return this.#ignore(result.quarantined > 0 ? "quarantined" : "refused");
    return isFresh || state.hasNewEntries(accepted) ? "accept" : this.#ignore("stale");
  }

  /**
   * Takes the bundles that came with a question (durability/deliveries.ts), and applies them at once unless the store is behind. Their
   * authors are charged when gossip brings them.
   */
  takeDelivered(bundles: readonly Uint8Array[], from: PeerId): void {
    const { clock, rateLimiter, store } = this.#deps;
    for (const bundle of bundles) {
      const { entries = 1 } = peekBundle(bundle) ?? {};
      const result = rateLimiter.admitFrom(from, entries, clock.monotonicMs())
        ? this.validate(bundle, from)
        : this.#ignore("peer_over_rate");
      if (result !== "accept") break;
    }
    if (this.#stopped || this.#pending.length === 0 || store.congestion?.() !== undefined) return;
    const taken = this.#takeTransaction();
    if (!this.#apply(taken)) return;
    for (const { entries, hash, header } of taken.map(({ accepted }) => accepted))
      if (entries.length === header.count) this.#delivered.set(bytesKey(hash), true);
  }

  /** For messages that every node would find invalid: penalizes the sender, which relayed it unchecked or made it. */
  reject(from: PeerId, reason: PenaltyReason): ValidationResult {
    this.#deps.metrics.count("gossip.invalid");
    this.#deps.penalize(from, { ...reason, code: "REFUSED" });
    return "reject";
  }

  stop(): void {
    this.#stopped = true;
    this.#cancelApply?.();
    this.#cancelPromote?.();
  }

  #ignore(counter: string): ValidationResult {
    this.#deps.metrics.count(`gossip.${counter}`);
    return "ignore";
  }

  /** Returns false if too much is pending; reconciliation brings the batch later. */
  #enqueue(pending: PendingBundle): boolean {
    const { bytes } = pending;
    if (this.#pendingBytes + bytes > gossipLimits.receivedGossipBytesMax) {
      this.#deps.metrics.count("gossip.receive_queue_full");
      return false;
    }
    this.#pending.push(pending);
    this.#pendingBytes += bytes;
    this.#scheduleApply();
    return true;
  }

  #scheduleApply(): void {
    if (this.#pending.length === 0 || this.#cancelApply !== undefined || this.#stopped) return;
    const { clock, store } = this.#deps;
    const scheduleRest = (): void => {
      this.#cancelApply = undefined;
      this.#scheduleApply();
    };
    this.#cancelApply = clock.after(0, () => {
      const congestion = store.congestion?.();
      if (congestion === undefined) {
        if (this.#pending.length > 0) this.#apply(this.#takeTransaction());
        scheduleRest();
      } else void congestion.then(scheduleRest);
    });
  }

  /** The next pending bundles, within the limits of one transaction, but at least one. */
  #takeTransaction(): PendingBundle[] {
    let entriesLeft: number = gossipLimits.gossipEntriesPerTransaction;
    let bytesLeft: number = gossipLimits.gossipBytesPerTransaction;
    let replacedLeft: number = stateLimits.replacedBytesMax.transaction;
    let count = 0;
    for (const { accepted, bytes } of this.#pending) {
      entriesLeft -= accepted.entries.length;
      bytesLeft -= bytes;
      if (count > 0 && (entriesLeft < 0 || bytesLeft < 0 || replacedLeft < 0)) break;
      if (this.#pending.length > 1) replacedLeft -= this.#deps.state.replacedBy(accepted);
      this.#pendingBytes -= bytes;
      count++;
    }
    return this.#pending.splice(0, count);
  }

  /** Returns false if the store refused them. */
  #apply(bundles: readonly PendingBundle[]): boolean {
    const { clock, metrics, recentBatches, state, onCommitResult } = this.#deps;
    let results: readonly ApplyResult[];
    try {
      results = state.apply(bundles.map(({ accepted }) => accepted));
      onCommitResult(undefined);
    } catch (error) {
      onCommitResult(toCoterieError(error));
      return false;
    }
    const wallMs = clock.wallMs();
    for (const [index, { accepted, from, receivedMs }] of bundles.entries()) {
      if (!isRedaction(accepted.header))
        metrics.observe("write.seen", wallMs - timestampMs(accepted.header.stamp));
      if (results[index]!.applied === 0) continue;
      recentBatches.add(accepted.bytes, { via: "gossip", from, receivedMs });
    }
    return true;
  }

  /** Applies quarantined entries, whose timestamps are ahead of the local clock, when their time comes. */
  #schedulePromote(): void {
    const { clock, state, onCommitResult } = this.#deps;
    const dueMs = state.nextDueMs();
    this.#cancelPromote?.();
    if (dueMs === undefined || this.#stopped) return;
    const delayMs = Math.max(promoteDelayMsMin, dueMs - clock.wallMs());
    this.#cancelPromote = clock.after(Math.min(delayMs, limits.syncIntervalMs), () => {
      try {
        state.promote(clock.wallMs());
      } catch (error) {
        onCommitResult(toCoterieError(error));
      }
      this.#schedulePromote();
    });
  }
}

function decodedBytes(bundle: Uint8Array, { entries }: VerifiedBundle): number {
  const { decodedBundleBytes, decodedEntryBytes } = gossipLimits;
  return bundle.length + decodedBundleBytes + entries.length * decodedEntryBytes;
}
