/**
 * Reads items and summaries of one shard for one Negentropy message, and counts what that costs. The ranges of a message
 * are adjacent and mostly small. So after a small one, the next items are read as a page, and ranges within it are answered
 * from memory instead of by one index lookup each.
 */
import type { SlicedWork } from "../core/concurrency.ts";
import type { Bound, Replica, SyncItem } from "../core/ports.ts";
import { compareBounds, findLowerBound, type Summary } from "./negentropy.ts";
import { endBound } from "../state/storage/tables.ts";

const pageItems = 512;
const smallRangeItems = 64;
/** Costs of a summary, of finding the nth item, and of starting a scan, in rows of a scan (about a microsecond each). */
const rowsPerSummary = 300;
const rowsPerNth = 1_500;
const rowsPerScan = 20;
/** Those costs hold for rows in memory. A larger index has more levels and lies in SQLite, where a slice takes several times as long. */
const sliceRows = 2_000;

export class RangeReader {
  readonly #replica: Replica;
  readonly #shard: string;
  #page: readonly SyncItem[] = [];
  #pageFrom = endBound;
  #pageTo = endBound;
  /** Cost so far, in rows. */
  rows = 0;
  #rowsAtPause = 0;

  constructor(replica: Replica, shard: string) {
    this.#replica = replica;
    this.#shard = shard;
  }

  /** Yields after each slice of reading, and then drops the page, since the state may change meanwhile. */
  *pause(): SlicedWork<void> {
    if (this.rows - this.#rowsAtPause < sliceRows) return;
    this.#rowsAtPause = this.rows;
    this.#pageFrom = endBound;
    yield;
  }

  summary(from: Bound, to: Bound): Summary {
    const cached = this.#fromPage(from, to);
    if (cached !== undefined) return summaryOf(cached);
    this.rows += rowsPerSummary;
    const summary = this.#replica.summary(this.#shard, from, to);
    if (summary.count <= smallRangeItems) this.#readPage(to);
    return summary;
  }

  /** The first `limit` items of the range. */
  items(from: Bound, to: Bound, limit: number): readonly SyncItem[] {
    const cached = this.#fromPage(from, to);
    if (cached !== undefined) return cached.slice(0, limit);
    const items = this.#replica.items(this.#shard, from, to, limit);
    this.rows += rowsPerScan + items.length;
    if (items.length <= smallRangeItems && items.length < limit) this.#readPage(to);
    return items;
  }

  /** The items at `index` and `index + 1`, counted from `from`. */
  pair(from: Bound, index: number): [SyncItem, SyncItem] | undefined {
    this.rows += rowsPerNth + rowsPerScan;
    const first = this.#replica.nth(this.#shard, from, index);
    const [, second] = first ? this.#replica.items(this.#shard, first, endBound, 2) : [];
    return first && second && [first, second];
  }

  #readPage(from: Bound): void {
    if (from.ts === endBound.ts) return;
    const items = this.#replica.items(this.#shard, from, endBound, pageItems);
    this.rows += rowsPerScan + items.length;
    this.#page = items;
    this.#pageFrom = from;
    this.#pageTo = items.length < pageItems ? endBound : items.at(-1)!;
  }

  #fromPage(from: Bound, to: Bound): readonly SyncItem[] | undefined {
    if (compareBounds(from, this.#pageFrom) < 0 || compareBounds(to, this.#pageTo) > 0) {
      return undefined;
    }
    return this.#page.slice(findLowerBound(this.#page, from), findLowerBound(this.#page, to));
  }
}

export function summaryOf(items: readonly SyncItem[]): Summary {
  const sum = new Uint8Array(32);
  for (const item of items) addTo(sum, item.id);
  return { count: items.length, sum };
}

/** Adds `id` to `sum`, as little-endian integers mod 2^256. */
function addTo(sum: Uint8Array, id: Uint8Array): void {
  let carry = 0;
  for (let index = 0; index < sum.length; index++) {
    carry += sum[index]! + id[index]!;
    sum[index] = carry;
    carry >>= 8;
  }
}
