/**
 * A *reservation* is a range of sequence numbers and timestamps that the store has put on disk before it uses them. A batch within it may
 * leave before its flush, although a power failure can then make the writer forget a batch that others have:
 *
 *     the writer has signed number 7, and its row on disk says 11
 *     number 8 leaves early, and the power fails before its flush
 *     the next start takes the row at its word, and signs number 12, with a later timestamp than that of 8
 *
 * So no position is signed twice, and later writes win over the forgotten ones. Only this process knows how far the rows run ahead. The
 * journal loses only a suffix, so if a row that was set back survives a power failure, so do the batches before it.
 */
import type { Store } from "../../core/ports.ts";
import { type HybridClock, timestampAt } from "../hybrid-clock.ts";
import { stateLimits } from "../limits.ts";
import { metaKeys, putLastStamp, readNumber } from "../storage/metadata.ts";
import type { LocalWriter } from "../storage/writer.ts";
import type { UnsharedWrites } from "./unshared-writes.ts";

type ReservationDeps = {
  readonly store: Store;
  readonly clock: HybridClock;
  readonly own: LocalWriter;
  readonly unshared: Pick<UnsharedWrites, "moveCount">;
};

/** What is reserved for one namespace. It is void for another writer, and once timestamps were moved. */
type Reserved = {
  readonly writer: Uint8Array;
  readonly moveCount: number;
  readonly seq: bigint;
  readonly stamp: bigint;
};

export class Reservation {
  readonly #deps: ReservationDeps;
  /** By namespace. */
  #flushed = new Map<string, Reserved>();

  constructor(deps: ReservationDeps) {
    this.#deps = deps;
  }

  /** True if what is reserved on disk covers all that this node has signed in the namespace. */
  covers(namespace: string): boolean {
    const { store, clock, own, unshared } = this.#deps;
    const reserved = this.#flushed.get(namespace);
    if (reserved === undefined || !own.isCurrent(reserved.writer)) return false;
    if (reserved.moveCount !== unshared.moveCount) return false;
    return own.lastSeq(store, namespace) <= reserved.seq && clock.last <= reserved.stamp;
  }

  /** Call this after a write to the namespace, and the returned function after its flush. Throws errors of the store. */
  extend(namespace: string, nowMs: number): () => void {
    const { store, own, unshared } = this.#deps;
    let stamp = readNumber(store, metaKeys.stamp);
    if (stamp < this.#wantedStamp(nowMs, 0.5)) {
      stamp = this.#wantedStamp(nowMs, 1);
      store.transaction((tx) => putLastStamp(tx, stamp));
    }
    const seq = own.reserve(store, namespace);
    const reserved = { writer: own.bytes, moveCount: unshared.moveCount, seq, stamp };
    const flushed = this.#flushed; // A release in the meantime replaces the map.
    return () => void flushed.set(namespace, reserved);
  }

  /** Sets the rows back, so that the next start skips nothing. Throws errors of the store. */
  release(): void {
    const { store, clock, own } = this.#deps;
    this.#flushed = new Map();
    own.release(store);
    if (readNumber(store, metaKeys.stamp) > clock.last)
      store.transaction((tx) => putLastStamp(tx, clock.last));
  }

  /** The time counts from now and not from the last timestamp, or each crash in a row would put the timestamps further ahead. */
  #wantedStamp(nowMs: number, share: number): bigint {
    const byTime = timestampAt(nowMs + share * stateLimits.reservedMs);
    const byCount = this.#deps.clock.last + BigInt(share * stateLimits.reservedTicks);
    return byTime > byCount ? byTime : byCount;
  }
}
