/**
 * The replicated state as reconciliation sees it: entries of a shard in order, fingerprints of ranges, and bundles to send
 * and receive.
 */
import { type CoterieError, toCoterieError } from "../core/errors.ts";
import { authorBytes, hashBytes } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import type {
  Bound,
  IngestResult,
  PeerId,
  Refusal,
  RefusalNames,
  Replica,
  StoreReader,
  SyncItem,
} from "../core/ports.ts";
import { emptyIngestResult, type Sieve } from "../state/acceptance.ts";
import { type BatchRecord, readBatchRecord, reportLostEntry } from "../state/storage/batch-log.ts";
import { bundleOverheadBytes } from "../state/format/bundle.ts";
import { decodeEntry } from "../state/format/entry.ts";
import { findNthItem, rangeFingerprint } from "../state/storage/fingerprints.ts";
import { LeafSet } from "../state/format/merkle.ts";
import { refusalName } from "../state/quota.ts";
import { itemsWithin, locate } from "../state/storage/range-index.ts";
import type { RecentBatches } from "../state/recent-batches.ts";
import { shardsOf } from "../state/storage/shards.ts";
import type { State } from "../state/state.ts";
import { rosterNamespace } from "../state/format/statements.ts";
import { type EntryLocator, startBound } from "../state/storage/tables.ts";

export class LocalReplica implements Replica {
  readonly #state: State;
  readonly #store: StoreReader;
  readonly #onStoreError: (error: CoterieError) => void;
  readonly #recentBatches: RecentBatches | undefined;

  /** Entries that the store refuses count as refused, so the session requests them again later. */
  constructor(
    state: State,
    onStoreError: (error: CoterieError) => void,
    recentBatches?: RecentBatches,
  ) {
    this.#state = state;
    this.#recentBatches = recentBatches;
    this.#store = state.signed;
    this.#onStoreError = onStoreError;
  }

  shards(): readonly string[] {
    return [...shardsOf(this.#store)];
  }

  promote(nowMs: number): void {
    try {
      this.#state.promote(nowMs);
    } catch (error) {
      this.#onStoreError(toCoterieError(error));
    }
  }

  ingestAll(
    bundles: readonly Uint8Array[],
    from: PeerId,
    nowMs: number,
    sieve?: Sieve,
    replacedBytesMax?: number,
  ): readonly IngestResult[] {
    try {
      const results = sieve
        ? this.#state.ingestSifted(bundles, from, nowMs, sieve, replacedBytesMax)
        : this.#state.ingestAll(bundles, from, nowMs);
      for (const [index, { applied }] of results.entries()) {
        if (applied === 0) continue;
        const arrival = { via: "reconciliation", from, receivedMs: nowMs } as const;
        this.#recentBatches?.add(bundles[index]!, arrival);
      }
      return results;
    } catch (thrown) {
      const error = toCoterieError(thrown);
      this.#onStoreError(error);
      // without blaming the sender
      return bundles.map(() => ({ ...emptyIngestResult, refused: 1, reason: error.message }));
    }
  }

  summary(shard: string, from: Bound, to: Bound): { count: number; sum: Uint8Array } {
    const sum = rangeFingerprint(this.#store, shard, from, to);
    return { count: sum.count, sum: sum.bytes() };
  }

  items(shard: string, from: Bound, to: Bound, limit: number): SyncItem[] {
    const items: SyncItem[] = [];
    if (limit <= 0) return items;
    for (const { ts, id } of itemsWithin(this.#store, shard, from, to)) {
      items.push({ ts, id });
      if (items.length >= limit) break;
    }
    return items;
  }

  nth(shard: string, from: Bound, index: number): SyncItem | undefined {
    const before = rangeFingerprint(this.#store, shard, startBound, from).count;
    return findNthItem(this.#store, shard, before + index);
  }

  has(shard: string, item: SyncItem): boolean {
    return locate(this.#store, shard, item) !== undefined;
  }

  bundles(
    shard: string,
    items: readonly SyncItem[],
    maxBytes: number,
    refusals: RefusalNames = noRefusals,
  ): { bundles: Uint8Array[]; sent: number } {
    const packer = new BundlePacker(this.#store, refusals);
    let sent = 0;
    for (const item of items) {
      if (packer.bytes >= maxBytes) break;
      sent++;
      const locator = locate(this.#store, shard, item);
      if (locator !== undefined) packer.add(locator);
    }
    return { bundles: packer.finish(), sent };
  }

  stream(
    shard: string,
    from: Bound,
    to: Bound,
    maxBytes: number,
    refusals: RefusalNames = noRefusals,
  ): { bundles: Uint8Array[]; next: Bound | undefined } {
    const packer = new BundlePacker(this.#store, refusals);
    for (const item of itemsWithin(this.#store, shard, from, to)) {
      if (packer.bytes >= maxBytes) {
        return { bundles: packer.finish(), next: { ts: item.ts, id: item.id.slice() } };
      }
      packer.add(item);
    }
    return { bundles: packer.finish(), next: undefined };
  }

  refusals(): readonly Refusal[] {
    return this.#state.quota.refusals();
  }
}

const noRefusals: RefusalNames = new Set();

type OpenBundle = { readonly record: BatchRecord; readonly indexes: number[]; bytes: number };

const packedBundleBytesMax = limits.syncFrameBytesMax - bundleOverheadBytes;

/** Packs entries into bundles: one per batch that they came with, or several if they are larger than about a frame. */
class BundlePacker {
  readonly #store: StoreReader;
  readonly #refusals: RefusalNames;
  readonly #open = new Map<number, OpenBundle>();
  readonly #finished: Uint8Array[] = [];
  /** Size of all entries so far, including those left out. */
  bytes = 0;

  constructor(store: StoreReader, refusals: RefusalNames) {
    this.#store = store;
    this.#refusals = refusals;
  }

  add({ batchNumber, index }: EntryLocator): void {
    const bundle = this.#openBundle(batchNumber);
    if (bundle === undefined) return reportLostEntry(this.#store, batchNumber);
    const encoded = bundle.record.entry(index);
    const bytes = (encoded?.length ?? 0) + hashBytes;
    this.bytes += bytes;
    if (encoded !== undefined && this.#isRefused(bundle.record, encoded)) return;
    if (bundle.indexes.length > 0 && bundle.bytes + bytes > packedBundleBytesMax) {
      this.#flush(bundle);
    }
    bundle.indexes.push(index);
    bundle.bytes += bytes;
  }

  #isRefused({ writer, namespace }: BatchRecord, encoded: Uint8Array): boolean {
    if (this.#refusals.size === 0 || namespace === rosterNamespace) return false;
    const deletions = decodeEntry(encoded).body === undefined;
    return this.#refusals.has(refusalName({ author: writer.subarray(0, authorBytes), deletions }));
  }

  finish(): Uint8Array[] {
    for (const bundle of this.#open.values()) this.#flush(bundle);
    return this.#finished;
  }

  #openBundle(batchNumber: number): OpenBundle | undefined {
    const known = this.#open.get(batchNumber);
    if (known !== undefined) return known;
    const record = readBatchRecord(this.#store, batchNumber);
    if (record === undefined) return undefined;
    const bundle: OpenBundle = { record, indexes: [], bytes: 0 };
    this.#open.set(batchNumber, bundle);
    return bundle;
  }

  #flush(bundle: OpenBundle): void {
    const { record, indexes } = bundle;
    const isWhole = indexes.length === record.present.size;
    const chosen = new LeafSet(record.present.count);
    for (const index of indexes) chosen.add(index);
    if (indexes.length > 0) this.#finished.push(isWhole ? record.bundle : record.prune(chosen));
    bundle.indexes.length = 0;
    bundle.bytes = 0;
  }
}
