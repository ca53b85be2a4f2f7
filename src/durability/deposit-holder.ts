/** Decides which deposits this node takes, and redeems those whose batches do not arrive. See deposits.ts. */
import { Alarm } from "../core/alarm.ts";
import { BinaryReader } from "../core/codec.ts";
import { type CoterieError, toCoterieError } from "../core/errors.ts";
import { peerIdOf, systemNamespaces } from "../core/ids.ts";
import type { Clock, MemberCalls, Metrics, PeerId, Store } from "../core/ports.ts";
import { TokenBuckets } from "../core/token-bucket.ts";
import type { VerifiedBundle } from "../state/bundle.ts";
import { readHorizon } from "../state/deletions.ts";
import { type Entry, mergeClasses } from "../state/entry.ts";
import { timestampMs } from "../state/hybrid-clock.ts";
import type { State } from "../state/state.ts";
import { depositLimits } from "./limits.ts";

type DepositHolderDeps = {
  readonly clock: Clock;
  readonly metrics: Metrics;
  readonly state: State;
  readonly store: Store;
  /** See `StateDataDeps.isReady`. */
  readonly isReady: () => boolean;
  /** Tells the neighbours that the state has changed. */
  readonly announce: () => void;
  readonly onCommitResult: (error: CoterieError) => void;
};

const isPut = ({ class: entryClass, type, body }: Entry): boolean =>
  entryClass === mergeClasses.lastWriterWins && type === "register" && body !== undefined;

/** A small deposit costs more than its bytes, so this also limits their number. */
const weightOf = (bundles: readonly Uint8Array[]): number =>
  bundles.reduce((sum, { length }) => sum + Math.max(length, depositLimits.bytesMin), 0);

export class DepositHolder {
  readonly #deps: DepositHolderDeps;
  readonly #sweeps: Alarm;
  readonly #rates = new TokenBuckets(depositLimits.bytesRate);
  #pausedUntilMs = -Infinity;

  constructor(deps: DepositHolderDeps) {
    this.#deps = deps;
    const { announce, clock, metrics, state } = deps;
    this.#sweeps = new Alarm(clock, () => this.#sweep(depositLimits.redeemMs));
    state.deposits.onRedeemed = (count) => {
      metrics.count("durability.deposits_redeemed", count);
      // Twins cost more than deposits save, so a node whose reads keep overtaking gossip takes few.
      this.#pausedUntilMs = clock.monotonicMs() + depositLimits.pauseMs;
      announce();
    };
  }

  /** Redeems what a crash has left. Call it before the first session. */
  start(): void {
    this.#sweep(0);
  }

  stop(): void {
    this.#sweeps.stop();
    this.#sweep(0);
    this.#pausedUntilMs = Infinity;
  }

  /** Answers 1 once all deposits of the request are on disk, or 0. Rejects with `BAD_FORMAT` or an error of the store. */
  readonly onRequest: MemberCalls["call"] = async (peer, request) => {
    const { clock, state, store } = this.#deps;
    const offered: Uint8Array[] = [];
    for (const reader = new BinaryReader(new Uint8Array(request)); reader.remaining > 0;)
      offered.push(reader.prefixed(reader.remaining));
    if (!this.#hasRoom(peer, weightOf(offered))) return Uint8Array.of(0);
    const bundles = offered.flatMap((bytes) => this.#validate(peer, bytes) ?? []);
    if (bundles.length < offered.length) return Uint8Array.of(0);
    state.deposits.add(bundles, clock.monotonicMs());
    this.#sweeps.after(depositLimits.sweepMs);
    await store.flushed();
    return Uint8Array.of(1);
  };

  #hasRoom(peer: PeerId, weight: number): boolean {
    const { clock, isReady, state, store } = this.#deps;
    const nowMs = clock.monotonicMs();
    if (nowMs < this.#pausedUntilMs || !isReady() || store.spaceProblem?.()) return false;
    const held = weightOf(state.deposits.all.map(({ bundle }) => bundle.bytes));
    return held + weight <= depositLimits.heldBytesMax && this.#rates.take(peer, nowMs, weight);
  }

  #validate(peer: PeerId, bytes: Uint8Array): VerifiedBundle | undefined {
    const { clock, state } = this.#deps;
    const { accepted } = state.validate(bytes, peer, clock.wallMs());
    if (accepted === undefined) return undefined;
    const { author, count, namespace, stamp } = accepted.header;
    const isFresh =
      clock.wallMs() - timestampMs(stamp) <= depositLimits.ageMsMax &&
      stamp >= readHorizon(state.signed);
    const isOwn = peerIdOf(author) === peer && !systemNamespaces.includes(namespace);
    const puts = accepted.entries.filter(({ entry }) => isPut(entry));
    return isFresh && isOwn && puts.length === count ? accepted : undefined;
  }

  /** Redeems the deposits that have waited this long. */
  #sweep(waitedMs: number): void {
    const { clock, onCommitResult, state } = this.#deps;
    try {
      state.deposits.dropArrived();
      state.deposits.redeem(({ sinceMs }) => clock.monotonicMs() - sinceMs >= waitedMs);
      if (state.deposits.all.length > 0) this.#sweeps.after(depositLimits.sweepMs);
    } catch (error) {
      onCommitResult(toCoterieError(error));
      this.#sweeps.after(depositLimits.redeemMs);
    }
  }
}
