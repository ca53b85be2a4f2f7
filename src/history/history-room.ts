/**
 * Decides which versions leave the history. All expire by age. Room is made in this order:
 *
 * | Queue  | Has                                                          | Gives way                                             |
 * |--------|--------------------------------------------------------------|-------------------------------------------------------|
 * | recent | every new version                                            | first, down to a tenth of the size limit              |
 * | last   | the last copies that have left `recent`: what was deleted    | then                                                  |
 * | large  | erasures of over half the size limit, which are not charged  | to each other at the state's quota, or to a full disk |
 *
 * A laptop can boot with a clock that is behind its last write. Nobody knows when it erases something then, so such a version is *undated*.
 * Its days begin when it has reached the head of its queue, and the clock has caught up.
 */
import { BinaryReader, BinaryWriter } from "../core/codec.ts";
import { freeingSpace } from "../core/headroom.ts";
import type { Clock, Store, StoreWriter } from "../core/ports.ts";
import { metaKey, tables } from "../state/storage/tables.ts";
import { HistoryQueue, type Queued, type QueueRow } from "./history-queue.ts";
import { removeVersion } from "./history-rows.ts";

export type HistoryLimits = { readonly ageMs: number; readonly bytes: number };

export type HistoryDeps = {
  readonly store: Store;
  readonly quotaBytes?: (() => number) | undefined;
};

type RoomDeps = HistoryDeps & {
  /** Takes the key of a version's row. */
  readonly isLastCopy: (key: Uint8Array) => boolean;
};

/** One transaction takes this many rows from a queue: some milliseconds. */
const rowsAtOnce = 256;
/** A position in all queues together has the number of its queue above this. */
const queueSpan = 2 ** 46;
/** The bit in `replacedMs` of an undated version. The other bits have the time of the clock's last write. */
const undated = 2 ** 47;
/** A smaller error of the clock takes little from the days of history. */
const behindMsMin = 3_600_000;
const sinceKey = Uint8Array.of(tables.history);

export class HistoryRoom {
  limits: HistoryLimits = { ageMs: 0, bytes: 0 };
  /** Without it, no version is undated. */
  clock: Pick<Clock, "wallMs"> | undefined;
  readonly #deps: RoomDeps;
  readonly #recent: HistoryQueue;
  readonly #last: HistoryQueue;
  readonly #large: HistoryQueue;

  constructor(deps: RoomDeps) {
    this.#deps = deps;
    this.#recent = new HistoryQueue(deps.store, Uint8Array.of(tables.historyQueue));
    this.#last = new HistoryQueue(deps.store, metaKey("history/1/last/"));
    this.#large = new HistoryQueue(deps.store, metaKey("history/1/large/"));
  }

  /** New versions come last, so that a reader of `rows` can continue later. */
  get #queues(): HistoryQueue[] {
    return [this.#large, this.#last, this.#recent];
  }

  get isOn(): boolean {
    return this.limits.ageMs > 0 && this.limits.bytes > 0;
  }

  get bytes(): number {
    return this.#large.bytes + this.#chargedBytes;
  }

  get #chargedBytes(): number {
    return this.#last.bytes + this.#recent.bytes;
  }

  /** Every version that was replaced here at or after this time is kept. Unix ms. */
  get completeSinceMs(): number {
    const row = this.#deps.store.get(sinceKey);
    return row === undefined ? Infinity : new BinaryReader(row).u48();
  }

  setCompleteSince(tx: StoreWriter, ms: number): void {
    if (ms === Infinity) tx.remove(sinceKey);
    else tx.put(sinceKey, new BinaryWriter().u48(Math.floor(ms)).finish());
  }

  start(limits: HistoryLimits): void {
    this.limits = limits;
    for (const queue of this.#queues) queue.findEnds();
  }

  /** `erasureBytes` is the size of the whole erasure that the version is a part of. */
  add(tx: StoreWriter, dated: Queued, erasureBytes = 0): void {
    const isBehind = dated.replacedMs > (this.clock?.wallMs() ?? Infinity) + behindMsMin;
    const queued = isBehind ? { ...dated, replacedMs: undated + dated.replacedMs } : dated;
    if (erasureBytes > this.limits.bytes / 2) {
      this.#large.push(tx, queued);
      const bytesMax = this.#deps.quotaBytes?.() ?? Infinity;
      const isOlder = ({ replacedMs }: QueueRow): boolean => replacedMs !== queued.replacedMs;
      this.#drain(tx, this.#large, (row) => this.#large.bytes > bytesMax && isOlder(row));
      return;
    }
    this.#recent.push(tx, queued);
    // It frees a little more than needed, so that few writes pay for it.
    if (this.#chargedBytes > this.limits.bytes) this.#shrink(tx, 0.99 * this.limits.bytes);
  }

  /** Removes some of what is over the limits. Returns true if more may be. Throws errors of the store. */
  prune(nowMs: number): boolean {
    const { store } = this.#deps;
    this.start(this.limits);
    if (this.bytes === 0) return false;
    const beforeMs = this.isOn ? nowMs - this.limits.ageMs : Infinity;
    const isDiskFull = store.spaceProblem?.() !== undefined;
    const expire = (tx: StoreWriter, queue: HistoryQueue): boolean =>
      this.#drain(
        tx,
        queue,
        (row) => row.replacedMs < beforeMs || (isDiskFull && queue === this.#large),
      );
    return store.transaction(
      (tx) =>
        this.#queues.some((queue) => expire(tx, queue) || this.#date(tx, queue, nowMs)) ||
        this.#shrink(tx, this.limits.bytes),
      freeingSpace,
    );
  }

  /** Yields the rows of all queues from a position, with positions that ascend across the queues. */
  *rows(from: number): Generator<QueueRow> {
    for (const [number, queue] of this.#queues.entries()) {
      const start = number * queueSpan;
      if (from >= start + queueSpan) continue;
      for (const row of queue.rows(Math.max(0, from - start)))
        yield { ...row, position: start + row.position, replacedMs: row.replacedMs % undated };
    }
  }

  /** Returns the row that has this one of the `bytes`. */
  rowAt(offset: number): QueueRow | undefined {
    let rest = offset;
    for (const queue of this.#queues) {
      if (rest < queue.bytes) return queue.rowAt(rest);
      rest -= queue.bytes;
    }
    return undefined;
  }

  /** Gives the undated versions at the head of a queue the time now. Returns true if there may be more. */
  #date(tx: StoreWriter, queue: HistoryQueue, nowMs: number): boolean {
    let rows = 0;
    for (const row of queue.rows().take(rowsAtOnce).toArray()) {
      if (row.replacedMs < undated || row.replacedMs - undated > nowMs) break;
      queue.shift(tx, row);
      queue.push(tx, { ...row, replacedMs: Math.floor(nowMs) });
      rows++;
    }
    return rows === rowsAtOnce;
  }

  #shrink(tx: StoreWriter, bytesMax: number): boolean {
    const isOver = (): boolean => this.#chargedBytes > bytesMax;
    const canSpare = (): boolean => isOver() && this.#recent.bytes > this.limits.bytes / 10;
    return (
      this.#drain(tx, this.#recent, canSpare, this.#last) || this.#drain(tx, this.#last, isOver)
    );
  }

  /** Drops the oldest rows while `mustGo` says so, but moves last copies to `refuge`. Returns true if it has stopped early. */
  #drain(
    tx: StoreWriter,
    queue: HistoryQueue,
    mustGo: (row: QueueRow) => boolean,
    refuge?: HistoryQueue,
  ): boolean {
    let [rows, sinceMs] = [0, 0];
    for (const row of queue.rows()) {
      if (rows === rowsAtOnce || !mustGo(row)) break;
      rows++;
      queue.shift(tx, row);
      if (refuge !== undefined && this.#deps.isLastCopy(row.key)) refuge.push(tx, row);
      else {
        removeVersion(tx, row.key);
        sinceMs = Math.max(sinceMs, (row.replacedMs % undated) + 1);
      }
    }
    if (sinceMs > this.completeSinceMs) this.setCompleteSince(tx, sinceMs);
    return rows === rowsAtOnce;
  }
}
