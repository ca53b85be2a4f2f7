/**
 * Type `log` (class `appendOnly`): the items of all writers, ordered by (stamp, writer, index). Items that agree in these and
 * in their body are the same item; otherwise the hash decides the order. Bodies are encoded like those of registers.
 *
 * A checkpoint is one entry that lists many small items of its own writer and supersedes them, so it needs no agreement
 * with others. Its range reaches from its first item to its last. It lists all live items of the writer in that range and
 * contains no older checkpoint, so no item is lost. Layout: docs/reference/formats/state.md, "Values".
 *
 * An undo writes checkpoints whose *origin* names the writer of their items (log-restore.ts). Restored items thus keep their positions,
 * and two copies of one are the same item.
 */
import {
  bytesKey,
  compareBytes,
  concatBytes,
  encodeUtf8,
  BinaryReader,
  BinaryWriter,
} from "../core/codec.ts";
import { fromHex } from "../core/hex.ts";
import { equals } from "uint8arrays/equals";
import { CoterieError } from "../core/errors.ts";
import { domainTag, sha256 } from "../core/identity.ts";
import { writerBytes } from "../core/ids.ts";
import { invariant } from "../core/invariant.ts";
import { limits } from "../core/limits.ts";
import { type Value, encodeValue } from "../core/value.ts";
import { mergeClasses, decodeEntry, type TimestampRange } from "../state/format/entry.ts";
import { originOf } from "../state/format/extensions.ts";
import { listKeys, type Page, type PageOptions } from "../state/storage/list-keys.ts";
import {
  type EntryFilter,
  lastItemOf,
  type LiveEntry,
  type ReadEntry,
} from "../state/storage/live-entries.ts";
import type { State } from "../state/state.ts";
import type { KeyRef } from "../state/storage/tables.ts";
import {
  anyBody,
  type DeferredWrite,
  entryOverheadBytesMax,
  epochField,
  epochOf,
  hasBody,
  type KeyEntries,
} from "../state/write.ts";
import { crdtLimits } from "./limits.ts";
import { writersOf } from "../state/storage/sweep-rows.ts";

export const logType = "log";

export type LogItem = {
  readonly writer: Uint8Array;
  readonly stamp: bigint;
  readonly index: number;
  /** A value as in core/value.ts. */
  readonly body: Uint8Array;
  /** The writer that has restored it. Only that writer vouches for the rest. */
  readonly restorer?: Uint8Array;
};

/** An item in a checkpoint, which has the same writer. */
type CheckpointItem = Omit<LogItem, "writer">;

const itemTag = domainTag("coterie/log-item");

export function logKeyRef(namespace: string, key: string): KeyRef {
  return { namespace, class: mergeClasses.appendOnly, type: logType, key };
}

export function logAppend(key: string, value: Value): DeferredWrite {
  return logAppends(key, [value])[0]!;
}

/** As `logAppend` for each value. The epoch is read once per batch, since that may load a large checkpoint. */
export function logAppends(key: string, values: readonly Value[]): DeferredWrite[] {
  const keyRef = { class: mergeClasses.appendOnly, type: logType, key };
  const overhead = encodeUtf8(key).length + entryOverheadBytesMax;
  return values.map((value) => {
    const body = encodeValue(value);
    const make: DeferredWrite["make"] = (live, { writer }, earlier) => {
      const epoch = earlier ? earlier.epoch : epochField(logEpoch(live, writer));
      return { ...keyRef, body, epoch };
    };
    return { ...keyRef, bytes: body.length + overhead, make };
  });
}

function logEpoch(live: KeyEntries, writer: Uint8Array): bigint {
  const [last] = live.select(lastItemOf(writer));
  return epochOf(last ? [last] : live);
}

/** Opens an epoch without items. */
export function logDelete(key: string): DeferredWrite {
  const make: DeferredWrite["make"] = (live, { stamp }) => {
    if (!anyBody(live)) return undefined;
    return { class: mergeClasses.appendOnly, type: logType, key, epoch: stamp };
  };
  const bytes = encodeUtf8(key).length + entryOverheadBytesMax;
  return { class: mergeClasses.appendOnly, type: logType, key, bytes, alone: true, make };
}

/** Returns the keys of logs with items, in order. */
export function listLogs(state: State, namespace: string, options: PageOptions): Page<string> {
  const space = { namespace, class: mergeClasses.appendOnly, type: logType };
  return listKeys(state, space, options, (key, live) => (anyBody(live) ? key : undefined));
}

/** Returns the item of a live entry, or those of a checkpoint. Missing and malformed bodies have none. */
export function itemsOf(row: Omit<ReadEntry, "hash">): LogItem[] {
  const entry = decodeEntry(row.encoded);
  const { body } = entry;
  const { writer, stamp, index, range } = row;
  if (body === undefined) return [];
  if (range === undefined) return [{ writer, stamp, index, body }];
  const origin = originOf(entry);
  if (origin === undefined || origin.length < writerBytes)
    return decodeLogCheckpoint(body, range).map((listed) => ({ writer, ...listed }));
  // The origin also has the end of a body that was too long for the entry.
  const original = origin.slice(0, writerBytes);
  const items = decodeLogCheckpoint(concatBytes(body, origin.subarray(writerBytes)), range);
  return items.map((listed) => ({ writer: original, restorer: writer, ...listed }));
}

/** Compares by the order of the log. Returns 0 for the same item. */
export function compareItems(a: LogItem, b: LogItem): number {
  if (a.stamp !== b.stamp) return a.stamp < b.stamp ? -1 : 1;
  const order = compareBytes(a.writer, b.writer) || a.index - b.index;
  if (order !== 0 || equals(a.body, b.body)) return order;
  return compareBytes(itemHash(a), itemHash(b));
}

export function itemHash({ writer, stamp, index, body }: LogItem): Uint8Array {
  const out = new BinaryWriter().bytes(itemTag).bytes(writer).u64(stamp).u16(index).bytes(body);
  return sha256(out.finish());
}

/** The items must be in order. */
export function encodeLogCheckpoint(items: readonly CheckpointItem[]): Uint8Array {
  const out = new BinaryWriter();
  for (const { stamp, index, body } of items) out.u64(stamp).u16(index).prefixed(body);
  return out.finish();
}

/** Returns the size of one item in a checkpoint. */
export function checkpointItemBytes(bodyBytes: number): number {
  return 8 + 2 + (bodyBytes < 128 ? 1 : bodyBytes < 16_384 ? 2 : 3) + bodyBytes;
}

/**
 * Decodes the items of a checkpoint: for each the stamp u64, the index u16, and the body with its length. They must ascend
 * by (stamp, index) and be within the range. Returns no items if the body is malformed.
 */
function decodeLogCheckpoint(body: Uint8Array, { from, to }: TimestampRange): CheckpointItem[] {
  const items: CheckpointItem[] = [];
  const reader = new BinaryReader(body);
  let last = { stamp: 0n, index: 0 };
  try {
    while (reader.remaining > 0) {
      const item = { stamp: reader.u64(), index: reader.u16(), body: readItemBody(reader) };
      const ascends =
        item.stamp > last.stamp || (item.stamp === last.stamp && item.index > last.index);
      const fits = item.stamp >= from && item.stamp <= to && item.index < limits.batchEntriesMax;
      if (!fits || (items.length > 0 && !ascends)) return [];
      items.push(item);
      last = item;
    }
  } catch (error) {
    if (error instanceof CoterieError && error.code === "BAD_FORMAT") return [];
    throw error;
  }
  return items;
}

function readItemBody(reader: BinaryReader): Uint8Array {
  return reader.prefixed(limits.valueBytesMax + 1);
}

/**
 * Writes a checkpoint of this writer's next items after its last one, as many as fit, unless there are too few. It reads no
 * others, so the cost does not grow with the log.
 *
 * Items that are too large for a checkpoint stay as they are. `onStep` gets the timestamp up to which nothing is left to do,
 * to be passed as `after` the next time; undefined if there are too few items.
 */
export function logCompact(
  key: string,
  after = 0n,
  onStep: (doneTo: bigint | undefined) => void = () => undefined,
): DeferredWrite {
  const bytes = crdtLimits.logCheckpointBytesMax + encodeUtf8(key).length + entryOverheadBytesMax;
  const make: DeferredWrite["make"] = (live, { writer, stamp }) => {
    const [last] = live.select({ rows: "checkpoints", writer, reverse: true, limit: 1 });
    const end = last?.range?.to ?? 0n;
    const isUsable = after > end && after < stamp; // timestamps go back when a wrong clock is corrected
    const from = (isUsable ? after : end) + 1n;
    const rows = live.select({ rows: "items", writer, from });
    const { items, doneTo } = nextRun(rows, live.restarts?.() ?? []);
    onStep(doneTo);
    const [first] = items;
    if (first === undefined || doneTo === undefined) return undefined;
    const body = encodeLogCheckpoint(items);
    const range = { from: first.stamp, to: doneTo };
    invariant(
      listsAll(body, range, live, writer),
      "a log's checkpoint lists all the items that it replaces",
    );
    const epoch = epochField(logEpoch(live, writer));
    return { class: mergeClasses.appendOnly, type: logType, key, body, epoch, range };
  };
  const keyRef = { class: mergeClasses.appendOnly, type: logType, key };
  return { ...keyRef, bytes, alone: true, reservesStamp: true, make };
}

/** Reads a checkpoint as other members will, and counts the writer's rows in its range. */
function listsAll(
  body: Uint8Array,
  range: TimestampRange,
  live: KeyEntries,
  writer: Uint8Array,
): boolean {
  const [checkpoint] = live.select({ rows: "checkpoints", writer, ...range });
  const items = [...live.select({ rows: "items", writer, ...range })].filter(hasBody);
  return checkpoint === undefined && decodeLogCheckpoint(body, range).length === items.length;
}

/**
 * Returns the first items in a row that are worth a checkpoint, with the timestamp of the last. It passes over others, up to
 * about `limits.batchBytesMax` at a time. A restart ends the row, since it may have been a rollback.
 */
function nextRun(
  rows: Iterable<LiveEntry>,
  restarts: readonly bigint[],
): {
  items: readonly CheckpointItem[];
  doneTo: bigint | undefined;
} {
  let run: CheckpointItem[] = [];
  let [bytes, passedBytes] = [0, 0];
  const isWorthwhile = (): boolean =>
    run.length >= crdtLimits.logCheckpointItemsMin && bytes <= crdtLimits.logCheckpointBytesMax;
  for (const group of groupsOf(rows)) {
    const size = group.reduce((sum, item) => sum + checkpointItemBytes(item.body.length), 0);
    const { stamp } = group[0]!;
    const previous = run.at(-1)?.stamp ?? stamp;
    const fits =
      !restarts.some((restart) => previous <= restart && restart < stamp) &&
      run.length + group.length <= crdtLimits.logCheckpointItemsMax &&
      bytes + size <= crdtLimits.logCheckpointBytesMax;
    if (!fits) {
      const doneTo = run.at(-1)?.stamp;
      if (isWorthwhile()) return { items: run, doneTo };
      passedBytes += bytes;
      if (passedBytes > limits.batchBytesMax) return { items: [], doneTo };
      [run, bytes] = [[], 0];
    }
    for (const item of group) run.push(item);
    bytes += size;
  }
  return isWorthwhile()
    ? { items: run, doneTo: run.at(-1)?.stamp }
    : { items: [], doneTo: undefined };
}

/** Groups a writer's items by batch. Those of one batch have the same timestamp, so a range includes all or none of them. */
function* groupsOf(rows: Iterable<LiveEntry>): Generator<readonly CheckpointItem[]> {
  let group: CheckpointItem[] = [];
  for (const { encoded, stamp, index } of rows) {
    const { body } = decodeEntry(encoded);
    if (body === undefined) continue;
    if (group.length > 0 && group[0]?.stamp !== stamp) {
      yield group;
      group = [];
    }
    group.push({ stamp, index, body });
  }
  if (group.length > 0) yield group;
}

/** The position of an item in a log. */
export type LogPosition = Pick<LogItem, "writer" | "stamp" | "index">;

/** Returns a text like `018cc251f4000000-<80 hexadecimal digits>-0001`, which sorts like the position. */
export function formatPosition({ stamp, writer, index }: LogPosition): string {
  const bytes = new BinaryWriter().u64(stamp).bytes(writer).u16(index).finish();
  const [at, by] = [8, 8 + writerBytes];
  return [bytes.slice(0, at), bytes.slice(at, by), bytes.slice(by)]
    .map((each) => each.toHex())
    .join("-");
}

/** Throws `BAD_CURSOR`. */
export function parsePosition(text: string): LogPosition {
  if (!/^[0-9a-f]{16}-[0-9a-f]{80}-[0-9a-f]{4}$/.test(text)) {
    throw new CoterieError("BAD_CURSOR", "this is not a valid log position");
  }
  const reader = new BinaryReader(fromHex(text.replaceAll("-", "")));
  return { stamp: reader.u64(), writer: reader.bytes(writerBytes), index: reader.u16() };
}

/** Returns a text that identifies a position, and is cheaper than `formatPosition`. */
export function positionId({ stamp, writer, index }: LogPosition): string {
  return `${bytesKey(writer)}${stamp.toString(36)} ${index}`;
}

function comparePositions(a: LogPosition, b: LogPosition): number {
  if (a.stamp !== b.stamp) return a.stamp < b.stamp ? -1 : 1;
  return compareBytes(a.writer, b.writer) || a.index - b.index;
}

export type LogPageSize = { readonly items: number; readonly bytes: number };

/** Yields all items in order. Each page is read in one go, so writes and checkpoints may come between pages. */
export function* logPages(state: State, keyRef: KeyRef, size: LogPageSize): Generator<LogItem[]> {
  for (let page = logPage(state, keyRef, size); page.length > 0;) {
    yield page;
    page = logPage(state, keyRef, size, page.at(-1));
  }
}

/** Returns the first items after another. Each writer's entries are read until they are beyond the page. */
function logPage(state: State, keyRef: KeyRef, size: LogPageSize, after?: LogItem): LogItem[] {
  let page: LogItem[] = [];
  let bytes = 0;
  /** The first item that did not fit. */
  let end: LogItem | undefined;
  const isWithin = (item: LogItem): boolean =>
    (after === undefined || compareItems(item, after) > 0) &&
    (end === undefined || compareItems(item, end) < 0);
  const trim = (): void => {
    const sorted = page.toSorted(compareItems);
    [page, bytes] = [[], 0];
    for (const item of sorted) {
      if (page.length > 0 && compareItems(item, page.at(-1)!) === 0) continue;
      if (page.length >= size.items || bytes >= size.bytes) return void (end = item);
      page.push(item);
      bytes += item.body.length;
    }
  };
  for (const rows of ["checkpoints", "items"] as const) {
    for (const writer of writersOf(state.reader(keyRef.namespace, keyRef.type), keyRef, rows)) {
      for (const row of state.live(keyRef, { rows, writer, from: after?.stamp ?? 0n })) {
        if (end !== undefined && (row.range?.from ?? row.stamp) > end.stamp) break;
        for (const item of itemsOf(row).filter(isWithin)) {
          page.push(item);
          bytes += item.body.length;
        }
        if (page.length > 1.25 * size.items || bytes > 2 * size.bytes) trim();
      }
    }
  }
  trim();
  return page;
}

export type TailOptions = {
  readonly limit: number;
  /** Size of all bodies. One item is returned even if it is larger. */
  readonly bytesMax: number;
  /** Returns only items before this position. */
  readonly before?: LogPosition | undefined;
  /** Ignores entries with later revisions. */
  readonly arrivedBy?: bigint | undefined;
};

/**
 * Adds the entries that can have the last items of a log, without reading the others. Each writer's entries are read backwards
 * until they are before the tail. Yields after each entry, so that the caller can give way to other work.
 */
export function* readLogTail(state: State, keyRef: KeyRef, tail: LogTail): Generator<void> {
  for (const rows of ["items", "checkpoints"] as const) {
    for (const writer of writersOf(state.reader(keyRef.namespace, keyRef.type), keyRef, rows)) {
      for (const row of entriesBackwards(state, keyRef, { rows, writer }, tail.before?.stamp)) {
        yield;
        if (!tail.add(row)) break;
      }
    }
  }
}

/** Yields the items after each writer's last checkpoint. No others will be in its next one. */
export function* uncompactedEntries(state: State, keyRef: KeyRef): Generator<LiveEntry> {
  for (const writer of writersOf(state.reader(keyRef.namespace, keyRef.type), keyRef, "items")) {
    const [last] = state.live(keyRef, { rows: "checkpoints", writer, reverse: true, limit: 1 });
    const from = (last?.range?.to ?? 0n) + 1n;
    yield* state.live(keyRef, { rows: "items", writer, from });
  }
}

/** Yields a writer's entries with items up to a timestamp, the latest first. */
function* entriesBackwards(
  state: State,
  keyRef: KeyRef,
  of: Pick<EntryFilter, "rows" | "writer">,
  to: bigint | undefined,
): Generator<LiveEntry> {
  if (to === undefined || of.rows === "items") {
    yield* state.live(keyRef, { ...of, to, reverse: true });
    return;
  }
  // checkpoints are sorted by the ends of their ranges, and so also by the starts
  for (const row of state.live(keyRef, { ...of, from: to })) {
    if (row.range === undefined || row.range.from > to) break;
    yield row;
  }
  yield* state.live(keyRef, { ...of, to: to - 1n, reverse: true });
}

/** Collects the last items of a log from its live entries, in any order and with bounded memory. */
export class LogTail {
  readonly #options: TailOptions;
  #items: LogItem[] = [];
  #bytes = 0;
  /** Items before this one are ignored. */
  #floor: LogItem | undefined;
  #cut = false;

  constructor(options: TailOptions) {
    this.#options = options;
  }

  get before(): LogPosition | undefined {
    return this.#options.before;
  }

  /** Returns false if all items of the entry are before the tail. */
  add(row: LiveEntry): boolean {
    const { before, limit, bytesMax, arrivedBy } = this.#options;
    const isBefore = (row.range?.to ?? row.stamp) < (this.#floor?.stamp ?? 0n);
    if (isBefore || limit === 0) return false;
    if (arrivedBy !== undefined && row.revision > arrivedBy) return true;
    for (const item of itemsOf(row)) {
      if (before !== undefined && comparePositions(item, before) >= 0) continue;
      if (this.#floor !== undefined && compareItems(item, this.#floor) < 0) continue;
      this.#items.push({ ...item, body: item.body.slice() }); // a view would keep the whole checkpoint in memory
      this.#bytes += item.body.length;
    }
    if (this.#items.length > 2 * limit || this.#bytes > 2 * bytesMax) this.#trim();
    return true;
  }

  /** Returns the items, the oldest first. `isWhole` is false if there are older ones. */
  finish(): { items: readonly LogItem[]; isWhole: boolean } {
    this.#trim();
    return { items: this.#items, isWhole: !this.#cut };
  }

  #trim(): void {
    const { limit, bytesMax } = this.#options;
    const sorted = this.#items.toSorted(compareItems);
    const distinct = sorted.filter(
      (item, at) => at === 0 || compareItems(item, sorted[at - 1]!) > 0,
    );
    const kept: LogItem[] = [];
    let bytes = 0;
    for (const item of distinct.toReversed()) {
      const fits =
        kept.length < limit && (kept.length === 0 || bytes + item.body.length <= bytesMax);
      if (!fits) break;
      kept.push(item);
      bytes += item.body.length;
    }
    if (kept.length < distinct.length) {
      this.#cut = true;
      this.#floor = kept.at(-1);
    }
    this.#items = kept.toReversed();
    this.#bytes = bytes;
  }
}
