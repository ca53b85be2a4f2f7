/**
 * Version vector: the values that this store has taken in. They live here, or were overwritten or deleted since. So a value for which
 * the store *vouches*, but which it lacks, is obsolete, even if the deletion that removed it was collected.
 *
 * Each row covers a *span*: all values of one writer between two timestamps. A store adds the spans in which it writes itself
 * (own-spans.ts). Two stores with equal states have taken in the same values, so each then adds the other's spans. A repaired or restored
 * store cannot know what it lacks, and starts without any. Forgetting a span erases nothing, so old ones make room for new ones.
 *
 * A redaction (author/redactions.ts) is dated back, so a span says nothing about it. No verdict asks, since records are never collected.
 *
 * A row is a name of 40 bytes and the span's end. A writer's first span has no beginning, and is named by the writer. Releases up to
 * 0.5.0 know only those, and pass the others on as writers that they never meet.
 */
import { equals } from "uint8arrays/equals";
import { BinaryReader, BinaryWriter, bytesKey, concatBytes, encodeUtf8 } from "../../core/codec.ts";
import { authorBytes } from "../../core/ids.ts";
import type { RangeOptions, Store, StoreReader, StoreWriter } from "../../core/ports.ts";
import { timestampMax } from "../hybrid-clock.ts";
import { stateLimits } from "../limits.ts";
import { keyAfter, prefixEnd, tables } from "../storage/tables.ts";
import type { WriterStamp } from "../write.ts";

const tableStart = Uint8Array.of(tables.versions);
const tableEnd = Uint8Array.of(tables.versions + 1);
const laterSpanMark = encodeUtf8("spans/1/");
/** The mark, half of the author, and the nonce. */
const spanPrefixBytes = 32;

function spanPrefix(writer: Uint8Array): Uint8Array {
  const halfAuthor = writer.subarray(0, authorBytes / 2);
  return concatBytes(laterSpanMark, halfAuthor, writer.subarray(authorBytes));
}

/** Returns the name of a span that begins with this value, and is not its writer's first. */
export function laterSpanName({ writer, stamp }: WriterStamp): Uint8Array {
  return concatBytes(spanPrefix(writer), encodeVersion(stamp));
}

function isLaterSpan(name: Uint8Array): boolean {
  return equals(name.subarray(0, laterSpanMark.length), laterSpanMark);
}

function beginningOf(name: Uint8Array): bigint {
  return isLaterSpan(name) ? decodeVersion(name.subarray(spanPrefixBytes)) : 0n;
}

/** Equal for all spans of one writer. */
function writerKeyOf(name: Uint8Array): string {
  return bytesKey(isLaterSpan(name) ? name.subarray(0, spanPrefixBytes) : spanPrefix(name));
}

export function versionKey(name: Uint8Array): Uint8Array {
  return concatBytes(tableStart, name);
}

export function encodeVersion(stamp: bigint): Uint8Array {
  return new BinaryWriter().u64(stamp).finish();
}

function decodeVersion(row: Uint8Array): bigint {
  return new BinaryReader(row).u64();
}

function endOf(store: StoreReader, name: Uint8Array): bigint | undefined {
  const row = store.get(versionKey(name));
  return row && decodeVersion(row);
}

function readRows(store: StoreReader, range: RangeOptions): WriterStamp[] {
  return Array.from(store.range(range), ({ key, value }) => {
    return { writer: key.slice(1), stamp: decodeVersion(value) };
  });
}

/** Returns the writer's first span, and the last one that begins by this timestamp, as far as the store has them. */
function spansAround(store: StoreReader, { writer, stamp }: WriterStamp): WriterStamp[] {
  const from = versionKey(spanPrefix(writer));
  const to = keyAfter(versionKey(laterSpanName({ writer, stamp })));
  const later = readRows(store, { from, to, reverse: true, limit: 1 });
  const firstEnd = endOf(store, writer);
  return firstEnd === undefined ? later : [{ writer, stamp: firstEnd }, ...later];
}

export function vouchesFor(store: StoreReader, value: WriterStamp): boolean {
  return spansAround(store, value).some(({ stamp: end }) => value.stamp <= end);
}

/** Returns `vouchesFor` for the store that has sent these rows. */
export function vouchingOf(rows: readonly WriterStamp[]): (value: WriterStamp) => boolean {
  const byWriter = Map.groupBy(rows, ({ writer: name }) => writerKeyOf(name));
  return ({ writer, stamp }) => {
    const spans = byWriter.get(bytesKey(spanPrefix(writer))) ?? [];
    return spans.some(({ writer: name, stamp: end }) => stamp <= end && beginningOf(name) <= stamp);
  };
}

/** Adds spans, or extends them. */
export function addSpans(tx: StoreWriter, rows: readonly WriterStamp[]): void {
  let hasGrown = false;
  for (const { writer: name, stamp } of rows) {
    const end = endOf(tx, name);
    if (end === undefined || end < stamp) tx.put(versionKey(name), encodeVersion(stamp));
    if (end === undefined && isLaterSpan(name)) hasGrown = true;
  }
  if (hasGrown) forgetOldSpans(tx);
}

/** First spans stay, as there is only one for each writer. */
function forgetOldSpans(tx: StoreWriter): void {
  const from = versionKey(laterSpanMark);
  const rows = readRows(tx, { from, to: prefixEnd(from) });
  const keptByWriter = new Map<string, number>();
  let kept = 0;
  for (const { writer: name } of rows.toSorted((a, b) => Number(b.stamp - a.stamp))) {
    const writer = writerKeyOf(name);
    const ofWriter = keptByWriter.get(writer) ?? 0;
    if (kept < stateLimits.spansMax && ofWriter < stateLimits.spansPerWriterMax) {
      keptByWriter.set(writer, ofWriter + 1);
      kept++;
    } else tx.remove(versionKey(name));
  }
}

/** Returns the parts of the spans up to a timestamp. */
export function spansUpTo(rows: readonly WriterStamp[], upTo: bigint): WriterStamp[] {
  return rows
    .filter(({ writer: name }) => beginningOf(name) <= upTo)
    .map(({ writer, stamp }) => ({ writer, stamp: stamp < upTo ? stamp : upTo }));
}

/** The vector as sessions exchange it. */
export class VersionVector {
  readonly #store: Store;
  readonly #ownWriter: () => Uint8Array;
  /** The key at which `next` continues. */
  #cursor: Uint8Array | undefined;

  constructor(store: Store, ownWriter: () => Uint8Array) {
    this.#store = store;
    this.#ownWriter = ownWriter;
  }

  /** Returns at most `limit` rows: this node's latest, then those after the ones that the last call returned. One may occur twice. */
  next(limit: number): WriterStamp[] {
    const writer = this.#ownWriter();
    const own = spansAround(this.#store, { writer, stamp: timestampMax }).slice(-1);
    const cursor = this.#cursor ?? versionKey(writer);
    const after = this.#read(cursor, tableEnd, limit - own.length);
    const others = [...after, ...this.#read(tableStart, cursor, limit - own.length - after.length)];
    const last = others.at(-1);
    this.#cursor = last ? keyAfter(versionKey(last.writer)) : cursor;
    return [...own, ...others].slice(0, Math.max(0, limit));
  }

  #read(from: Uint8Array, to: Uint8Array, limit: number): WriterStamp[] {
    return limit <= 0 ? [] : readRows(this.#store, { from, to, limit });
  }

  /** Call this when both states are equal. `upTo`: entries with later timestamps were not compared. */
  merge(theirs: readonly WriterStamp[], upTo: bigint): void {
    const newer = spansUpTo(theirs, upTo).filter(
      ({ writer: name, stamp }) => (endOf(this.#store, name) ?? -1n) < stamp,
    );
    if (newer.length > 0) this.#store.transaction((tx) => addSpans(tx, newer));
  }
}
