/**
 * The author is this node as a writer: it signs every local batch, and owns the writer ids under which it signs.
 *
 * A writer's entry replaces that writer's earlier ones, since a writer is assumed to know all that it wrote. A *rollback* breaks that
 * assumption: a store returns to an earlier state, and has forgotten writes that other members have. Often no file shows it. So there
 * is one defence for each accident:
 *
 * | Accident                           | Example of the harm                                     | Defence                                   |
 * |------------------------------------|---------------------------------------------------------|-------------------------------------------|
 * | The store is copied or restored    | Two laptops share a writer id. Both add 1 to a counter, | lasting-writer.ts: a new writer id in     |
 * | to another place                   | and only one addition stays                             | each new place                            |
 * | An old snapshot starts in the same | Last month's image saves a file twice, and replaces     | pauses.ts: a new writer id after a long   |
 * | place                              | today's version without a conflict copy                 | pause                                     |
 * | Any snapshot starts, and writes    | The counter was 9; the image knows 5, adds 1, and all   | start-writer.ts: a temporary writer id    |
 * | a counter or record                | members read 6                                          | until the store has caught up             |
 * | Any snapshot starts, and changes   | The image saves a file, and replaces a version that it  | `stampAtStart`: folders note the times    |
 * | a file in a folder                 | wrote an hour later                                     | that a version may have forgotten         |
 * | Any snapshot starts or resumes,    | New characters get the numbers of forgotten ones, so    | run-writer.ts: a writer id for each run   |
 * | and edits a document               | members see different texts                             | of the process                            |
 * | Any snapshot starts, and compacts  | A checkpoint of items 1 to 40 lacks the forgotten item  | restarts.ts: no checkpoint reaches across |
 * | a log                              | 21, and replaces it everywhere                          | a start                                   |
 * | Any snapshot starts, and meets     | It claims to know all its writes up to now, so others   | own-spans.ts: it vouches only for times   |
 * | members after the grace period     | take a forgotten value for a deleted one, and drop it   | through which it kept running             |
 * | The power fails after a batch has  | The next batch gets the position of the lost one, or an | `flushSigned`: it may not leave so early, |
 * | left, but before its flush         | earlier timestamp, and loses against it                 | unless reservation.ts has reserved both   |
 * | A *fork*: two different batches    | A set was changed before the store had caught up, and   | forks/: a new writer id, and the user is  |
 * | were signed for one position       | has lost an element                                     | shown the keys written meanwhile          |
 */
import QuickLRU from "quick-lru";
import { equals } from "uint8arrays/equals";
import { freeingSpace } from "../../core/headroom.ts";
import { CoterieError } from "../../core/errors.ts";
import { authorBytes, isBookkeeping, nonceBytes, systemNamespaces } from "../../core/ids.ts";
import type { Clock, PeerId, Store, StoreWriter } from "../../core/ports.ts";
import { migrateOwnSpan } from "../../migrations/own-span.ts";
import type { Commits } from "../commits.ts";
import type { HistoryPort } from "../history-port.ts";
import type { VerifiedBundle } from "../format/bundle.ts";
import type { Entry } from "../format/entry.ts";
import { detectForks, missingRetirements } from "../forks/fork-detector.ts";
import { noteForgotten } from "../forks/fork-windows.ts";
import { HybridClock, nextTimestamp } from "../hybrid-clock.ts";
import { stateLimits } from "../limits.ts";
import type { StateDeps } from "../state-deps.ts";
import { type ApplyResult, LiveEntriesWriter } from "../storage/live-entries-writer.ts";
import { metaKeys, unlessReadOnly } from "../storage/metadata.ts";
import { type LastingWriter, putNonceInPlace } from "./lasting-writer.ts";
import { OpenBatch } from "./open-batch.ts";
import { OwnSpans } from "./own-spans.ts";
import { Quota } from "../quota.ts";
import { noteRunning, renewWriterAfterPause } from "./pauses.ts";
import { redactionStamp, signRedaction } from "./redactions.ts";
import { Reservation } from "./reservation.ts";
import { noteRestart } from "./restarts.ts";
import { RunWriter } from "./run-writer.ts";
import { StartWriter } from "./start-writer.ts";
import { lastSettledStamp, UnsharedWrites } from "./unshared-writes.ts";
import {
  onlyRemovals,
  redactedBy,
  reservesStamp,
  resolveWrites,
  type WriteBatch,
  type WriteConditions,
  type WriterKind,
  writerKindOf,
} from "../write.ts";
import { forgetFormerWriters, LocalWriter, signAndApply, type Signer } from "../storage/writer.ts";

/** A committed batch of this node that is not published yet. */
export type LocalBatch = {
  readonly namespace: string;
  /** Empty if there was nothing to write. */
  readonly bundle: Uint8Array;
  readonly stamp: bigint;
  readonly entries: number;
  /** Errors of refused writes, by index in the batch. The others were written. */
  readonly refused: ReadonlyMap<number, CoterieError>;
  /** `UnsharedWrites.moveCount` when it was signed. After a later move, the store may have it under another timestamp. */
  readonly moveCount?: number;
};

/** The members that can have entries which this store has forgotten; see start-writer.ts. */
export type RollbackPeers = () => readonly PeerId[];

type AuthorDeps = Pick<StateDeps, "store" | "identity" | "network" | "random" | "keepsSchema"> & {
  readonly clock: HybridClock;
  readonly commits: Commits;
  readonly history: HistoryPort;
  readonly quota: Quota;
  readonly lasting: LastingWriter;
};

/** What an open batch adds to the usage, with the overhead of its entries. */
const openBatchUsageMax = 4 * stateLimits.openBatchBytesMax;
const emptyBundle = new Uint8Array(0);

export class Author {
  readonly openBatch: OpenBatch;
  readonly runWriter: RunWriter;
  readonly unshared: UnsharedWrites;
  readonly reservation: Reservation;
  readonly #deps: AuthorDeps;
  readonly #store: Store;
  readonly #clock: HybridClock;
  readonly #commits: Commits;
  readonly #own: LocalWriter;
  readonly #startWriter: StartWriter;
  readonly #spans: OwnSpans;
  readonly #stampAtStart: bigint;
  /** Writers for which proofs of a fork were searched. */
  readonly #provenForks = new QuickLRU<string, true>({ maxSize: stateLimits.forkMemoryMax });
  readonly #closeListeners = new Set<(batch: LocalBatch) => void>();
  /** Transactions that signed batches, and how many of them are on disk. */
  readonly #signings = { committed: 0, flushed: 0 };

  constructor(deps: AuthorDeps) {
    const { store, clock, commits, history, random } = deps;
    const { own, inherited } = deps.lasting;
    this.#deps = deps;
    this.#store = store;
    this.#clock = clock;
    this.#commits = commits;
    this.#own = own;
    this.#stampAtStart = clock.last;
    this.runWriter = new RunWriter(own.author, random);
    this.openBatch = new OpenBatch(store);
    this.#startWriter = new StartWriter(store, new RunWriter(own.author, random), inherited);
    this.#spans = new OwnSpans({
      inheritedWriter: inherited,
      inheritedStamp: this.openBatch.batch?.stamp,
    });
    if (!deps.keepsSchema) migrateOwnSpan(store, inherited, lastSettledStamp(store));
    this.unshared = new UnsharedWrites({
      store,
      clock,
      history,
      spans: this.#spans,
      finishSweeps: () => commits.sweeper.finish(),
      onShared: (tx) => this.#forgetFormerWriters(tx),
      closeBatch: () => this.closeBatch(),
      signer: () => this.#signer(),
      openLiveEntries: (tx) => commits.openLiveEntries(tx),
      changed: (keys) => commits.events?.changed(keys),
    });
    this.reservation = new Reservation({ store, clock, own, unshared: this.unshared });
    if (!deps.keepsSchema) unlessReadOnly(() => noteRestart(store, clock.last));
  }

  /** The lasting writer id: author and nonce, 40 bytes. */
  get writer(): Uint8Array {
    return this.#own.bytes.slice();
  }

  /** The store's latest timestamp when it was opened, if the lasting writer id is older than this process and may have forgotten writes. */
  get stampAtStart(): bigint | undefined {
    const { inherited } = this.#deps.lasting;
    return inherited && equals(inherited, this.#own.bytes) ? this.#stampAtStart : undefined;
  }

  /**
   * Signs and writes batches in one transaction. `WriteBatcher` ensures that the keys of a batch are distinct and that it is
   * within the limits. Refused writes are reported in the result and do not affect the others. Throws errors of the store;
   * nothing is written then. `isShared` is false while no other node can get the writes, see unshared-writes.ts.
   */
  write(
    batches: readonly WriteBatch[],
    wallMs: number,
    isShared = true,
    rollbackPeers: RollbackPeers = () => [],
  ): LocalBatch[] {
    this.closeBatch();
    const diskFull = this.#store.spaceProblem?.();
    const quota = this.#deps.quota.budget(this.#own.author);
    const budget = diskFull ? onlyRemovals(quota, diskFull) : quota;
    // Copying deleted values into the history would use up the last of the disk.
    const options = diskFull && { ...freeingSpace, keepsHistory: false };
    const { written, signed, outcomes } = this.#commits.commit((tx, live) => {
      let stamp = this.#clock.last;
      const parts = batches.map((batch) => {
        const redacted = redactedBy(batch.entries[0]);
        if (redacted !== undefined) {
          const at = { ...redacted, stamp: redactionStamp(redacted.stamp, wallMs), budget };
          const part = this.#writeBatch(tx, live, batch, at);
          if (part.batch.stamp > stamp) stamp = part.batch.stamp;
          return part;
        }
        stamp = nextTimestamp(stamp, wallMs);
        if (batch.entries.some(reservesStamp)) stamp = nextTimestamp(stamp, wallMs);
        const writer = this.#writerOf(batch, wallMs, rollbackPeers);
        return this.#writeBatch(tx, live, batch, { writer, stamp, budget });
      });
      const made = parts.flatMap((part) => part.made ?? []);
      this.unshared.record(
        tx,
        made,
        isShared ? undefined : nextTimestamp(this.#clock.last, wallMs),
      );
      const beginsRun = made.some(({ signed: { header, writer } }) => {
        return header.seq === 1n && this.#isTemporary(writer);
      });
      if (beginsRun) this.forgetFormerWriters(tx);
      return {
        written: parts.map(({ batch }) => batch),
        signed: made.map((one) => one.signed),
        outcomes: made.map(({ applied }) => applied),
      };
    }, options);
    this.#signings.committed++;
    this.#commits.announce(signed, outcomes);
    return written;
  }

  /**
   * Adds a register's entry to the open batch, and returns its timestamp. Returns undefined if it is too large, or if the quota or the disk
   * is so full that `write` has to decide. Throws errors of the store.
   */
  writeUnsigned(
    namespace: string,
    entry: Entry,
    wallMs: number,
    isShared = true,
  ): bigint | undefined {
    if (this.#store.spaceProblem?.() !== undefined) return undefined;
    if (!this.openBatch.fits(namespace, entry)) this.closeBatch();
    const isNearQuota =
      this.#deps.quota.writeProblem(this.#own.author, openBatchUsageMax) !== undefined;
    if (isNearQuota || !this.openBatch.fits(namespace, entry)) return undefined;
    return this.openBatch.add(namespace, entry, (tx) => {
      const stamp = nextTimestamp(this.#clock.last, wallMs);
      if (!isShared) this.unshared.begin(tx, stamp);
      return stamp;
    });
  }

  /** Signs and commits the open batch, if there is one. Throws errors of the store. */
  closeBatch(): void {
    const closed = this.openBatch.close((open, rows) => {
      const at = { writer: this.writer, stamp: open.stamp, budget: undefined };
      const commit = (tx: StoreWriter, live: LiveEntriesWriter) => {
        for (const row of rows) tx.remove(row);
        const { batch, made } = this.#writeBatch(tx, live, open, at);
        this.unshared.record(tx, [made!]);
        return { batch, signed: [made!.signed], outcomes: [made!.applied] };
      };
      return this.#commits.commit(commit, { usesHeadroom: true });
    });
    if (closed === undefined) return;
    this.#signings.committed++;
    for (const listener of this.#closeListeners) listener(closed.batch);
    this.#commits.announce(closed.signed, closed.outcomes);
  }

  /**
   * Closes the open batch unless the disk refuses, which `PutStream` retries and reports. That suits digests and
   * the change feed, where a put that is signed later gets a later revision.
   */
  tryCloseBatch(): void {
    try {
      this.closeBatch();
    } catch (error) {
      if (!(error instanceof CoterieError)) throw error;
    }
  }

  /** Calls `listener` with each open batch that was closed, before it is on disk. The returned function unsubscribes. */
  onBatchClosed(listener: (batch: LocalBatch) => void): () => void {
    this.#closeListeners.add(listener);
    return () => this.#closeListeners.delete(listener);
  }

  /**
   * Flushes the store, or returns undefined if all that this node has signed is on disk. No batch may leave before, unless its position
   * is reserved: after a power failure, the writer would sign another for the same position.
   */
  flushSigned(): Promise<void> | undefined {
    const [signings, { committed }] = [this.#signings, this.#signings];
    if (signings.flushed === committed) return undefined;
    return this.#store
      .flushed()
      .then(() => void (signings.flushed = Math.max(signings.flushed, committed)));
  }

  /** Call this when a node starts, before its first write. */
  onStart(wallMs: number): void {
    renewWriterAfterPause(this.#store, this, this.#clock.last, wallMs);
  }

  /** Call this every minute or so. `ranMs` is the time since the last call that was certainly not spent asleep. */
  onRunning(clock: Pick<Clock, "wallMs" | "monotonicMs">, ranMs: number): void {
    this.#spans.onRan(ranMs);
    this.runWriter.checkClock(clock);
    unlessReadOnly(() => noteRunning(this.#store, clock.wallMs()));
  }

  /** Call this when a session has found the state equal to a member's. */
  onEqual(peer: PeerId): void {
    this.#startWriter.onEqual(peer);
  }

  /**
   * Looks for forks in the transaction that has applied peers' bundles. Call the returned function after the commit: if another copy of
   * this store has signed one of them, it retires the writer id. `nowStamp` follows all entries.
   */
  checkForks(
    tx: StoreWriter,
    live: LiveEntriesWriter,
    bundles: readonly VerifiedBundle[],
    results: readonly ApplyResult[],
    nowStamp: () => bigint,
  ): () => void {
    for (const [at, { writer }] of bundles.entries()) {
      if (results[at]!.applied === 0) continue;
      this.runWriter.onReceived(writer);
      this.#startWriter.temporary.onReceived(writer);
    }
    const found = detectForks(tx, live, this.#own, this.#provenForks, bundles, results);
    for (const write of found.forgotten) noteForgotten(tx, write, nowStamp());
    const nonce = found.isOwn ? this.#deps.random.bytes(nonceBytes) : undefined;
    if (nonce !== undefined) tx.put(metaKeys.writer, nonce);
    return () => {
      const { events } = this.#commits;
      for (const writer of found.searched) this.#provenForks.set(writer, true);
      if (nonce !== undefined) {
        const retired = this.#own.bytes;
        this.#own.changeNonce(nonce);
        events?.writerRetired(retired);
      }
      if (found.records.length > 0) events?.forksDetected(found.records);
    };
  }

  /** Continues under a new nonce, so that no causal context takes later writes for successors of the earlier ones. */
  renewWriter(): void {
    this.closeBatch();
    const nonce = this.#deps.random.bytes(nonceBytes);
    this.#store.transaction((tx) => putNonceInPlace(tx, nonce));
    this.#own.changeNonce(nonce);
  }

  /** Returns retirements of this node's writers that were not written before it stopped. */
  missingForkRecords(): Entry[] {
    return missingRetirements(this.#store, this.#own);
  }

  /** Removes the positions of former writer ids, unless one of them may have to sign unshared writes again. */
  forgetFormerWriters(tx: StoreWriter): void {
    if (!this.unshared.exist) this.#forgetFormerWriters(tx);
  }

  #forgetFormerWriters(tx: StoreWriter): void {
    forgetFormerWriters(tx, this.#own.author, (writer) => {
      return this.#own.isCurrent(writer) || this.#isTemporary(writer);
    });
  }

  #writerOf(
    { namespace, entries }: WriteBatch,
    wallMs: number,
    rollbackPeers: RollbackPeers,
  ): Uint8Array {
    const areAll = (kind: WriterKind): boolean =>
      entries.every((each) => writerKindOf(each) === kind);
    if (areAll("run")) return this.runWriter.bytes;
    const kind = writerKindOf(entries[0]!);
    if (typeof kind === "number") return this.runWriter.spare(kind);
    const isUsers = !systemNamespaces.includes(namespace) && !isBookkeeping(namespace);
    return isUsers && areAll("start")
      ? this.#startWriter.choose(this.writer, wallMs, rollbackPeers)
      : this.writer;
  }

  #isTemporary(writer: Uint8Array): boolean {
    return this.runWriter.isCurrent(writer) || this.#startWriter.temporary.isCurrent(writer);
  }

  #writeBatch(
    tx: StoreWriter,
    live: LiveEntriesWriter,
    batchToWrite: WriteBatch,
    at: WriteConditions,
  ): { batch: LocalBatch; made?: { signed: VerifiedBundle; applied: ApplyResult } } {
    const { namespace } = batchToWrite;
    const { stamp } = at;
    const { entries, refused, read } = resolveWrites(tx, batchToWrite, at);
    const batch = { namespace, bundle: emptyBundle, stamp, entries: entries.length, refused };
    if (entries.length === 0) return { batch };
    const annotate = (entry: Entry): Entry =>
      this.#deps.history.annotate(tx, namespace, entry, at, read.get(entry));
    const signer = { ...this.#signer(), nonce: at.writer.subarray(authorBytes) };
    const made = redactedBy(batchToWrite.entries[0])
      ? signRedaction(tx, live, signer, { namespace, entries, stamp })
      : signAndApply(tx, live, signer, { namespace, entries: entries.map(annotate), stamp });
    const { bytes: bundle, header } = made.signed;
    return {
      batch: { ...batch, bundle, stamp: header.stamp, moveCount: this.unshared.moveCount },
      made,
    };
  }

  #signer(): Signer {
    const { identity, network } = this.#deps;
    return { identity, network, nonce: this.#own.nonce, own: this.#own };
  }
}
