/**
 * Removes the entries that a new epoch of a long log or document has hidden, a slice per turn of the event loop. A first pass surveys them
 * for the history. Design: docs/internals/merging.md, "Sweeps".
 */
import { CoterieError } from "../../core/errors.ts";
import type { Clock, Store, StoreWriter } from "../../core/ports.ts";
import { freeingSpace } from "../../core/headroom.ts";
import { decodeEntry, mergeClasses } from "../format/entry.ts";
import type { HistoryPort } from "../history-port.ts";
import type { Arrival, LiveEntriesWriter } from "../storage/live-entries-writer.ts";
import { type LiveEntry, storedEntries } from "../storage/live-entries.ts";
import { type SliceSize, slicesOf } from "../storage/slices.ts";
import {
  beginSweep,
  endSweep,
  firstSweep,
  hidingEpoch,
  noteVisible,
  type Sweep,
} from "../storage/sweep-rows.ts";
import type { KeyRef } from "../storage/tables.ts";
import { epochOf } from "../write.ts";

type SweeperDeps = {
  readonly store: Store;
  readonly history: Pick<HistoryPort, "onSweep">;
  readonly slice: SliceSize;
  readonly openLiveEntries: (tx: StoreWriter) => LiveEntriesWriter;
  /** Called inside the transaction that removes the entries. */
  readonly onRemoved: (entries: readonly LiveEntry[]) => void;
  readonly changed: (keys: readonly KeyRef[]) => void;
};

type Host = { readonly clock: Clock; readonly onError: (error: CoterieError) => void };

const retryMs = 5_000;

export class Sweeper {
  readonly slice: SliceSize;
  readonly #deps: SweeperDeps;
  /** Without it no sweep begins, so a new epoch removes all old entries at once. */
  #host: Host | undefined;
  /** The remaining steps of the sweep in progress. */
  #steps: Generator<void> | undefined;
  #cancelStep: (() => void) | undefined;
  #busy: PromiseWithResolvers<void> | undefined;

  constructor(deps: SweeperDeps) {
    this.#deps = deps;
    this.slice = deps.slice;
  }

  /** Finishes the sweeps that a crash has left at once, since 0.8.0 may have added writers that they do not list. */
  start(host: Host): void {
    this.#host = host;
    this.#attempt(() => this.finish());
  }

  /** Leaves no sweep that would delay the next start. */
  stop(): void {
    if (this.#busy ?? this.#cancelStep) this.#attempt(() => this.finish());
    this.#cancelStep?.();
    this.#host = this.#cancelStep = undefined;
  }

  /** While sweeps make progress, a promise that resolves when they have ended or failed. */
  get busy(): Promise<void> | undefined {
    return this.#busy?.promise;
  }

  /** Throws errors of the store. */
  finish(): void {
    while (this.#step());
  }

  /** Call it before an entry with an epoch is compared with the live ones. If it opens an epoch over more than a slice of them, they are hidden. */
  onOffer(tx: StoreWriter, offer: Omit<Arrival, "superseded">, keepsHistory: boolean): void {
    const { keyRef, entry, writer, stamp, live } = offer;
    if (this.#host === undefined || keyRef.class !== mergeClasses.appendOnly) return;
    if (epochOf(live()) >= entry.epoch!) return;
    // One sweep at a time is enough: a further epoch meets only what has arrived during it.
    if (slicesOf(live(), this.slice).drop(1).next().done || hidingEpoch(tx, keyRef) !== undefined)
      return;
    beginSweep(tx, { keyRef, entry, writer, stamp, keepsHistory });
    this.#busy ??= Promise.withResolvers();
    if (this.#cancelStep === undefined) this.#schedule(0);
  }

  /** Call it for each entry that becomes live. */
  onArrival(tx: StoreWriter, { keyRef, entry, writer, stamp }: Arrival): void {
    if (keyRef.class === mergeClasses.appendOnly && hidingEpoch(tx, keyRef) !== undefined)
      noteVisible(tx, keyRef, writer, entry.range?.to ?? stamp);
  }

  #schedule(delayMs: number): void {
    this.#cancelStep?.();
    this.#cancelStep = this.#host?.clock.after(delayMs, () => {
      this.#cancelStep = undefined;
      const congestion = this.#deps.store.congestion?.();
      if (congestion !== undefined) void congestion.then(() => this.#schedule(0));
      else this.#attempt(() => this.#step() && this.#schedule(0));
    });
  }

  #attempt(work: () => unknown): void {
    try {
      work();
    } catch (error) {
      if (!(error instanceof CoterieError)) throw error;
      this.#host?.onError(error);
      this.#schedule(retryMs);
    }
  }

  /** Returns false if no sweep is left. After an error, the next step continues from what the store has. */
  #step(): boolean {
    let steps = this.#steps;
    this.#steps = undefined;
    try {
      const sweep = steps === undefined ? firstSweep(this.#deps.store) : undefined;
      if (sweep !== undefined) steps = this.#stepsOf(sweep);
      if (steps === undefined) this.#rest();
      else if (steps.next().done !== true) this.#steps = steps;
      return steps !== undefined;
    } catch (error) {
      this.#rest();
      throw error;
    }
  }

  #rest(): void {
    this.#busy?.resolve();
    this.#busy = undefined;
  }

  *#stepsOf(sweep: Sweep): Generator<void> {
    const { history, onRemoved } = this.#deps;
    const { keyRef } = sweep;
    const erasure = history.onSweep(sweep);
    yield* erasure.plan(this.#hiddenBy(sweep));
    for (const entries of this.#hiddenBy(sweep)) {
      this.#transact(keyRef, (tx, live) => {
        erasure.keep(tx, entries);
        onRemoved(entries);
        live.removeHidden(entries);
      });
      yield;
    }
    this.#transact(keyRef, (tx, live) => {
      erasure.complete(tx);
      endSweep(tx, keyRef);
      live.onSwept(keyRef);
    });
  }

  /** Each slice is read when it is asked for. */
  #hiddenBy({ keyRef, entry }: Sweep): Iterable<LiveEntry[]> {
    const isHidden = ({ encoded }: LiveEntry): boolean =>
      (decodeEntry(encoded).epoch ?? 0n) < entry.epoch!;
    return slicesOf(storedEntries(this.#deps.store, keyRef), this.slice).map((slice) =>
      slice.filter(isHidden),
    );
  }

  #transact(keyRef: KeyRef, work: (tx: StoreWriter, live: LiveEntriesWriter) => void): void {
    const { store, openLiveEntries, changed } = this.#deps;
    store.transaction((tx) => {
      const live = openLiveEntries(tx);
      work(tx, live);
      live.finish();
    }, freeingSpace);
    changed([keyRef]);
  }
}
