/** Tells writes that wait for copies when their batches may leave, and keeps a reservation for as long as such puts follow each other. */
import { CoterieError } from "../../core/errors.ts";
import type { Clock } from "../../core/ports.ts";
import type { LocalBatch } from "../author/author.ts";
import { mergeClasses } from "../format/entry.ts";
import { stateLimits } from "../limits.ts";
import type { State } from "../state.ts";
import { isDeferred, type Write } from "../write.ts";

/** A batch may `never` leave if it is empty, or while its timestamp can still be moved (unshared-writes.ts). */
export type Departure = "now" | "after the flush" | "never";

/** Returns true if the caller delivers the batch itself, so that gossip can wait. */
export type OnSigned = (bundle: Uint8Array, departure: Departure) => boolean;

type OfferedWrite = { readonly write: Write; readonly onSigned?: OnSigned | undefined };

type EarlySendsDeps = {
  readonly clock: Clock;
  readonly state: State;
  readonly isReady?: () => boolean;
};

export class EarlySends {
  readonly #deps: EarlySendsDeps;
  #cancelRelease: (() => void) | undefined;

  constructor(deps: EarlySendsDeps) {
    this.#deps = deps;
  }

  /** Call this between the commit of a batch and its flush, and `onFlushed` after that. */
  offer(
    batch: LocalBatch,
    writes: readonly OfferedWrite[],
    nowMs: number,
  ): { readonly isDelivered: boolean; readonly onFlushed: (() => void) | undefined } {
    const { isReady, state } = this.#deps;
    let departure: Departure =
      isReady?.() === true && batch.entries > 0 ? "after the flush" : "never";
    let onFlushed: (() => void) | undefined;
    if (departure !== "never" && writes.every(mayBeForgotten)) {
      if (state.author.reservation.covers(batch.namespace)) departure = "now";
      onFlushed = this.#extend(batch.namespace, nowMs);
    }
    let isDelivered = true;
    for (const [at, { onSigned }] of writes.entries())
      if (batch.refused.has(at) || onSigned?.(batch.bundle, departure) !== true)
        isDelivered = false;
    return { isDelivered, onFlushed };
  }

  release(): void {
    if (this.#cancelRelease === undefined) return;
    this.#cancelRelease();
    this.#cancelRelease = undefined;
    unlessRefused(() => this.#deps.state.author.reservation.release());
  }

  #extend(namespace: string, nowMs: number): (() => void) | undefined {
    const { clock, state } = this.#deps;
    this.#cancelRelease?.();
    this.#cancelRelease = clock.after(stateLimits.reservedMs, () => this.release());
    return unlessRefused(() => state.author.reservation.extend(namespace, nowMs));
  }
}

/** Other types assume that a writer knows its earlier entries, and other callers that a write is gone if it is missing after a restart. */
function mayBeForgotten({ write, onSigned }: OfferedWrite): boolean {
  const isRegister = !isDeferred(write) && write.class === mergeClasses.lastWriterWins;
  return isRegister && onSigned !== undefined;
}

/** A missing reservation only costs time, and one that stays only skips numbers. The writes report what is wrong with the store. */
function unlessRefused<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch (error) {
    if (error instanceof CoterieError && error.code !== "INTERNAL") return undefined;
    throw error;
  }
}
