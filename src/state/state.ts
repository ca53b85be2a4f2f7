/**
 * The state is this node's replica of a set of signed entries. This class validates the batches of peers, applies them, and answers
 * reads. Local writes are signed by its `author`, and both kinds of change go through the one transaction of its `commits`.
 *
 * It has no timers and no connections: time, randomness and the store are passed in. history/state-with-history.ts opens one.
 */
import { followingMembers, freeingSpace } from "../core/headroom.ts";
import { CoterieError } from "../core/errors.ts";
import { systemNamespaces } from "../core/ids.ts";
import { invariant } from "../core/invariant.ts";
import { limits } from "../core/limits.ts";
import type { IngestResult, PeerId, Store, StoreReader } from "../core/ports.ts";
import {
  type BundleValidation,
  emptyIngestResult,
  type Sieve,
  sift,
  validateBundle,
} from "./acceptance.ts";
import { Author } from "./author/author.ts";
import { openLastingWriter } from "./author/lasting-writer.ts";
import { Commits } from "./commits.ts";
import type { HistoryPort } from "./history-port.ts";
import type { StateDeps } from "./state-deps.ts";
import type { SkippedNumbers } from "./storage/batch-log.ts";
import type { VerifiedBundle } from "./format/bundle.ts";
import {
  batchRecordsAfter,
  type Change,
  changesAfter,
  type FeedPage,
  feedPage,
  type FeedQuery,
  isSkipped,
  type RawBatchRecord,
} from "./change-feed.ts";
import { archiveDeletions, archiveReplaced } from "./deletions/deletion-archive.ts";
import { isCollectable, removeEntries, saveCollected } from "./storage/deletions.ts";
import { HybridClock, nextTimestamp, timestampLimit, timestampMs } from "./hybrid-clock.ts";
import {
  compareWithLive,
  type EntryFilter,
  lastRevision,
  liveEntries,
  type LiveEntry,
} from "./storage/live-entries.ts";
import type { ApplyResult } from "./storage/live-entries-writer.ts";
import {
  migrateSchema,
  openStoreMetadata,
  readStoreId,
  renewStoreId,
  unlessReadOnly,
} from "./storage/metadata.ts";
import { countValues, listNamespaces } from "./storage/namespaces.ts";
import { type HeldEntry, Quarantine } from "./quarantine.ts";
import { Quota } from "./quota.ts";
import { entryKey, type EntryLocator, type KeyRef, keyRefOf } from "./storage/tables.ts";
import { storedStatements } from "./storage/stored-statements.ts";
import { completeValueIndex } from "./storage/value-index.ts";
import { replacedBytes } from "./storage/replaced-bytes.ts";

/** Quarantined bundles applied in one call, so that it takes only a few milliseconds. */
const promotionsMax = 32;

export class State {
  readonly author: Author;
  readonly commits: Commits;
  readonly clock: HybridClock;
  readonly quota: Quota;
  /** See `StateDeps`. */
  readonly nowMs: () => number;
  readonly #store: Store;
  readonly #options: StateDeps;
  readonly #history: HistoryPort;
  readonly #quarantine = new Quarantine();
  readonly #skipped: SkippedNumbers;

  /** Throws `STORE_VERSION` if the store has a schema that it cannot read. */
  constructor(options: StateDeps, history: HistoryPort) {
    const { store, keepsSchema, quotaBytes = () => Number.POSITIVE_INFINITY } = options;
    this.#options = options;
    this.#store = store;
    this.#history = history;
    this.nowMs = options.nowMs ?? (() => 0);
    this.quota = new Quota(store, quotaBytes, options.isQuotaShared);
    migrateSchema(store, keepsSchema);
    const meta = openStoreMetadata(store, options.random);
    const lasting = openLastingWriter(options);
    this.#skipped = meta.skipped;
    this.clock = new HybridClock(meta.highestStamp);
    const parts = { ...options, history, clock: this.clock, quota: this.quota };
    this.commits = new Commits({ ...parts, meta, own: lasting.own });
    this.author = new Author({ ...parts, commits: this.commits, lasting });
    unlessReadOnly(() => {
      if (!keepsSchema) completeValueIndex(store);
      store.transaction((tx) => {
        this.commits.skipBatchNumbers(tx);
        this.author.forgetFormerWriters(tx);
      });
    });
    options.roster?.add([...storedStatements(store, options.network)]);
  }

  /** Random id of the store, used in cursors. It changes when `remove` removes values, since the change feed omits that. */
  get storeId(): Uint8Array {
    return readStoreId(this.#store);
  }

  /**
   * Returns the store with all acknowledged puts to a namespace, or to one of its types or keys.
   * It closes the open batch only if that has such a put, and then throws errors of the store.
   * @internal
   */
  reader(namespace: string, type?: string, key?: string): StoreReader {
    if (this.author.openBatch.affects(namespace, type, key)) this.author.closeBatch();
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
    return this.author.openBatch.batch?.namespace;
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

  /** Returns the first `limit` namespaces that have values, in order. */
  namespaces(limit = Number.MAX_SAFE_INTEGER): string[] {
    this.author.tryCloseBatch();
    const names = listNamespaces(this.#store, limit);
    const open = this.openNamespace;
    if (open === undefined || names.includes(open) || this.valueCount(open) === 0) return names;
    return [...names, open].toSorted().slice(0, limit);
  }

  /** Returns the number of live entries of a namespace that are not deletions. */
  valueCount(namespace: string): number {
    if (namespace === this.openNamespace) this.author.tryCloseBatch();
    return countValues(this.#store, namespace) + this.author.openBatch.addedValues(namespace);
  }

  revision(): bigint {
    this.author.tryCloseBatch();
    return lastRevision(this.#store);
  }

  /** False for a revision that never was, or that a power failure undid before this start. */
  hasRevision(revision: bigint): boolean {
    return revision <= this.revision() && !isSkipped(revision, this.#skipped);
  }

  /** Large values make a page shorter than `limit`. Only an empty one is the last. */
  changesAfter(after: bigint, limit: number): Change[] {
    this.author.tryCloseBatch();
    return changesAfter(this.#store, after, limit);
  }

  /** @internal */
  feedPage(after: bigint, query: FeedQuery): FeedPage {
    this.author.tryCloseBatch();
    return feedPage(this.#store, after, query);
  }

  /**
   * Returns stored batches after a batch number. Reading until there are none left copies the live entries even while they
   * change: new ones are stored under later numbers, and superseded ones are also superseded in the copy. Those that `remove`
   * removes meanwhile may stay in the copy.
   */
  batchRecordsAfter(after: number, maxBytes: number): RawBatchRecord[] {
    this.author.closeBatch();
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
    this.author.closeBatch();
    const isSystem = bundles.every(({ header }) => systemNamespaces.includes(header.namespace));
    const nowStamp = (): bigint => this.#stampAfter(bundles, fetchedMs);
    const { outcomes, reportForks } = this.commits.commit(
      (tx, live) => {
        const results = bundles.map((accepted) => {
          const result = live.apply(accepted);
          this.#history.onReceived(tx, accepted, result, fetchedMs);
          return result;
        });
        return {
          outcomes: results,
          reportForks: this.author.checkForks(tx, live, bundles, results, nowStamp),
        };
      },
      isSystem ? followingMembers : undefined,
    );
    this.commits.announce(bundles, outcomes);
    reportForks();
    return outcomes;
  }

  /** Returns a timestamp for now that follows all entries here and in the bundles. */
  #stampAfter(bundles: readonly VerifiedBundle[], wallMs = this.nowMs()): bigint {
    const stamps = bundles.map(({ header }) => header.stamp);
    const last = stamps.reduce((a, b) => (a > b ? a : b), this.clock.last);
    return nextTimestamp(last, wallMs);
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
   * Removes entries that nothing overwrites, see deletions.ts. Returns how many. With `notify`, it drops values and tells watchers;
   * without, it collects deletions. Cursors of `watch` that miss a removed entry become invalid.
   */
  remove(entries: readonly EntryLocator[], notify = false): number {
    this.author.closeBatch();
    const removed = this.#store.transaction((tx) => {
      const live = this.commits.openLiveEntries(tx);
      const gone = removeEntries(tx, live, entries);
      live.finish();
      if (!notify) {
        // The table of deletions has named the entries, and their signed batches must agree.
        const areDeletions = gone.every(({ entry }) => isCollectable(entry));
        invariant(areDeletions, "only deletions that open no epoch are collected");
        saveCollected(tx, gone);
        archiveDeletions(tx, gone, this.#options.keepsProofs?.());
        for (const deletion of gone) this.#history.onCollected(tx, deletion);
      } else if (gone.length > 0) {
        renewStoreId(tx, this.#options.random);
        archiveReplaced(tx, gone);
      }
      return gone;
    }, freeingSpace);
    if (notify && removed.length > 0)
      this.commits.events?.changed(removed.map(({ keyRef }) => keyRef));
    return removed.length;
  }

  /** Yields the live entries of a key, or those that the filter selects. Throws as `reader`. */
  live(keyRef: KeyRef, filter?: EntryFilter): Generator<LiveEntry> {
    return liveEntries(this.reader(keyRef.namespace, keyRef.type, keyRef.key), keyRef, filter);
  }
}
