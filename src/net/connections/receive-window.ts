/**
 * Sizes the receive windows of bulk streams. A stream moves at most one window per round trip, and
 * holds a whole window in memory when its reader stalls. Credit that was given cannot be taken
 * back, so windows grow only as far as their path needs, and out of one budget per node.
 */
import { netLimits } from "../limits.ts";

/** yamux gives every stream this much, so a stream makes progress when the budget is spent. */
export const initialWindowBytes = 256 * 1024;
/** A window holds the data of this many round trips. More would only queue before other streams. */
const roundTripsPerWindow = 3;

/** Accounts for what windows have beyond their initial size. */
export class WindowBudget {
  #spent = 0;

  /**
   * Returns the largest size for a window that now has `bytes`. Large windows share half of the
   * budget, so that a few idle or stalled streams cannot keep others from the ordinary size.
   */
  limitFor(bytes: number): number {
    const { windowBudgetBytes, streamWindowBytesMax, bulkWindowBytesMax } = netLimits;
    const available = windowBudgetBytes - this.#spent + bytes;
    const ordinary = Math.min(streamWindowBytesMax, available);
    const large = Math.min(bulkWindowBytesMax, Math.floor((available - windowBudgetBytes / 2) / 2));
    return Math.max(initialWindowBytes, ordinary, large);
  }

  resize(fromBytes: number, toBytes: number): void {
    this.#spent += toBytes - fromBytes;
  }
}

type StreamPosition = { readonly offset: number; readonly atMs: number };

/**
 * Estimates the window that a stream needs, by dynamic right-sizing (Fisk and Feng, 2001): bytes
 * beyond the old credit arrive at least a round trip after the update that allowed them. Pings
 * would not do, since the last one may be a minute old or have waited behind the stream's data.
 */
export class WindowEstimate {
  #wantedBytes = 0;
  #roundTripMs = Infinity;
  /** Where the credit ended before the update that is being timed. */
  #timed: StreamPosition | undefined;
  #lastSample: StreamPosition | undefined;

  get wantedBytes(): number {
    return this.#wantedBytes;
  }

  /** Notes an update that lets the sender go beyond `offset`. */
  extended(offset: number, atMs: number): void {
    this.#timed ??= { offset, atMs };
  }

  /** Notes that the stream has arrived up to `offset`. */
  received(offset: number, atMs: number): void {
    if (this.#timed === undefined || offset <= this.#timed.offset) return;
    this.#roundTripMs = Math.min(this.#roundTripMs, atMs - this.#timed.atMs);
    this.#timed = undefined;
    const last = this.#lastSample;
    this.#lastSample = { offset, atMs };
    if (last === undefined || atMs === last.atMs) return;
    const bytesPerMs = (offset - last.offset) / (atMs - last.atMs);
    this.#wantedBytes = Math.ceil(roundTripsPerWindow * bytesPerMs * this.#roundTripMs);
  }
}
