/**
 * The replicated state of a node. It validates and applies entries of peers, signs local writes, and answers queries. Every
 * change (entries, indexes, fingerprints, change feed, position of the writer) is committed in one transaction. It has no
 * clock and no connections: time, randomness and the store are passed in.
 */
import QuickLRU from "quick-lru";
import { followingMembers, freeingSpace } from "../core/headroom.ts";
import { BinaryWriter, concatBytes } from "../core/codec.ts";
import { CoterieError } from "../core/errors.ts";
import type { Identity } from "../core/identity.ts";
import { authorBytes, isBookkeeping, nonceBytes, peerIdOf, systemNamespaces } from "../core/ids.ts";
import { invariant } from "../core/invariant.ts";
import { limits } from "../core/limits.ts";
import type {
  IngestResult,
  PeerId,
  Random,
  Store,
  StorePlace,
  StoreReader,
  StoreWriter,
  TransactionOptions,
} from "../core/ports.ts";
import { migrateOwnSpan } from "../migrations/own-span.ts";
import {
  type AcceptanceRule,
  type BundleValidation,
  emptyIngestResult,
  type Sieve,
  sift,
  validateBundle,
} from "./acceptance.ts";
import { lastBatchNumber, skipBatchNumbers, type SkippedNumbers } from "./storage/batch-log.ts";
import type { VerifiedBundle } from "./format/bundle.ts";
import {
  batchRecordsAfter,
  type Change,
  changesAfter,
  type FeedPage,
  feedPage,
  type FeedQuery,
  isSkipped,
  lastRevision,
  type RawBatchRecord,
} from "./change-feed.ts";
import { archiveDeletions, archiveReplaced } from "./deletions/deletion-archive.ts";
import { isCollectable, removeEntries, saveCollected } from "./storage/deletions.ts";
import type { Entry } from "./format/entry.ts";
import { detectForks, missingRetirements } from "./forks/fork-detector.ts";
import { noteForgotten } from "./forks/fork-windows.ts";
import { Erasures } from "../history/erasures.ts";
import { History, type HistoryLimits } from "../history/history.ts";
import { HybridClock, nextTimestamp, timestampLimit, timestampMs } from "./hybrid-clock.ts";
import { stateLimits } from "./limits.ts";
import {
  compareWithLive,
  type EntryFilter,
  liveEntries,
  type LiveEntry,
} from "./storage/live-entries.ts";
import { type ApplyResult, LiveEntriesWriter } from "./storage/live-entries-writer.ts";
import {
  metaKeys,
  migrateSchema,
  openStoreMetadata,
  putNonceInPlace,
  readStoreId,
  renewStoreId,
  unlessReadOnly,
} from "./storage/metadata.ts";
import { countValues, listNamespaces } from "./storage/namespaces.ts";
import { OpenBatch } from "./author/open-batch.ts";
import { OwnSpans } from "./author/own-spans.ts";
import { type HeldEntry, Quarantine } from "./quarantine.ts";
import { Quota } from "./quota.ts";
import { RangeIndexWriter } from "./storage/range-index-writer.ts";
import { BoundaryHasher } from "./storage/range-index.ts";
import { noteRestart } from "./author/restarts.ts";
import { Reservation } from "./author/reservation.ts";
import { RunWriter } from "./author/run-writer.ts";
import { StartWriter } from "./author/start-writer.ts";
import { entryKey, type EntryLocator, type KeyRef, keyRefOf } from "./storage/tables.ts";
import type { Roster } from "../trust/roster.ts";
import { acceptedStatement, rosterNamespace } from "./format/statements.ts";
import { storedStatements } from "./storage/stored-statements.ts";
import { lastSettledStamp, UnsharedWrites } from "./author/unshared-writes.ts";
import { completeValueIndex, ValueIndexWriter } from "./storage/value-index.ts";
import {
  onlyRemovals,
  reservesStamp,
  resolveWrites,
  type WriteBatch,
  type WriteConditions,
  type WriterKind,
  writerKindOf,
} from "./write.ts";
import { forgetFormerWriters, LocalWriter, signAndApply, type Signer } from "./storage/writer.ts";
import { replacedBytes } from "./storage/replaced-bytes.ts";
import { Sweeper } from "./deletions/sweeper.ts";

export type StateDeps = {
  readonly store: Store;
  readonly identity: Identity;
  /** 32 bytes. */
  readonly network: Uint8Array;
  readonly random: Random;
  /** Identifies the location of the store. If it has changed, the store may be a copy. */
  readonly origin: string;
  /** Of the data file, where the origin can miss that it was replaced. */
  readonly inode?: string | undefined;
  /** @internal Tells whether a store with another origin was only remounted. */
  readonly place?: StorePlace;
  /**
   * The members of the network; the state adds the statements that it receives. Entries by others are not accepted. Without
   * it, entries of all authors are, as for reading a backup.
   */
  readonly roster?: Roster;
  /** Quota of the whole state. Without it there is none, as for reading a backup. */
  readonly quotaBytes?: () => number;
  /** True if a single member may use all of the quota. */
  readonly isQuotaShared?: boolean;
  /** Also asked when a batch leaves the quarantine. */
  readonly accepts?: AcceptanceRule;
  /** @internal While it returns true, the archive also keeps the signatures of deletions. */
  readonly keepsProofs?: () => boolean;
  /** For a check, after which the previous release must still open its store. */
  readonly keepsSchema?: boolean;
};

/** A committed batch of this node that is not published yet. */
export type LocalBatch = {
  readonly namespace: string;
  /** Empty if there was nothing to write. */
  readonly bundle: Uint8Array;
  readonly stamp: bigint;
  readonly entries: number;
  /** Errors of refused writes, by index in the batch. The others were written. */
  readonly refused: ReadonlyMap<number, CoterieError>;
  /** @internal `UnsharedWrites.moveCount` when it was signed. After a later move, the store may have it under another timestamp. */
  readonly moveCount?: number;
};

/** Callbacks after a transaction. */
type StateEvents = {
  /** Live entries of these keys changed; a key can occur repeatedly. */
  changed(keys: readonly KeyRef[]): void;
  /** A writer signed two headers for one position. */
  forked(author: PeerId): void;
  /** Another copy of the store signed as this node's writer (40 bytes), so the node continues under a new nonce. */
  writerRetired(writer: Uint8Array): void;
  /** Records about forks that should be written to namespace `sys`, unless another member does so first. */
  forksDetected(records: readonly Entry[]): void;
};

/** Quarantined bundles applied in one call, so that it takes only a few milliseconds. */
const promotionsMax = 32;
/** What an open batch adds to the usage, with the overhead of its entries. */
const openBatchUsageMax = 4 * stateLimits.openBatchBytesMax;

export class State {
  readonly #store: Store;
  readonly #options: StateDeps;
  readonly #quarantine = new Quarantine();
  readonly #boundaries: BoundaryHasher;
  readonly clock: HybridClock;
  readonly #own: LocalWriter;
  /** @internal */
  readonly runWriter: RunWriter;
  /** @internal */
  readonly startWriter: StartWriter;
  /** Writers for which proofs were searched. */
  readonly #provenForks = new QuickLRU<string, true>({ maxSize: stateLimits.forkMemoryMax });
  readonly unshared: UnsharedWrites;
  /** @internal */
  readonly spans: OwnSpans;
  /** @internal */
  readonly reservation: Reservation;
  readonly quota: Quota;
  readonly history: History;
  /** @internal */
  readonly erasures: Erasures;
  /** @internal */
  readonly sweeper: Sweeper;
  readonly #skipped: SkippedNumbers;
  /** No entry with a later revision has been superseded. */
  #lastSuperseded: bigint;
  /** Of the last write, if that was committed. */
  #index: RangeIndexWriter | undefined;
  readonly #overwriteListeners = new Set<(entry: LiveEntry) => void>();
  readonly #open: OpenBatch;
  readonly #sealListeners = new Set<(batch: LocalBatch) => void>();
  /** Transactions that signed batches, and how many of them are on disk. */
  readonly #signings = { committed: 0, flushed: 0 };
  #forks: number;
  #events: StateEvents | undefined;
  /**
   * The time by which reads hide expired values. A node sets it; a state without one hides nothing.
   * @internal
   */
  nowMs: () => number = () => 0;

  /** Throws `STORE_VERSION` if the store has a schema that it cannot read. */
  constructor(options: StateDeps) {
    this.#options = options;
    this.#store = options.store;
    const { quotaBytes = () => Number.POSITIVE_INFINITY } = options;
    this.quota = new Quota(options.store, quotaBytes, options.isQuotaShared);
    this.history = new History(options.store, options.identity.publicKey);
    this.erasures = new Erasures(options.store, this.history, options.identity.publicKey);
    migrateSchema(options.store, options.keepsSchema);
    const meta = openStoreMetadata(options.store, options.random, options);
    this.#skipped = meta.skipped;
    this.#lastSuperseded = lastRevision(options.store);
    this.#boundaries = new BoundaryHasher(meta.salt);
    this.#own = new LocalWriter(options.identity.publicKey, meta.nonce);
    this.runWriter = new RunWriter(options.identity.publicKey, options.random);
    this.#forks = meta.forks;
    this.clock = new HybridClock(meta.highestStamp);
    this.#open = new OpenBatch(options.store);
    if (this.#open.batch !== undefined) this.history.resume();
    const inheritedWriter = meta.nonceBefore && concatBytes(this.#own.author, meta.nonceBefore);
    const temporary = new RunWriter(options.identity.publicKey, options.random);
    this.startWriter = new StartWriter(options.store, temporary, inheritedWriter);
    this.spans = new OwnSpans({ inheritedWriter, inheritedStamp: this.#open.batch?.stamp });
    if (!options.keepsSchema)
      migrateOwnSpan(this.#store, inheritedWriter, lastSettledStamp(this.#store));
    this.sweeper = new Sweeper({
      store: options.store,
      erasures: this.erasures,
      openWriter: (tx) => this.#openWriter(tx),
      onRemoved: (entries) => this.#onSuperseded(entries),
      changed: (keys) => this.#events?.changed(keys),
    });
    this.unshared = new UnsharedWrites({
      finishSweeps: () => this.sweeper.finish(),
      spans: this.spans,
      store: options.store,
      clock: this.clock,
      history: this.history,
      onShared: (tx) => this.#forgetFormerWriters(tx),
      seal: () => this.seal(),
      signer: () => this.#signer(),
      openWriter: (tx) => this.#openWriter(tx),
      changed: (keys) => this.#events?.changed(keys),
    });
    const { clock, unshared } = this;
    this.reservation = new Reservation({ store: options.store, clock, own: this.#own, unshared });
    unlessReadOnly(() => {
      if (!options.keepsSchema) noteRestart(this.#store, this.clock.last);
      if (!options.keepsSchema) completeValueIndex(this.#store);
      this.#store.transaction((tx) => {
        this.#skipBatchNumbers(tx);
        if (!this.unshared.exist) this.#forgetFormerWriters(tx);
      });
    });
    options.roster?.add([...storedStatements(this.#store, options.network)]);
  }

  /** Without this call it records none, as for reading a backup. */
  keepHistory(bounds: HistoryLimits, wallMs: number): void {
    const nowMs = Math.max(wallMs, timestampMs(this.clock.last) + 1);
    unlessReadOnly(() => this.history.start(bounds, nowMs));
  }

  listen(events: StateEvents): void {
    this.#events = events;
  }

  /** Calls `listener` inside the transaction that supersedes an entry. The returned function unsubscribes. */
  onOverwrite(listener: (entry: LiveEntry) => void): () => void {
    this.#overwriteListeners.add(listener);
    return () => this.#overwriteListeners.delete(listener);
  }

  /** Calls `listener` with each open batch that was sealed, before it is on disk. The returned function unsubscribes. */
  onSeal(listener: (batch: LocalBatch) => void): () => void {
    this.#sealListeners.add(listener);
    return () => this.#sealListeners.delete(listener);
  }

  /** Author and nonce of this node, 40 bytes. */
  get writer(): Uint8Array {
    return this.#own.bytes.slice();
  }

  /** Random id of the store, used in cursors. It changes when `remove` removes values, since the change feed omits that. */
  get storeId(): Uint8Array {
    return readStoreId(this.#store);
  }

  /**
   * Returns the store with all acknowledged puts to a namespace, or to one of its types or keys.
   * It seals the open batch only if that has such a put, and then throws errors of the store.
   * @internal
   */
  reader(namespace: string, type?: string, key?: string): StoreReader {
    if (this.#open.affects(namespace, type, key)) this.seal();
    return this.#store;
  }

  /**
   * The store without the open batch, for what only signed batches affect, such as reconciliation.
   * @internal
   */
  get signed(): StoreReader {
    return this.#store;
  }

  /** That of the open batch, if there is one. */
  get openNamespace(): string | undefined {
    return this.#open.batch?.namespace;
  }

  get quarantined(): number {
    return this.#quarantine.size;
  }

  /** Returns the quarantined entries of a key, of all types. */
  quarantinedEntries(namespace: string, key: string): readonly HeldEntry[] {
    return this.#quarantine.entriesOf(namespace, key);
  }

  /** @internal True for the public state of an untrusted member, whose writes the others refuse; see untrusted-writes.ts. */
  get isUntrusted(): boolean {
    const { identity, roster } = this.#options;
    return roster?.isUntrusted(identity.peer) === true;
  }

  /** @internal True for the public state of a node that knows of its own removal. */
  get isRemoved(): boolean {
    const { identity, roster } = this.#options;
    return roster?.standingOf(identity.peer)?.kind === "removed";
  }

  get forks(): number {
    return this.#forks;
  }

  /** Returns the first `limit` namespaces that have values, in order. */
  namespaces(limit = Number.MAX_SAFE_INTEGER): string[] {
    this.trySeal();
    const names = listNamespaces(this.#store, limit);
    const open = this.openNamespace;
    if (open === undefined || names.includes(open) || this.valueCount(open) === 0) return names;
    return [...names, open].toSorted().slice(0, limit);
  }

  /** Returns the number of live entries of a namespace that are not deletions. */
  valueCount(namespace: string): number {
    if (namespace === this.openNamespace) this.trySeal();
    return countValues(this.#store, namespace) + this.#open.addedValues(namespace);
  }

  revision(): bigint {
    this.trySeal();
    return lastRevision(this.#store);
  }

  /** False for a revision that never was, or that a power failure undid before this start. */
  hasRevision(revision: bigint): boolean {
    return revision <= this.revision() && !isSkipped(revision, this.#skipped);
  }

  /** Large values make a page shorter than `limit`. Only an empty one is the last. */
  changesAfter(after: bigint, limit: number): Change[] {
    this.trySeal();
    return changesAfter(this.#store, after, limit);
  }

  /** @internal */
  feedPage(after: bigint, query: FeedQuery): FeedPage {
    this.trySeal();
    return feedPage(this.#store, after, query);
  }

  /**
   * Flushes the store, or returns undefined if the feed after this revision omits no superseded entry. A cursor must not pass such an
   * entry before: a power failure would make it live again, where the reader never looks.
   * @internal
   */
  flushSuperseded(after: bigint): Promise<void> | undefined {
    return this.#lastSuperseded > after ? this.#store.flushed() : undefined;
  }

  /**
   * Returns stored batches after a batch number. Reading until there are none left copies the live entries even while they
   * change: new ones are stored under later numbers, and superseded ones are also superseded in the copy. Those that `remove`
   * removes meanwhile may stay in the copy.
   */
  batchRecordsAfter(after: number, maxBytes: number): RawBatchRecord[] {
    this.seal();
    return batchRecordsAfter(this.#store, after, maxBytes);
  }

  /** All stored batches, by `batchRecordsAfter`. It ends in the turn in which it finds no more. */
  *batchSlices(maxBytes: number): Generator<RawBatchRecord[], void> {
    for (let slice = this.batchRecordsAfter(0, maxBytes); slice.length > 0;) {
      yield slice;
      slice = this.batchRecordsAfter(slice.at(-1)!.batchNumber, maxBytes);
    }
  }

  /**
   * Signs and writes batches in one transaction. `WriteBatcher` ensures that the keys of a batch are distinct and that it is
   * within the limits. Refused writes are reported in the result and do not affect the others. Throws errors of the store;
   * nothing is written then. `isShared` is false while no other node can get the writes, see unshared-writes.ts.
   */
  write(batches: readonly WriteBatch[], wallMs: number, isShared = true): LocalBatch[] {
    this.seal();
    const diskFull = this.#store.spaceProblem?.();
    const quota = this.quota.budget(this.#own.author);
    const budget = diskFull ? onlyRemovals(quota, diskFull) : quota;
    // Copying deleted values into the history would use up the last of the disk.
    const options = diskFull && { ...freeingSpace, keepsHistory: false };
    const { written, signed, outcomes } = this.#transact((tx, live) => {
      let stamp = this.clock.last;
      const parts = batches.map((batch) => {
        stamp = nextTimestamp(stamp, wallMs);
        if (batch.entries.some(reservesStamp)) stamp = nextTimestamp(stamp, wallMs);
        const writer = this.#writerOf(batch, wallMs);
        return this.#writeBatch(tx, live, batch, { writer, stamp, budget });
      });
      const made = parts.flatMap((part) => part.made ?? []);
      this.unshared.record(tx, made, isShared ? undefined : nextTimestamp(this.clock.last, wallMs));
      const beginsRun = made.some(({ signed: { header, writer } }) => {
        return header.seq === 1n && this.#isTemporary(writer);
      });
      if (beginsRun && !this.unshared.exist) this.#forgetFormerWriters(tx);
      return {
        written: parts.map(({ batch }) => batch),
        signed: made.map((one) => one.signed),
        outcomes: made.map(({ applied }) => applied),
      };
    }, options);
    this.#signings.committed++;
    this.#afterCommit(signed, outcomes);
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
    if (!this.#open.fits(namespace, entry)) this.seal();
    const isNearQuota = this.quota.writeProblem(this.#own.author, openBatchUsageMax) !== undefined;
    if (isNearQuota || !this.#open.fits(namespace, entry)) return undefined;
    return this.#open.add(namespace, entry, (tx) => {
      const stamp = nextTimestamp(this.clock.last, wallMs);
      if (!isShared) this.unshared.begin(tx, stamp);
      return stamp;
    });
  }

  /** Signs the open batch, if there is one. Throws errors of the store. */
  seal(): void {
    const sealed = this.#open.close((open, rows) => {
      const at = { writer: this.writer, stamp: open.stamp, budget: undefined };
      const commit = (tx: StoreWriter, live: LiveEntriesWriter) => {
        for (const row of rows) tx.remove(row);
        const { batch, made } = this.#writeBatch(tx, live, open, at);
        this.unshared.record(tx, [made!]);
        return { batch, signed: [made!.signed], outcomes: [made!.applied] };
      };
      return this.#transact(commit, { usesHeadroom: true });
    });
    if (sealed === undefined) return;
    this.#signings.committed++;
    for (const listener of this.#sealListeners) listener(sealed.batch);
    this.#afterCommit(sealed.signed, sealed.outcomes);
  }

  /**
   * Seals unless the disk refuses, which `PutStream` retries and reports. That suits digests and
   * the change feed, where a put that is sealed later gets a later revision.
   * @internal
   */
  trySeal(): void {
    try {
      this.seal();
    } catch (error) {
      if (!(error instanceof CoterieError)) throw error;
    }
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

  #writerOf({ namespace, entries }: WriteBatch, wallMs: number): Uint8Array {
    const areAll = (kind: WriterKind): boolean =>
      entries.every((each) => writerKindOf(each) === kind);
    if (areAll("run")) return this.runWriter.bytes;
    const isUsers = !systemNamespaces.includes(namespace) && !isBookkeeping(namespace);
    return isUsers && areAll("start") ? this.startWriter.choose(this.writer, wallMs) : this.writer;
  }

  #isTemporary(writer: Uint8Array): boolean {
    return this.runWriter.isCurrent(writer) || this.startWriter.temporary.isCurrent(writer);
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
    const linked = entries.map((entry) =>
      this.erasures.link(tx, namespace, entry, at, read.get(entry)),
    );
    const signer = { ...this.#signer(), nonce: at.writer.subarray(authorBytes) };
    const made = signAndApply(tx, live, signer, { namespace, entries: linked, stamp });
    return {
      batch: { ...batch, bundle: made.signed.bytes, moveCount: this.unshared.moveCount },
      made,
    };
  }

  /**
   * See replaced-bytes.ts. Returns 0 if the store fails, which the transaction then reports.
   * @internal
   */
  replacedBytes(namespace: string, keys: Iterable<Omit<KeyRef, "namespace">>): number {
    try {
      return replacedBytes(this.#store, namespace, keys);
    } catch (error) {
      if (error instanceof CoterieError) return 0;
      throw error;
    }
  }

  /** @internal */
  replacedBy({ header, entries }: VerifiedBundle): number {
    return this.replacedBytes(
      header.namespace,
      entries.map(({ entry }) => entry),
    );
  }

  /** See `ingestAll`. */
  ingest(bundle: Uint8Array, from: PeerId, wallMs: number): IngestResult {
    const [result = emptyIngestResult] = this.ingestAll([bundle], from, wallMs);
    return result;
  }

  /**
   * Validates bundles from a peer and applies them in one transaction, since each needs a flush to disk. Returns the results
   * in the same order. Throws only errors of the store, not for invalid bytes.
   */
  ingestAll(bundles: readonly Uint8Array[], from: PeerId, wallMs: number): IngestResult[] {
    return this.ingestSifted(bundles, from, wallMs, ({ entries }) => entries);
  }

  /**
   * As `ingestAll`. The entries that the sieve holds back count as known. It stops after the bundle that exceeds `replacedBytesMax`,
   * and returns no results for the others.
   * @internal
   */
  ingestSifted(
    bundles: readonly Uint8Array[],
    from: PeerId,
    wallMs: number,
    sieve: Sieve,
    replacedBytesMax?: number,
  ): IngestResult[] {
    const offers: BundleValidation[] = [];
    let replaced = 0;
    for (const bundle of bundles) {
      const offer = sift(this.validate(bundle, from, wallMs), sieve);
      offers.push(offer);
      if (replacedBytesMax === undefined || offer.accepted === undefined) continue;
      replaced += this.replacedBy(offer.accepted);
      if (replaced > replacedBytesMax) break;
    }
    const accepted = offers.flatMap((offer) => offer.accepted ?? []);
    const outcomes = (accepted.length === 0 ? [] : this.apply(accepted, wallMs)).values();
    return offers.map((offer) => {
      if (offer.accepted === undefined) return offer.result;
      const { applied, known } = outcomes.next().value ?? emptyIngestResult;
      return { ...offer.result, applied, known: offer.result.known + known };
    });
  }

  /**
   * Verifies a bundle; of the store it reads only the author's usage. Pass `accepted` to `apply`, unless it is undefined. Entries from the future
   * are quarantined.
   */
  validate(bundle: Uint8Array, from: PeerId, wallMs: number): BundleValidation {
    const validation = validateBundle(bundle, from, {
      network: this.#options.network,
      wallMs: this.clock.timeMs(wallMs),
      quarantine: this.#quarantine,
      roster: this.#options.roster,
      accepts: this.#options.accepts,
    });
    return this.quota.limit(validation);
  }

  /**
   * Applies validated bundles in one transaction. Returns the results in the same order. Throws errors of the store. `fetchedMs` is the
   * time now, for bundles that may be old.
   */
  apply(bundles: readonly VerifiedBundle[], fetchedMs?: number): ApplyResult[] {
    this.seal();
    const isSystem = bundles.every(({ header }) => systemNamespaces.includes(header.namespace));
    const { outcomes, forks, nonce } = this.#transact(
      (tx, live) => {
        const results = bundles.map((accepted) => {
          const result = live.apply(accepted);
          this.history.recordReceived(tx, accepted, result, fetchedMs);
          for (const writer of result.applied > 0
            ? [this.runWriter, this.startWriter.temporary]
            : [])
            writer.onReceived(accepted.writer);
          return result;
        });
        const found = detectForks(tx, live, this.#own, this.#provenForks, bundles, results);
        for (const write of found.forgotten)
          noteForgotten(tx, write, this.#stampAfter(bundles, fetchedMs));
        const newNonce = found.isOwn ? this.#options.random.bytes(nonceBytes) : undefined;
        if (newNonce !== undefined) tx.put(metaKeys.writer, newNonce);
        return { outcomes: results, forks: found, nonce: newNonce };
      },
      isSystem ? followingMembers : undefined,
    );
    this.#afterCommit(bundles, outcomes);
    for (const writer of forks.searched) this.#provenForks.set(writer, true);
    if (nonce !== undefined) {
      const retired = this.#own.bytes;
      this.#own.changeNonce(nonce);
      this.#events?.writerRetired(retired);
    }
    if (forks.records.length > 0) this.#events?.forksDetected(forks.records);
    return outcomes;
  }

  /** Returns a timestamp for now that follows all entries here and in the bundles. */
  #stampAfter(bundles: readonly VerifiedBundle[], wallMs = this.nowMs()): bigint {
    const stamps = bundles.map(({ header }) => header.stamp);
    const last = stamps.reduce((a, b) => (a > b ? a : b), this.clock.last);
    return nextTimestamp(last, wallMs);
  }

  /** Continues under a new nonce, so that no causal context takes later writes for successors of the earlier ones. */
  renewWriter(): void {
    this.seal();
    const nonce = this.#options.random.bytes(nonceBytes);
    this.#store.transaction((tx) => putNonceInPlace(tx, nonce));
    this.#own.changeNonce(nonce);
  }

  /** Returns retirements of this node's writers that were not written before it stopped. */
  missingForkRecords(): Entry[] {
    return missingRetirements(this.#store, this.#own);
  }

  /** Returns true if `apply` would change the live entries. */
  hasNewEntries({ header, writer, entries }: VerifiedBundle): boolean {
    const { namespace, stamp } = header;
    return entries.some(({ entry, hash, index }) => {
      const keyRef = keyRefOf(namespace, entry);
      const key = entryKey({ keyRef, writer, range: entry.range, stamp, index, hash });
      return (
        compareWithLive(this.#store, keyRef, { key, entry, writer, stamp, hash }) !== "covered"
      );
    });
  }

  #transact<T extends { readonly outcomes: readonly ApplyResult[] }>(
    work: (tx: StoreWriter, live: LiveEntriesWriter) => T,
    options?: TransactionOptions & { readonly keepsHistory?: boolean },
  ): T {
    let index = this.#index;
    const committed = this.#store.transaction((tx) => {
      if (index?.writesTo(tx) !== true) index = new RangeIndexWriter(tx, this.#boundaries);
      const live = this.#openWriter(tx, index, options?.keepsHistory);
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

  #openWriter(
    tx: StoreWriter,
    index = new RangeIndexWriter(tx, this.#boundaries),
    keepsHistory = true,
  ): LiveEntriesWriter {
    this.#index = undefined;
    this.#skipBatchNumbers(tx); // the disk may have been full at the start
    return new LiveEntriesWriter(tx, index, this.#own, {
      onOffer: (offer) => this.sweeper.onOffer(tx, offer, keepsHistory),
      onArrival: (arrival) => {
        this.sweeper.onArrival(tx, arrival);
        if (keepsHistory) this.erasures.record(tx, arrival);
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

  /** Call this only without unshared writes, which a former writer may have to sign again. */
  #forgetFormerWriters(tx: StoreWriter): void {
    forgetFormerWriters(tx, this.#own.author, (writer) => {
      return this.#own.isCurrent(writer) || this.#isTemporary(writer);
    });
  }

  #skipBatchNumbers(tx: StoreWriter): void {
    if (lastBatchNumber(tx) >= this.#skipped.to) return;
    const valueIndex = new ValueIndexWriter(tx);
    skipBatchNumbers(tx, this.#skipped);
    if (!this.#options.keepsSchema) valueIndex.finish();
  }

  /** Updates the fields after a commit, and calls the listener. */
  #afterCommit(bundles: readonly VerifiedBundle[], outcomes: readonly ApplyResult[]): void {
    const { roster, network } = this.#options;
    const changed: KeyRef[] = [];
    const statements: Entry[] = [];
    for (const [index, { header, entries }] of bundles.entries()) {
      const { applied, forked } = outcomes[index]!;
      this.clock.observe(header.stamp);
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

  /** Applies some of the quarantined bundles that are no longer in the future. Keeps them if the store throws. */
  promote(wallMs: number): void {
    const due = this.#quarantine.due(timestampLimit(wallMs), promotionsMax);
    if (due.length === 0) return;
    const offers = due.map(({ bundle, from }) => this.validate(bundle, from, wallMs));
    this.apply(offers.flatMap(({ accepted }) => accepted ?? []));
    for (const held of due) this.#quarantine.release(held);
  }

  /** Returns when the next quarantined bundle can be applied (Unix ms), if there is one. */
  nextDueMs(): number | undefined {
    const stamp = this.#quarantine.earliestStamp();
    return stamp === undefined ? undefined : timestampMs(stamp) - limits.futureToleranceMs;
  }

  /**
   * Removes entries that nothing overwrites, see deletions.ts. Returns how many. `notify`: they have values; else they are deletions. Cursors of
   * `watch` that miss a removed entry become invalid.
   */
  remove(entries: readonly EntryLocator[], notify = false): number {
    this.seal();
    const removed = this.#store.transaction((tx) => {
      const live = this.#openWriter(tx);
      const gone = removeEntries(tx, live, entries);
      live.finish();
      if (!notify) {
        // The table of deletions has named the entries, and their signed batches must agree.
        const areDeletions = gone.every(({ entry }) => isCollectable(entry));
        invariant(areDeletions, "only deletions that open no epoch are collected");
        saveCollected(tx, gone);
        archiveDeletions(tx, gone, this.#options.keepsProofs?.());
      } else if (gone.length > 0) {
        renewStoreId(tx, this.#options.random);
        archiveReplaced(tx, gone);
      }
      return gone;
    }, freeingSpace);
    if (notify && removed.length > 0) this.#events?.changed(removed.map(({ keyRef }) => keyRef));
    return removed.length;
  }

  /** Yields the live entries of a key, or those that the filter selects. Throws as `reader`. */
  live(keyRef: KeyRef, filter?: EntryFilter): Generator<LiveEntry> {
    return liveEntries(this.reader(keyRef.namespace, keyRef.type, keyRef.key), keyRef, filter);
  }

  #signer(): Signer {
    const { identity, network } = this.#options;
    return { identity, network, nonce: this.#own.nonce, own: this.#own };
  }
}

const emptyBundle = new Uint8Array(0);
