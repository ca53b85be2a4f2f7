/** The directory (keys.ts) as a replica. It is all that a session on a blind link can list, send or take. */
import { bytesKey } from "../../core/codec.ts";
import { hashBytes } from "../../core/ids.ts";
import type {
  Bound,
  IngestResult,
  PeerId,
  Refusal,
  RefusalNames,
  Replica,
  StoreReader,
  SyncItem,
} from "../../core/ports.ts";
import type { Sieve } from "../../state/acceptance.ts";
import { decodeEntry } from "../../state/format/entry.ts";
import { BatchLogReader } from "../../state/storage/batch-log.ts";
import { isCollectable } from "../../state/storage/deletions.ts";
import { Accumulator } from "../../state/storage/fingerprints.ts";
import { itemsWithin } from "../../state/storage/range-index.ts";
import { endBound, startBound } from "../../state/storage/tables.ts";
import type { LocalReplica } from "../local-replica.ts";
import { compareBounds, findLowerBound } from "../negentropy.ts";
import { directoryNamespaces, isDirectoryKey } from "./keys.ts";

/** An entry is listed while the horizon is below `listedBelow`, which is 0 for one that is not in the directory. */
type Known = { readonly item: SyncItem; readonly listedBelow: bigint };

type View = {
  readonly version: string;
  /** All entries of the shard by their hashes, so that a change reads only the new ones. */
  readonly known: ReadonlyMap<string, Known>;
  readonly items: readonly SyncItem[];
};

const always = 2n ** 64n;
const noItem: SyncItem = { ts: 0n, id: new Uint8Array(hashBytes) };

const onlyDirectory: Sieve = ({ header, entries }) =>
  entries.filter(({ entry }) => isDirectoryKey(header.namespace, entry.key));

export class DirectoryReplica implements Replica {
  readonly #whole: LocalReplica;
  readonly #store: StoreReader;
  readonly #horizon: () => bigint;
  readonly #views = new Map<string, View>();

  /** Deletions before `horizon` are left out, since one side may have collected them. */
  constructor(whole: LocalReplica, store: StoreReader, horizon: () => bigint) {
    this.#whole = whole;
    this.#store = store;
    this.#horizon = horizon;
  }

  covers(shard: string): boolean {
    return directoryNamespaces.includes(shard);
  }

  shards(): readonly string[] {
    return directoryNamespaces.filter((shard) => this.#list(shard).length > 0);
  }

  promote(nowMs: number): void {
    this.#whole.promote(nowMs);
  }

  /** A refusal would tell who has used up a quota with user data. */
  refusals(): readonly Refusal[] {
    return [];
  }

  summary(shard: string, from: Bound, to: Bound): { count: number; sum: Uint8Array } {
    const sum = new Accumulator();
    for (const { id } of this.items(shard, from, to, Infinity)) sum.add(id);
    return { count: sum.count, sum: sum.bytes() };
  }

  items(shard: string, from: Bound, to: Bound, limit: number): SyncItem[] {
    const list = this.#list(shard);
    const first = findLowerBound(list, from);
    return list.slice(first, Math.min(findLowerBound(list, to), first + Math.max(0, limit)));
  }

  nth(shard: string, from: Bound, index: number): SyncItem | undefined {
    const list = this.#list(shard);
    return list[findLowerBound(list, from) + index];
  }

  has(shard: string, item: SyncItem): boolean {
    return isIn(this.#list(shard), item);
  }

  /** A batch is pruned to these entries. Of the others, only hashes remain. */
  bundles(
    shard: string,
    items: readonly SyncItem[],
    maxBytes: number,
    refusals?: RefusalNames,
  ): { bundles: Uint8Array[]; sent: number } {
    const list = this.#list(shard);
    const listed = items.map((item) => (isIn(list, item) ? item : noItem));
    return this.#whole.bundles(shard, listed, maxBytes, refusals);
  }

  stream(
    shard: string,
    from: Bound,
    to: Bound,
    maxBytes: number,
    refusals?: RefusalNames,
  ): { bundles: Uint8Array[]; next: Bound | undefined } {
    const items = this.items(shard, from, to, Infinity);
    const { bundles, sent } = this.#whole.bundles(shard, items, maxBytes, refusals);
    return { bundles, next: items[sent] };
  }

  /** A member that once had everything must not bring back values that were deleted since. */
  ingestAll(bundles: readonly Uint8Array[], from: PeerId, nowMs: number): readonly IngestResult[] {
    return this.#whole.ingestAll(bundles, from, nowMs, onlyDirectory);
  }

  #list(shard: string): readonly SyncItem[] {
    if (!this.covers(shard)) return [];
    const horizon = this.#horizon();
    const version = `${horizon} ${bytesKey(this.#whole.summary(shard, startBound, endBound).sum)}`;
    const before = this.#views.get(shard);
    if (before?.version === version) return before.items;
    const known = this.#read(shard, before?.known);
    const listed = known.values().filter(({ listedBelow }) => horizon < listedBelow);
    const items = listed.map(({ item }) => item).toArray();
    this.#views.set(shard, { version, known, items });
    return items;
  }

  #read(shard: string, before: View["known"] | undefined): View["known"] {
    const batches = new BatchLogReader(this.#store);
    const known = new Map<string, Known>();
    for (const { ts, id, ...at } of itemsWithin(this.#store, shard, startBound, endBound)) {
      const name = bytesKey(id);
      const read = (): Known => {
        const batch = batches.get(at.batchNumber)!;
        const entry = decodeEntry(batch.entry(at.index)!);
        const end = isCollectable(entry) ? batch.stamp + 1n : always;
        const listedBelow = isDirectoryKey(batch.namespace, entry.key) ? end : 0n;
        return { item: { ts, id: id.slice() }, listedBelow };
      };
      known.set(name, before?.get(name) ?? read());
    }
    return known;
  }
}

function isIn(list: readonly SyncItem[], item: SyncItem): boolean {
  const found = list[findLowerBound(list, item)];
  return found !== undefined && compareBounds(found, item) === 0;
}
