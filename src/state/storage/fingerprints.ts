/**
 * Fingerprints of ranges of the reconciliation order: the number of entries and the sum of their hashes as little-endian
 * integers mod 2^256, as in Negentropy v1. They are maintained incrementally in the range index, so any range takes less
 * than a millisecond with 10^6 entries, and nothing is rebuilt at the start. A node on level L of the index has the sum of
 * the entries up to the next node on that level; below level 1 are the pages.
 */
import { BinaryReader, BinaryWriter, concatBytes } from "../../core/codec.ts";
import { domainTag, sha256 } from "../../core/identity.ts";
import { hashBytes } from "../../core/ids.ts";
import type { Bound, Row, StoreReader, SyncItem } from "../../core/ports.ts";
import {
  decodePosition,
  idOffset,
  indexLevels,
  itemAt,
  itemBytes,
  pagesFrom,
  runsWithin,
} from "./range-index.ts";
import { shardsOf } from "./shards.ts";
import {
  endBound,
  hashInKeyRow,
  namespacePrefix,
  positionBytesOf,
  prefixEnd,
  startBound,
  sumKey,
  sumLevelEnd,
} from "./tables.ts";

/** 32-bit words of a hash. */
const words = 8;
const carryEvery = 2 ** 16;
/** Reused by all calls. */
const totals = new Float64Array(words);
const countBytes = 8;

/** Reads the count of an encoded `Accumulator`. */
function decodeCount(encoded: Uint8Array): number {
  return Number(new BinaryReader(encoded).u64());
}

/** A count of hashes and their sum. */
export class Accumulator {
  count = 0;
  readonly #words = new Uint32Array(words);

  add(hash: Uint8Array): void {
    this.#plus(wordsOf(hash), 1);
    this.count++;
  }

  /** Adds the hashes in an array of records: `stride` is the size of a record, `offset` the position of its hash. */
  addEvery(bytes: Uint8Array, stride: number, offset: number): void {
    // sums of up to 2^21 words of 32 bits are exact in a double, so carries are propagated only once per chunk
    for (let from = offset; from < bytes.length; from += stride * carryEvery) {
      this.#addSome(bytes, stride, from, Math.min(bytes.length, from + stride * carryEvery));
    }
  }

  #addSome(bytes: Uint8Array, stride: number, from: number, to: number): void {
    totals.fill(0);
    for (let at = from; at < to; at += stride) {
      this.count++;
      for (let word = 0, byte = at; word < words; word++, byte += 4) {
        const low = bytes[byte]! | (bytes[byte + 1]! << 8) | (bytes[byte + 2]! << 16);
        totals[word] = totals[word]! + low + bytes[byte + 3]! * 2 ** 24;
      }
    }
    let carry = 0;
    for (let word = 0; word < words; word++) {
      const value = this.#words[word]! + totals[word]! + carry;
      this.#words[word] = value % 2 ** 32;
      carry = Math.floor(value / 2 ** 32);
    }
  }

  subtract(hash: Uint8Array): void {
    this.#plus(wordsOf(hash), -1);
    this.count--;
  }

  addSum(other: Accumulator): void {
    this.#plus(other.#words, 1);
    this.count += other.count;
  }

  subtractSum(other: Accumulator): void {
    this.#plus(other.#words, -1);
    this.count -= other.count;
  }

  /** 32 bytes, little-endian. */
  bytes(): Uint8Array {
    const out = new Uint8Array(words * 4);
    const view = new DataView(out.buffer);
    for (let index = 0; index < words; index++) {
      view.setUint32(index * 4, this.#words[index]!, true);
    }
    return out;
  }

  encode(): Uint8Array {
    return new BinaryWriter().u64(BigInt(this.count)).bytes(this.bytes()).finish();
  }

  static decode(bytes: Uint8Array): Accumulator {
    const sum = new Accumulator();
    sum.addEncoded(bytes);
    return sum;
  }

  addEncoded(bytes: Uint8Array): void {
    this.#plus(wordsOf(bytes.subarray(countBytes)), 1);
    this.count += decodeCount(bytes);
  }

  #plus(others: Uint32Array, sign: 1 | -1): void {
    let carry = 0;
    for (let index = 0; index < words; index++) {
      const value = this.#words[index]! + sign * others[index]! + carry;
      this.#words[index] = value;
      carry = value >= 2 ** 32 ? 1 : value < 0 ? -1 : 0;
    }
  }
}

/** Reused by all calls. */
const scratch = new Uint32Array(words);

function wordsOf(bytes: Uint8Array): Uint32Array {
  for (let index = 0; index < words; index++) {
    const at = index * 4;
    scratch[index] =
      bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24);
  }
  return scratch;
}

function atOrAfterEnd(bound: Bound): boolean {
  return bound.ts >= endBound.ts;
}

function isStart(bound: Bound): boolean {
  return bound.ts === 0n && bound.id.length === 0;
}

/** Returns the position at which a node begins, which is the end of its key. */
function positionOf(key: Uint8Array): SyncItem {
  return decodePosition(key.subarray(key.length - 8 - hashBytes));
}

/** Returns the nodes of a level with `from <= position < to`, except the first node of the level. */
function nodesOf(
  store: StoreReader,
  shard: string,
  level: number,
  from: Bound,
  to: Bound,
): Iterable<Row> {
  return store.range({
    from: sumKey(shard, level, positionBytesOf(from)),
    to: atOrAfterEnd(to) ? sumLevelEnd(shard, level) : sumKey(shard, level, positionBytesOf(to)),
  });
}

function firstNode(store: StoreReader, shard: string, level: number): Accumulator {
  const row = store.get(sumKey(shard, level));
  return row === undefined ? new Accumulator() : Accumulator.decode(row);
}

function sumItems(store: StoreReader, shard: string, from: Bound, to: Bound): Accumulator {
  const total = new Accumulator();
  for (const run of runsWithin(store, shard, from, to)) {
    total.addEvery(run, itemBytes, idOffset);
  }
  return total;
}

/** Returns the fingerprint of the entries with `from <= position < to`, from the nodes of `level` and below. */
export function rangeFingerprint(
  store: StoreReader,
  shard: string,
  from: Bound,
  to: Bound,
  level: number = indexLevels,
): Accumulator {
  if (level === 0) return sumItems(store, shard, from, to);
  const total = new Accumulator();
  let first: Row | undefined;
  let last: Row | undefined;
  for (const row of nodesOf(store, shard, level, from, to)) {
    first ??= row;
    if (last !== undefined) total.addEncoded(last.value);
    last = row;
  }
  if (first === undefined || last === undefined) {
    if (atOrAfterEnd(to) && isStart(from)) return firstNode(store, shard, level);
    return rangeFingerprint(store, shard, from, to, level - 1);
  }
  total.addSum(
    isStart(from)
      ? firstNode(store, shard, level)
      : rangeFingerprint(store, shard, from, positionOf(first.key), level - 1),
  );
  if (atOrAfterEnd(to)) total.addEncoded(last.value);
  else total.addSum(rangeFingerprint(store, shard, positionOf(last.key), to, level - 1));
  return total;
}

/** Returns the position of the entry number `index` (from 0) of a shard, if it exists. */
export function findNthItem(
  store: StoreReader,
  shard: string,
  index: number,
): SyncItem | undefined {
  let rest = index;
  let from: Bound = startBound;
  for (let level = indexLevels; level > 0; level--) {
    const node = isStart(from) ? firstNode(store, shard, level) : undefined;
    let here: { from: Bound; count: number } | undefined =
      node === undefined ? undefined : { from, count: node.count };
    for (const row of nodesOf(store, shard, level, from, endBound)) {
      if (here !== undefined) {
        if (rest < here.count) break;
        rest -= here.count;
      }
      here = { from: positionOf(row.key), count: decodeCount(row.value) };
    }
    if (here !== undefined) from = here.from;
  }
  return nthItem(store, shard, from, rest);
}

/** `from` is the beginning of a page. */
function nthItem(
  store: StoreReader,
  shard: string,
  from: Bound,
  index: number,
): SyncItem | undefined {
  let rest = index;
  for (const { items } of pagesFrom(store, shard, from, endBound)) {
    const count = items.length / itemBytes;
    if (rest < count) {
      const { ts, id } = itemAt(items, rest);
      return { ts, id };
    }
    rest -= count;
  }
  return undefined;
}

/** Returns the fingerprint of all live entries. */
export function stateFingerprint(store: StoreReader): Accumulator {
  const sum = new Accumulator();
  for (const shard of shardsOf(store)) {
    sum.addSum(rangeFingerprint(store, shard, startBound, endBound));
  }
  return sum;
}

const stateHashTag = domainTag("coterie/digest");

/** Equal digests mean equal live entries. `digest` is hexadecimal. */
export type StateHash = { readonly entries: number; readonly digest: string };

type OpenState = { readonly signed: StoreReader; readonly author: { tryCloseBatch(): void } };

export function stateHash(source: OpenState | { readonly store: StoreReader }): StateHash {
  if ("signed" in source) source.author.tryCloseBatch();
  const sum = stateFingerprint("signed" in source ? source.signed : source.store);
  const digest = sha256(concatBytes(stateHashTag, sum.encode()));
  return { entries: sum.count, digest: digest.toHex() };
}

/** Reads a row for each live entry of the namespace. */
export function namespaceFingerprint(store: StoreReader, namespace: string): Accumulator {
  const sum = new Accumulator();
  const from = namespacePrefix(namespace);
  for (const { key, value } of store.range({ from, to: prefixEnd(from) })) {
    sum.add(hashInKeyRow(from.length, key, value));
  }
  return sum;
}
