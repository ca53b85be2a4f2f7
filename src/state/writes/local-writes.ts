/**
 * Writes of this node. They are committed in batches, acknowledged once they are on disk, and then published. What arrives
 * during a commit forms the next one, so a single write does not wait, and concurrent ones share a signature. Each turn of the event loop has at most one transaction, so that a bulk load does not block other work.
 */
import { CoterieError, toCoterieError } from "../../core/errors.ts";
import { defaultNamespace, isNamespace, keyProblem, systemNamespaces } from "../../core/ids.ts";
import { limits } from "../../core/limits.ts";
import type { Clock, Metrics, Store } from "../../core/ports.ts";
import { removedError } from "../../trust/removed.ts";
import { untrustedError } from "../../trust/untrusted.ts";
import type { LocalBatch, RollbackPeers } from "../author/author.ts";
import { type Entry, entryBytesUpperBound } from "../format/entry.ts";
import { EarlySends, type OnSigned } from "./early-sends.ts";
import { PublishQueue } from "./publish-queue.ts";
import { PutStream } from "./put-stream.ts";
import type { RecentBatches } from "../recent-batches.ts";
import type { State } from "../state.ts";
import type { KeyRef } from "../storage/tables.ts";
import { type FlushResult, type QueuedEntry, WriteBatcher } from "./write-queue.ts";
import { mayUntrustedWrite } from "../untrusted-writes.ts";
import { allowsDuplicates, isDeferred, keyIdOf, type Write, writerKindOf } from "../write.ts";

/** Throws `BAD_NAMESPACE`. */
function checkNamespace(namespace: string): void {
  if (isNamespace(namespace)) return;
  throw new CoterieError("BAD_NAMESPACE", `${JSON.stringify(namespace)} is not a namespace`, {
    hint: "a namespace has 1 to 63 lower-case letters, digits and inner hyphens",
  });
}

/**
 * Throws `BAD_NAMESPACE`, `REFUSED` for namespaces `sys` and `shares` and on an untrusted or removed member, or `OVERLOADED` if the namespace would be one too many.
 * Only local writes are refused for that: all nodes accept whatever was written anywhere.
 */
export function checkWritable(namespace: string, state: State): void {
  checkNamespace(namespace);
  if (systemNamespaces.includes(namespace)) {
    throw new CoterieError("REFUSED", `namespace ${namespace} is reserved`, {
      hint: "write to another namespace",
    });
  }
  if (state.isRemoved) throw removedError(`write to namespace ${namespace}`);
  if (state.isUntrusted) throw untrustedWriteError(namespace);
  const isInUse = namespace === defaultNamespace || namespace === state.openNamespace;
  if (isInUse || state.valueCount(namespace) > 0) return;
  if (state.namespaces(limits.namespacesMax).length < limits.namespacesMax) return;
  throw new CoterieError(
    "OVERLOADED",
    `the network has ${limits.namespacesMax} namespaces or more, so no new one can be created`,
    { hint: "use an existing one, or delete all keys of one that is not needed" },
  );
}

/** Throws `BAD_KEY`. */
export function checkKey(key: string): void {
  const problem = keyProblem(key);
  if (problem !== undefined) throw new CoterieError("BAD_KEY", problem);
}

/** `isShared` is false if no other node can get the write yet. */
export type WriteTime = { readonly nowMs: number; readonly isShared: boolean };

export type LocalWritesDeps = {
  readonly clock: Clock;
  /** The time for the timestamps of the next write. */
  readonly writeTime: () => WriteTime;
  readonly metrics: Metrics;
  readonly store: Store;
  readonly state: State;
  readonly rollbackPeers?: RollbackPeers;
  readonly recentBatches?: RecentBatches;
  /** Called for each batch that is on disk, in order. */
  readonly publish: (batch: LocalBatch) => void;
  /** @internal False while no entry may leave, see reconciliation/clock-correction.ts. Without it, batches leave only by `publish`. */
  readonly isReady?: () => boolean;
  /** Called after each commit; the error is undefined if it succeeded. */
  readonly onCommitResult: (error: CoterieError | undefined) => void;
};

/** `atomic` writes all entries in one batch, or none. */
export type WriteOptions = {
  readonly atomic?: boolean;
  /** A single entry of a register, which may be acknowledged before it is signed and listeners are told; see open-batch.ts. */
  readonly isPlainPut?: boolean | undefined;
  /** In a run of such writes, gossip may wait for the next ones; see publish-queue.ts. */
  readonly joinsRun?: boolean | undefined;
  /** Gets each write that is on disk. A request that is rejected may be written in part. */
  readonly onWritten?: ((write: Write) => void) | undefined;
  /** Gets the batch of each accepted write before its flush. Do not combine it with `isPlainPut`. */
  readonly onSigned?: OnSigned | undefined;
};

/** Writes to the replicated state and reports its changes; implemented by the node. */
export type Replication = {
  /** See `LocalWrites.write`. */
  readonly write: LocalWrites["write"];
  /**
   * Calls `notify` after each change, of one namespace or of any, with the keys whose live entries changed. The returned
   * function unsubscribes.
   */
  onChange(notify: (keys: readonly KeyRef[]) => void, namespace?: string): () => void;
};

/** A queued write and the number of its request. */
type QueuedWrite = { readonly write: Write; readonly request: number } & Pick<
  WriteOptions,
  "onWritten" | "onSigned" | "isPlainPut"
> & { readonly joinsRun: boolean | undefined };

type PendingWrite = {
  readonly startedMs: number;
  readonly resolve: (stamp: bigint) => void;
  readonly reject: (reason: Error) => void;
};

/**
 * With so many writers at once, a flush waits briefly until as many have written again. Their requests trickle in, and would otherwise
 * form many small batches, each of which every member has to verify.
 */
const crowdMin = 8;
const crowdWaitMs = 8;

export class LocalWrites {
  readonly #deps: LocalWritesDeps;
  readonly #queue = new WriteBatcher<QueuedWrite>((namespace, { write }) =>
    this.#deps.state.replacedBytes(namespace, [write]),
  );
  readonly #pending = new Map<number, PendingWrite>();
  readonly #puts: PutStream;
  readonly #early: EarlySends;
  readonly #published: PublishQueue;
  #lastRequest = 0;
  #cancelFlush: (() => void) | undefined;
  /** Open requests at the end of the last flush, and until when the next one waits for as many. */
  #crowd = { size: 0, untilMs: 0 };
  #isGathering = false;
  #isFlushing = false;
  #stopped = false;

  constructor(deps: LocalWritesDeps) {
    this.#deps = deps;
    this.#early = new EarlySends(deps);
    const publish = (batch: LocalBatch): void => {
      // Timestamps may have moved during the flush. The others would then get the write twice.
      if (batch.moveCount === deps.state.author.unshared.moveCount) deps.publish(batch);
    };
    this.#published = new PublishQueue({ ...deps, publish });
    this.#puts = new PutStream({ ...deps, publish: (batch) => this.#published.add(batch) });
    deps.state.commits.sweeper.start({ clock: deps.clock, onError: deps.onCommitResult });
  }

  /**
   * Resolves with the timestamp of the last entry once all are on disk; then they are published. Rejects with `TOO_LARGE` or
   * `BAD_REQUEST` if an atomic request does not fit in one batch.
   */
  write(
    namespace: string,
    writes: readonly Write[],
    signal?: AbortSignal,
    { atomic = false, onWritten, onSigned, isPlainPut, joinsRun }: WriteOptions = {},
  ): Promise<bigint> {
    if (this.#stopped) return Promise.reject(stoppingError());
    if (signal?.aborted === true) return Promise.reject(abortedError());
    if (writes.length === 0) return Promise.resolve(0n);
    if (
      this.#deps.state.isUntrusted &&
      writes.some(({ key }) => !mayUntrustedWrite(namespace, key))
    )
      return Promise.reject(untrustedWriteError(namespace));
    const id = ++this.#lastRequest;
    const queued = writes.map((write) =>
      toQueuedEntry({ write, request: id, onWritten, onSigned, isPlainPut, joinsRun }),
    );
    const problem = atomic ? atomicBatchProblem(queued) : undefined;
    if (problem !== undefined) return Promise.reject(problem);
    if (!this.#queue.add(id, namespace, queued, { atomic })) {
      this.#deps.metrics.count("write.queue_full");
      return Promise.reject(
        new CoterieError("OVERLOADED", "too many writes are waiting", { hint: "try again" }),
      );
    }
    const written = this.#wait(id, signal);
    this.#scheduleFlush();
    return written;
  }

  stop(): void {
    this.#stopped = true;
    this.#puts.stop();
    this.#deps.state.commits.sweeper.stop();
    this.#published.flush();
    this.#early.release();
    this.#cancelFlush?.();
    for (const id of this.#pending.keys()) this.#settle(id)?.reject(stoppingError());
  }

  #wait(id: number, signal: AbortSignal | undefined): Promise<bigint> {
    const startedMs = this.#deps.clock.monotonicMs();
    return new Promise((resolve, reject) => {
      const abort = (): void => {
        if (this.#queue.cancel(id)) this.#settle(id)?.reject(abortedError());
      };
      signal?.addEventListener("abort", abort, { once: true });
      const done = (): void => signal?.removeEventListener("abort", abort);
      this.#pending.set(id, {
        startedMs,
        resolve: (stamp) => {
          done();
          resolve(stamp);
        },
        reject: (reason) => {
          done();
          reject(reason);
        },
      });
    });
  }

  #settle(id: number): PendingWrite | undefined {
    const waiter = this.#pending.get(id);
    this.#pending.delete(id);
    return waiter;
  }

  #resolve(id: number, stamp: bigint): void {
    const { clock, metrics } = this.#deps;
    const waiter = this.#settle(id);
    if (waiter === undefined) return;
    metrics.observe("write.durable", clock.monotonicMs() - waiter.startedMs);
    waiter.resolve(stamp);
  }

  /** In the next turn, with all writes that arrive in this one, unless a crowd is gathering. */
  #scheduleFlush(): void {
    if (this.#queue.isEmpty || this.#isFlushing || this.#stopped) return;
    const { clock } = this.#deps;
    const { size, untilMs } = this.#crowd;
    const gathers = size >= crowdMin && this.#pending.size < size && !this.#queue.hasFullBatch;
    if (this.#cancelFlush !== undefined && gathers === this.#isGathering) return;
    this.#isGathering = gathers;
    this.#cancelFlush?.();
    const delayMs = gathers ? Math.max(0, untilMs - clock.monotonicMs()) : 0;
    this.#cancelFlush = clock.after(delayMs, () => void this.#flush());
  }

  async #flush(): Promise<void> {
    this.#cancelFlush = undefined;
    if (this.#stopped) return;
    this.#isFlushing = true;
    const { batches, done, touched } = this.#queue.flush();
    try {
      const sole = this.#queue.isEmpty ? soleWriteOf(batches) : undefined;
      const put = sole?.isPlainPut === true && !isDeferred(sole.write) ? sole.write : undefined;
      const addToRun = sole?.joinsRun === true ? this.#published.joinRun() : undefined;
      const time = this.#deps.writeTime();
      const written = this.#commit(batches, put, time);
      const offers = written.map((batch, at) =>
        this.#early.offer(batch, batches[at]!.entries, time.nowMs),
      );
      await (this.#deps.state.author.flushSigned() ?? this.#deps.store.flushed());
      for (const { onFlushed } of offers) onFlushed?.();
      this.#puts.onReplied(put !== undefined);
      // writes of one key cannot share a batch, so waiting for them gains nothing
      const size = done.length > batches.length ? this.#pending.size : 0;
      this.#crowd = { size, untilMs: this.#deps.clock.monotonicMs() + crowdWaitMs };
      this.#deps.onCommitResult(undefined);
      for (const [index, { refused }] of written.entries()) {
        for (const [at, { write, request, onWritten }] of batches[index]!.entries.entries()) {
          const reason = refused.get(at);
          if (reason === undefined) onWritten?.(write);
          else this.#refuse(request, reason);
        }
      }
      for (const { id, batch } of done) this.#resolve(id, written[batch]?.stamp ?? 0n);
      for (const [at, batch] of written.entries()) {
        if (batch.entries === 0) continue;
        if (addToRun !== undefined) addToRun(batch);
        else this.#published.add(batch, offers[at]!.isDelivered);
      }
    } catch (error) {
      const reason = toCoterieError(error);
      this.#deps.onCommitResult(reason);
      this.#queue.drop(touched);
      for (const id of touched) this.#settle(id)?.reject(reason);
    } finally {
      this.#isFlushing = false;
      this.#scheduleFlush();
    }
  }

  #commit(batches: QueuedBatches, put: Entry | undefined, time: WriteTime): LocalBatch[] {
    const { clock, recentBatches, state } = this.#deps;
    if (put !== undefined) {
      const { namespace } = batches[0]!;
      const stamp = this.#puts.add(namespace, put, time);
      if (stamp !== undefined) return [{ ...nothingToPublish, namespace, stamp }];
    }
    const plain = batches.map(({ entries, ...batch }) => {
      return { ...batch, entries: entries.map(({ write }) => write) };
    });
    const arrival = { via: "local", receivedMs: clock.wallMs() } as const;
    const written = state.author.write(plain, time.nowMs, time.isShared, this.#deps.rollbackPeers);
    for (const { bundle, entries } of written) if (entries > 0) recentBatches?.add(bundle, arrival);
    return written;
  }

  /** Rejects a request and drops the rest of its writes. */
  #refuse(request: number, reason: CoterieError): void {
    this.#deps.metrics.count("write.refused");
    this.#queue.drop([request]);
    this.#settle(request)?.reject(reason);
  }
}

type QueuedBatches = FlushResult<QueuedWrite>["batches"];

const nothingToPublish = { bundle: new Uint8Array(0), entries: 0, refused: new Map() };

/** Concurrent writes share a signature anyway. */
function soleWriteOf(batches: QueuedBatches): QueuedWrite | undefined {
  if (batches.length !== 1 || batches[0]!.entries.length !== 1) return undefined;
  return batches[0]!.entries[0];
}

function toQueuedEntry(entry: QueuedWrite): QueuedEntry<QueuedWrite> {
  const { write } = entry;
  return {
    entry,
    keyId: keyIdOf(write),
    allowsDuplicates: allowsDuplicates(write),
    writerKind: writerKindOf(write),
    bytes: isDeferred(write) ? write.bytes : entryBytesUpperBound(write),
  };
}

function atomicBatchProblem(queued: readonly QueuedEntry<QueuedWrite>[]): CoterieError | undefined {
  if (queued.length > limits.batchEntriesMax) {
    return tooLargeError(`at most ${limits.batchEntriesMax} keys; this one has ${queued.length}`);
  }
  const bytes = queued.reduce((sum, one) => sum + one.bytes, 0);
  if (bytes > limits.batchBytesMax) {
    return tooLargeError(`at most ${limits.batchBytesMax} bytes; this one has ${bytes}`);
  }
  const seen = new Set<string>();
  for (const { keyId, entry } of queued) {
    if (seen.has(keyId) && !allowsDuplicates(entry.write)) {
      const key = JSON.stringify(entry.write.key);
      return new CoterieError("BAD_REQUEST", `the key ${key} is written twice in one batch`);
    }
    seen.add(keyId);
  }
  return undefined;
}

function tooLargeError(what: string): CoterieError {
  return new CoterieError("TOO_LARGE", `an atomic batch holds ${what}`, {
    hint: "write in several batches, or without asking for an atomic one",
  });
}

function untrustedWriteError(namespace: string): CoterieError {
  return untrustedError(`write to namespace ${namespace}`);
}

function abortedError(): CoterieError {
  return new CoterieError("ABORTED", "cancelled by the caller");
}

function stoppingError(): CoterieError {
  return new CoterieError("SHUTTING_DOWN", "the daemon is stopping");
}
