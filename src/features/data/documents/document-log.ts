/**
 * Follows the entries of one document in the store, so that a read costs what has changed since the last one. It keeps the totals and
 * the *recent* updates. A new entry that belongs among older ones, or deletes the document, makes it start again.
 */
import { equals } from "uint8arrays/equals";
import { bytesKey } from "../../../core/codec.ts";
import { createYielder } from "../../../core/concurrency.ts";
import type { Clock } from "../../../core/ports.ts";
import { comparePieces, type DocPiece } from "../../../crdt/text.ts";
import { type Change, changesOfKey } from "../../../state/change-feed.ts";
import type { State } from "../../../state/state.ts";
import type { EntryFilter, LiveEntry } from "../../../state/storage/live-entries.ts";
import type { KeyRef } from "../../../state/storage/tables.ts";
import { checkReadable, type DocLoad, memoryBytesOf } from "./document-load.ts";
import { documentLimits } from "./limits.ts";
import { type DocUpdates, type OwnDocEntry, readUpdateRow } from "./updates.ts";

type LogEntry = OwnDocEntry &
  Omit<DocLoad, "entries"> & { readonly writer: Uint8Array; readonly isRefused: boolean };

/** Lets the event loop turn now and then. */
type Breathe = () => Promise<void>;

/** Attempts that a deletion may interrupt. After them the document is read in one slice. */
const readAttemptsMax = 8;
const changesPerPage = 256;
/** Reading one change of the store costs about as much as reading an entry, or so many bytes of one. */
const bytesPerChange = 4_096;

export class DocumentLog {
  readonly #state: State;
  readonly #keyRef: KeyRef;
  readonly #clock: Clock;
  /** Of the state's corrections of timestamps, which remove entries unannounced. */
  readonly #moves: number;
  readonly #sums = { epoch: 0n, entries: 0, bytes: 0, memoryBytes: 0, refused: 0, stamp: 0n };
  /** Entries up to this revision are counted. */
  #revision = 0n;
  /** The recent updates are those from this timestamp on, and `#skipped` come before them. */
  #floor = 0n;
  #skipped = 0;
  #pieces: DocPiece[] = [];
  /** Those that have only recent updates. */
  #entries: LogEntry[] = [];

  private constructor(state: State, clock: Clock, keyRef: KeyRef) {
    this.#state = state;
    this.#clock = clock;
    this.#keyRef = keyRef;
    this.#moves = state.author.unshared.moveCount;
  }

  /** Reads the whole document, so all its updates count as recent until `trim`. Throws `TOO_LARGE`. */
  static async open(state: State, clock: Clock, keyRef: KeyRef): Promise<DocumentLog> {
    for (let attempt = 0; ; attempt++) {
      const log = new DocumentLog(state, clock, keyRef);
      const breathe = attempt < readAttemptsMax ? createYielder(clock) : () => Promise.resolve();
      if (await log.#catchUp(breathe)) return log;
    }
  }

  /** Reads the new entries, and returns this log or its replacement. Throws `TOO_LARGE`. */
  async update(): Promise<DocumentLog> {
    const continues = await this.#catchUp(createYielder(this.#clock));
    return continues ? this : DocumentLog.open(this.#state, this.#clock, this.#keyRef);
  }

  /** `writer` is that of this node's next edit. */
  view(writer: Uint8Array): DocUpdates {
    const [pieces, skipped] = [this.#pieces, this.#skipped];
    const own = this.#entries.filter((entry) => equals(entry.writer, writer));
    return { ...this.#sums, pieces, skipped, writer, own, exists: skipped + pieces.length > 0 };
  }

  /** Forgets all but the last updates, and returns the number of those before them. */
  trim(): number {
    const { docRecentUpdatesMax, docRecentBytesMax } = documentLimits;
    const pieces = this.#pieces;
    let bytes = 0;
    const lastOld = pieces.findLast(({ update }, index) => {
      bytes += update.length;
      return bytes > docRecentBytesMax || pieces.length - index > docRecentUpdatesMax;
    });
    if (lastOld === undefined) return this.#skipped;
    this.#floor = lastOld.stamp + 1n;
    this.#pieces = pieces.filter(({ stamp }) => stamp >= this.#floor);
    this.#entries = this.#entries.filter((entry) => firstStampOf(entry) >= this.#floor);
    this.#skipped += pieces.length - this.#pieces.length;
    return this.#skipped;
  }

  /**
   * Finds new entries in the change feed, or among all of the document's if those are fewer. A scan misses what changes meanwhile, so
   * the feed always has the last word. Returns false if the log must start again.
   */
  async #catchUp(breathe: Breathe): Promise<boolean> {
    const { entries, bytes } = this.#sums;
    let changesLeft = entries + Math.floor(bytes / bytesPerChange);
    for (let last = this.#state.revision(); this.#revision < last; last = this.#state.revision()) {
      if (changesLeft > 0) {
        const limit = Math.min(changesLeft, changesPerPage);
        if (!(await this.#readFeed(limit, breathe))) return false;
        changesLeft -= limit;
      } else {
        if (!(await this.#add(this.#state.live(this.#keyRef), last, breathe))) return false;
        changesLeft = Infinity;
      }
    }
    return this.#moves === this.#state.author.unshared.moveCount;
  }

  #readFeed(limit: number, breathe: Breathe): Promise<boolean> {
    const page = this.#state.feedPage(this.#revision, { ...changesOfKey(this.#keyRef), limit });
    return this.#add(this.#rowsAt(page.changes), page.through, breathe);
  }

  /** The feed lacks the hashes of its entries. */
  *#rowsAt(changes: readonly Change[]): Generator<LiveEntry> {
    const filters = new Map<string, EntryFilter>();
    for (const { writer, stamp, range } of changes) {
      const [rows, at] = [range ? "checkpoints" : "items", range?.to ?? stamp] as const;
      filters.set(`${rows} ${at} ${bytesKey(writer)}`, { rows, writer, from: at, to: at });
    }
    for (const filter of filters.values()) yield* this.#state.live(this.#keyRef, filter);
  }

  /** Adds those of the rows that are new, up to a revision. Returns false if the log must start again. */
  async #add(rows: Iterable<LiveEntry>, upTo: bigint, breathe: Breathe): Promise<boolean> {
    const sums = { ...this.#sums };
    const added: LogEntry[] = [];
    for (const row of rows) {
      if (row.revision > this.#revision && row.revision <= upTo) {
        const { epoch, entry } = readEntry(row);
        if (sums.entries > 0 && epoch !== sums.epoch) return false;
        if (firstStampOf(row) < this.#floor) return false;
        sums.epoch = epoch;
        if (row.stamp > sums.stamp) sums.stamp = row.stamp;
        added.push(entry);
        count(sums, entry, 1);
        checkReadable(sums);
      }
      await breathe();
    }
    const pieces = await sortedPieces(added, breathe);
    Object.assign(this.#sums, sums);
    this.#remove(replacedBy(added, this.#entries));
    this.#entries = this.#entries.concat(added);
    // Most new updates belong at or near the end.
    const [first] = pieces;
    const at = this.#pieces.findLastIndex((each) => !first || comparePieces(each, first) < 0) + 1;
    const later = this.#pieces.slice(at);
    const merged = later.length === 0 ? pieces : later.concat(pieces).toSorted(comparePieces);
    this.#pieces = this.#pieces.slice(0, at).concat(merged);
    this.#revision = upTo;
    await breathe();
    return true;
  }

  #remove(entries: ReadonlySet<LogEntry>): void {
    if (entries.size === 0) return;
    for (const entry of entries) count(this.#sums, entry, -1);
    const gone = new Set(entries.values().flatMap(({ pieces }) => pieces));
    this.#pieces = this.#pieces.filter((piece) => !gone.has(piece));
    this.#entries = this.#entries.filter((entry) => !entries.has(entry));
  }
}

function firstStampOf({ range, stamp }: Pick<OwnDocEntry, "range" | "stamp">): bigint {
  return range?.from ?? stamp;
}

/** Copies the row's bytes, since a view would keep its whole batch or slab in memory. */
function readEntry(row: LiveEntry): { epoch: bigint; entry: LogEntry } {
  const { stamp, index, range } = row;
  const writer = new Uint8Array(row.writer);
  const copies = { writer, hash: new Uint8Array(row.hash), encoded: new Uint8Array(row.encoded) };
  const { epoch, found } = readUpdateRow({ stamp, index, range, ...copies });
  const [pieces, isRefused] = [found ?? [], found === undefined];
  const [bytes, memoryBytes] = [row.encoded.length, memoryBytesOf(pieces)];
  return { epoch, entry: { writer, stamp, range, pieces, bytes, memoryBytes, isRefused } };
}

function count(
  sums: Record<keyof DocLoad | "refused", number>,
  entry: LogEntry,
  sign: 1 | -1,
): void {
  sums.entries += sign;
  sums.bytes += sign * entry.bytes;
  sums.memoryBytes += sign * entry.memoryBytes;
  if (entry.isRefused) sums.refused += sign;
}

/** Returns the old entries that lie within new checkpoints of their writers. */
function replacedBy(added: readonly LogEntry[], old: readonly LogEntry[]): Set<LogEntry> {
  const checkpoints = old.length === 0 ? [] : added.filter(({ range }) => range !== undefined);
  if (checkpoints.length === 0) return new Set();
  const byWriter = Map.groupBy(checkpoints, ({ writer }) => bytesKey(writer));
  const isReplaced = (entry: LogEntry): boolean => {
    const [from, to] = [firstStampOf(entry), entry.range?.to ?? entry.stamp];
    const ofWriter = byWriter.get(bytesKey(entry.writer)) ?? [];
    return ofWriter.some(({ range }) => range!.from <= from && range!.to >= to);
  };
  return new Set(old.filter(isReplaced));
}

/** Sorts about a day's updates at a time, since ten years' would block the event loop. */
async function sortedPieces(entries: readonly LogEntry[], breathe: Breathe): Promise<DocPiece[]> {
  const all = entries.flatMap(({ pieces }) => pieces);
  if (all.length < 2) return all;
  const days = [...Map.groupBy(all, ({ stamp }) => Number(stamp >> 42n))];
  const sorted: DocPiece[][] = [];
  for (const [, pieces] of days.toSorted(([a], [b]) => a - b)) {
    sorted.push(pieces.toSorted(comparePieces));
    await breathe();
  }
  return sorted.flat();
}
