/**
 * Remembers how the latest batches reached this node, so that a write can be traced through the network. This is kept in
 * memory only: a write must not cost a second one.
 */
import QuickLRU from "quick-lru";
import { bytesKey } from "../core/codec.ts";
import type { Clock, PeerId, Store } from "../core/ports.ts";
import { encodedHeaderOf } from "./format/bundle.ts";
import { headerHash } from "./format/header.ts";
import { stateLimits } from "./limits.ts";

/** All times are Unix milliseconds of this node's clock. */
export type BatchArrival = {
  readonly via: "local" | "gossip" | "reconciliation";
  /** The peer that sent the batch; undefined if this node wrote it. */
  readonly from?: PeerId;
  readonly receivedMs: number;
  readonly appliedMs: number;
  /** Undefined until the batch is on disk. */
  readonly durableMs: number | undefined;
};

export class RecentBatches {
  readonly #deps: { readonly clock: Clock; readonly store: Store };
  /** By the hash of the header. */
  readonly #arrivals = new QuickLRU<string, BatchArrival>({ maxSize: stateLimits.recentBatches });

  constructor(deps: { readonly clock: Clock; readonly store: Store }) {
    this.#deps = deps;
  }

  /** Call this as soon as the batch is committed. */
  add(bundle: Uint8Array, received: Pick<BatchArrival, "via" | "from" | "receivedMs">): void {
    const { clock, store } = this.#deps;
    const arrival = {
      ...received,
      appliedMs: clock.wallMs(),
      durableMs: undefined as number | undefined,
    };
    this.#arrivals.set(nameOf(encodedHeaderOf(bundle)), arrival);
    store.flushed(false).then(
      () => (arrival.durableMs = clock.wallMs()),
      () => undefined, // the store reports it, and the batch never was durable
    );
  }

  /** Undefined if the batch never arrived, or before this process started or `stateLimits.recentBatches` others. */
  find(encodedHeader: Uint8Array): BatchArrival | undefined {
    return this.#arrivals.get(nameOf(encodedHeader));
  }
}

function nameOf(encodedHeader: Uint8Array): string {
  return bytesKey(headerHash(encodedHeader));
}
