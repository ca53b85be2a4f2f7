/**
 * The one transaction that stores a new batch. Local batches (author/author.ts) and those of peers (state.ts) both go through `commit`, so
 * the entries, indexes, digests, change feed and history agree, even after a crash. `announce` then tells the listeners.
 *
 * Code that removes entries or signs them again has its own transaction, in which `openLiveEntries` keeps the same tables in step.
 */
import { BinaryWriter } from "../core/codec.ts";
import { peerIdOf } from "../core/ids.ts";
import type { PeerId, Store, StoreWriter, TransactionOptions } from "../core/ports.ts";
import type { HistoryPort } from "./history-port.ts";
import type { StateDeps } from "./state-deps.ts";
import { lastBatchNumber, skipBatchNumbers } from "./storage/batch-log.ts";
import type { VerifiedBundle } from "./format/bundle.ts";
import type { Entry } from "./format/entry.ts";
import { HybridClock } from "./hybrid-clock.ts";
import { stateLimits } from "./limits.ts";
import { lastRevision, type LiveEntry } from "./storage/live-entries.ts";
import { type ApplyResult, LiveEntriesWriter } from "./storage/live-entries-writer.ts";
import { metaKeys, type StoreMetadata } from "./storage/metadata.ts";
import { RangeIndexWriter } from "./storage/range-index-writer.ts";
import { BoundaryHasher } from "./storage/range-index.ts";
import { type KeyRef, keyRefOf } from "./storage/tables.ts";
import { acceptedStatement, rosterNamespace } from "./format/statements.ts";
import { ValueIndexWriter } from "./storage/value-index.ts";
import { LocalWriter } from "./storage/writer.ts";
import { Sweeper } from "./deletions/sweeper.ts";

/** Callbacks after a transaction. */
export type StateEvents = {
  /** Live entries of these keys changed; a key can occur repeatedly. */
  changed(keys: readonly KeyRef[]): void;
  /** A writer signed two headers for one position. */
  forked(author: PeerId): void;
  /** Another copy of the store signed as this node's writer (40 bytes), so the node continues under a new nonce. */
  writerRetired(writer: Uint8Array): void;
  /** Records about forks that should be written to namespace `sys`, unless another member does so first. */
  forksDetected(records: readonly Entry[]): void;
};

type CommitsDeps = Pick<
  StateDeps,
  "store" | "network" | "roster" | "keepsSchema" | "sweepSlice"
> & {
  readonly meta: StoreMetadata;
  readonly clock: HybridClock;
  readonly own: LocalWriter;
  readonly history: HistoryPort;
};

export class Commits {
  readonly sweeper: Sweeper;
  readonly #deps: CommitsDeps;
  readonly #store: Store;
  readonly #boundaries: BoundaryHasher;
  readonly #overwriteListeners = new Set<(entry: LiveEntry) => void>();
  /** No entry with a later revision has been superseded. */
  #lastSuperseded: bigint;
  /** The range index of the last transaction, if that was committed. */
  #index: RangeIndexWriter | undefined;
  #forks: number;
  #events: StateEvents | undefined;

  constructor(deps: CommitsDeps) {
    const { store, meta, history, sweepSlice = stateLimits.sweepSlice } = deps;
    this.#deps = deps;
    this.#store = store;
    this.#lastSuperseded = lastRevision(store);
    this.#boundaries = new BoundaryHasher(meta.salt);
    this.#forks = meta.forks;
    this.sweeper = new Sweeper({
      store,
      history,
      slice: sweepSlice,
      openLiveEntries: (tx) => this.openLiveEntries(tx),
      onRemoved: (entries) => this.#onSuperseded(entries),
      changed: (keys) => this.#events?.changed(keys),
    });
  }

  listen(events: StateEvents): void {
    this.#events = events;
  }

  /** Undefined until somebody listens. */
  get events(): StateEvents | undefined {
    return this.#events;
  }

  /** Calls `listener` inside the transaction that supersedes an entry. The returned function unsubscribes. */
  onOverwrite(listener: (entry: LiveEntry) => void): () => void {
    this.#overwriteListeners.add(listener);
    return () => this.#overwriteListeners.delete(listener);
  }

  /** How often a writer was found to have signed two headers for one position. */
  get forks(): number {
    return this.#forks;
  }

  /**
   * Flushes the store, or returns undefined if the feed after this revision omits no superseded entry. A cursor must not pass such an
   * entry before: a power failure would make it live again, where the reader never looks.
   */
  flushSuperseded(after: bigint): Promise<void> | undefined {
    return this.#lastSuperseded > after ? this.#store.flushed() : undefined;
  }

  /** Runs `work` in one transaction. Pass its bundles and outcomes to `announce` afterwards. Throws errors of the store. */
  commit<T extends { readonly outcomes: readonly ApplyResult[] }>(
    work: (tx: StoreWriter, live: LiveEntriesWriter) => T,
    options?: TransactionOptions & { readonly keepsHistory?: boolean },
  ): T {
    let index = this.#index;
    const committed = this.#store.transaction((tx) => {
      if (index?.writesTo(tx) !== true) index = new RangeIndexWriter(tx, this.#boundaries);
      const live = this.openLiveEntries(tx, index, options?.keepsHistory);
      const result = work(tx, live);
      live.finish();
      const forks = result.outcomes.filter(({ forked }) => forked).length;
      if (forks > 0) {
        const sum = BigInt(this.#forks + forks);
        tx.put(metaKeys.forks, new BinaryWriter().u64(sum).finish());
      }
      return result;
    }, options);
    this.#index = index;
    return committed;
  }

  /** For a transaction that removes entries or signs them again. The caller calls `finish` on the result. */
  openLiveEntries(
    tx: StoreWriter,
    index = new RangeIndexWriter(tx, this.#boundaries),
    keepsHistory = true,
  ): LiveEntriesWriter {
    this.#index = undefined;
    this.skipBatchNumbers(tx); // the disk may have been full at the start
    return new LiveEntriesWriter(tx, index, this.#deps.own, {
      onOffer: (offer) => this.sweeper.onOffer(tx, offer, keepsHistory),
      onArrival: (arrival) => {
        this.sweeper.onArrival(tx, arrival);
        if (keepsHistory) this.#deps.history.onArrival(tx, arrival);
        this.#onSuperseded(arrival.superseded);
      },
    });
  }

  #onSuperseded(entries: readonly LiveEntry[]): void {
    for (const entry of entries) {
      if (entry.revision > this.#lastSuperseded) this.#lastSuperseded = entry.revision;
      for (const listener of this.#overwriteListeners) listener(entry);
    }
  }

  /** Skips the batch numbers that a power failure may have undone, so that no revision is used twice. */
  skipBatchNumbers(tx: StoreWriter): void {
    const {
      meta: { skipped },
      keepsSchema,
    } = this.#deps;
    if (lastBatchNumber(tx) >= skipped.to) return;
    const valueIndex = new ValueIndexWriter(tx);
    skipBatchNumbers(tx, skipped);
    if (!keepsSchema) valueIndex.finish();
  }

  /** Advances the clock and the roster after a commit, and calls the listener. */
  announce(bundles: readonly VerifiedBundle[], outcomes: readonly ApplyResult[]): void {
    const { roster, network, clock } = this.#deps;
    const changed: KeyRef[] = [];
    const statements: Entry[] = [];
    for (const [index, { header, entries }] of bundles.entries()) {
      const { applied, forked } = outcomes[index]!;
      clock.observe(header.stamp);
      if (forked) {
        this.#forks++;
        this.#events?.forked(peerIdOf(header.author));
      }
      if (applied === 0) continue;
      if (header.namespace === rosterNamespace) {
        for (const { entry } of entries) statements.push(entry);
      }
      for (const { entry } of entries) changed.push(keyRefOf(header.namespace, entry));
    }
    roster?.add(statements.map((entry) => acceptedStatement(network, entry)));
    if (changed.length > 0) this.#events?.changed(changed);
  }
}
