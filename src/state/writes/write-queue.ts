/**
 * Combines local writes to batches. Concurrent writes share one signature and one flush of the disk, which makes signed state
 * cheap. A request has one or more entries of one namespace, and is done when the batch with the last of them is on
 * disk. A batch has at most 128 entries, one per key, and fits in one gossip message unless a single entry is larger. What it replaces is limited too. An
 * atomic request is always one batch of its own.
 */
import { limits } from "../../core/limits.ts";
import { stateLimits } from "../limits.ts";

export type QueuedEntry<Entry> = {
  readonly entry: Entry;
  /** Identifies class, type and key. */
  readonly keyId: string;
  /** True for log items, and for writes that share an entry: a batch can have several of one key. */
  readonly allowsDuplicates: boolean;
  /** @internal A batch has one signature, so all its entries agree in this. */
  readonly writerKind?: string | number;
  readonly bytes: number;
};

type PendingBatch<Entry> = {
  readonly namespace: string;
  readonly atomic: boolean;
  readonly entries: readonly Entry[];
};

export type FlushResult<Entry> = {
  readonly batches: readonly PendingBatch<Entry>[];
  /** Requests that are complete with these batches, and the index of the batch with the last entry of each. */
  readonly done: readonly { readonly id: number; readonly batch: number }[];
  /** All requests with entries in these batches. */
  readonly touched: readonly number[];
};

type WriteRequest<Entry> = {
  readonly id: number;
  readonly namespace: string;
  readonly entries: readonly QueuedEntry<Entry>[];
  readonly atomic: boolean;
  next: number;
};

/** Leaves space for the header, its signature and the lengths of 128 entries. */
const batchBytes = limits.gossipMessageBytesMax - 6 * 1024;
/** Full batches per flush, which is one transaction of about 10 ms. */
const batchesPerFlush = 4;
/** The least cost of a batch relative to a full one, because of its signature and its rows. */
const batchCostMin = 1 / 4;

/** Returns the size of the values that an entry would replace now. */
type ReplacedBytes<Entry> = (namespace: string, entry: Entry) => number;

export class WriteBatcher<Entry> {
  #requests: WriteRequest<Entry>[] = [];
  #bytes = 0;
  readonly #replacedBytes: ReplacedBytes<Entry>;

  constructor(replacedBytes: ReplacedBytes<Entry> = () => 0) {
    this.#replacedBytes = replacedBytes;
  }

  get isEmpty(): boolean {
    return this.#requests.length === 0;
  }

  get hasFullBatch(): boolean {
    return this.#bytes >= batchBytes || this.#requests.length >= limits.batchEntriesMax;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Returns false if the queue is full; nothing is added then. */
  add(
    id: number,
    namespace: string,
    entries: readonly QueuedEntry<Entry>[],
    { atomic = false } = {},
  ): boolean {
    const bytes = entries.reduce((sum, queued) => sum + queued.bytes, 0);
    if (this.#bytes > 0 && this.#bytes + bytes > stateLimits.writeQueueBytesMax) return false;
    this.#requests.push({ id, namespace, entries, atomic, next: 0 });
    this.#bytes += bytes;
    return true;
  }

  /** Removes a request, or returns false if entries of it were already flushed. */
  cancel(id: number): boolean {
    const index = this.#requests.findIndex((request) => request.id === id && request.next === 0);
    const request = this.#requests[index];
    if (request === undefined) return false;
    this.#requests.splice(index, 1);
    for (const { bytes } of request.entries) this.#bytes -= bytes;
    return true;
  }

  /** Removes the remaining entries of requests that failed. */
  drop(ids: readonly number[]): void {
    for (const request of this.#requests.filter(({ id }) => ids.includes(id))) {
      const rest = request.entries.slice(request.next);
      for (const { bytes } of rest) this.#bytes -= bytes;
    }
    this.#requests = this.#requests.filter(({ id }) => !ids.includes(id));
  }

  /** Removes and returns the next batches, in the order of the requests. */
  flush(): FlushResult<Entry> {
    const batches: PendingBatch<Entry>[] = [];
    const done: { id: number; batch: number }[] = [];
    const touched = new Set<number>();
    let room = batchesPerFlush;
    while (room > 0 && this.#requests.length > 0) {
      const finished: number[] = [];
      const { batch, cost } = this.#nextBatch(finished, touched);
      batches.push(batch);
      room -= cost;
      for (const id of finished) done.push({ id, batch: batches.length - 1 });
    }
    return { batches, done, touched: [...touched] };
  }

  /** Fills one batch with requests, in order, while they have the same namespace and fit. */
  #nextBatch(done: number[], touched: Set<number>): { batch: PendingBatch<Entry>; cost: number } {
    const { namespace, atomic } = this.#requests[0]!;
    const batch = new BatchBuilder<Entry>();
    while (this.#requests[0]?.namespace === namespace && this.#requests[0].atomic === atomic) {
      const request = this.#requests[0];
      const queued = request.entries[request.next];
      if (queued === undefined) {
        this.#requests.shift();
        done.push(request.id);
        touched.add(request.id);
        if (atomic) break;
        continue;
      }
      if (!atomic && !batch.fits(queued)) break;
      const replaced = this.#replacedBytes(namespace, queued.entry);
      if (!atomic && !batch.mayReplace(replaced)) break;
      batch.add(queued, replaced);
      touched.add(request.id);
      request.next++;
      this.#bytes -= queued.bytes;
    }
    return { batch: { namespace, atomic, entries: batch.entries }, cost: batch.cost };
  }
}

class BatchBuilder<Entry> {
  readonly entries: Entry[] = [];
  /** Keys in the batch, with true if they can occur again. */
  readonly #keys = new Map<string, boolean>();
  #bytes = 0;
  #replacedBytes = 0;
  #writerKind: string | number | undefined;

  /** Relative to a full batch. */
  get cost(): number {
    return Math.max(
      batchCostMin,
      this.entries.length / limits.batchEntriesMax,
      this.#bytes / batchBytes,
      this.#replacedBytes / stateLimits.replacedBytesMax.batch,
    );
  }

  /** The first entry always fits. */
  fits({ keyId, allowsDuplicates, writerKind, bytes }: QueuedEntry<Entry>): boolean {
    if (this.entries.length === 0) return true;
    if (writerKind !== this.#writerKind) return false;
    const known = this.#keys.get(keyId);
    const clash = known !== undefined && !(known && allowsDuplicates);
    return (
      !clash && this.entries.length < limits.batchEntriesMax && this.#bytes + bytes <= batchBytes
    );
  }

  mayReplace(bytes: number): boolean {
    const fits = this.#replacedBytes + bytes <= stateLimits.replacedBytesMax.batch;
    return fits || this.entries.length === 0;
  }

  add(
    { entry, keyId, allowsDuplicates, writerKind, bytes }: QueuedEntry<Entry>,
    replacedBytes: number,
  ): void {
    this.#replacedBytes += replacedBytes;
    this.entries.push(entry);
    this.#writerKind = writerKind;
    this.#keys.set(keyId, allowsDuplicates);
    this.#bytes += bytes;
  }
}
