/**
 * Range-based set reconciliation (A. Meyer, "Range-Based Set Reconciliation", 2023) with the message format, the buckets and
 * the frame limit of Negentropy (github.com/hoytech/negentropy).
 *
 * Both sides compare fingerprints of ranges. A range that differs is split into 16 ranges with a fingerprint each, or listed by
 * ids if it has fewer than 32 items. The responder answers each message at once (`respond`). The initiator takes two steps:
 * `readResponse` finds what either side lacks in the listed ranges; after those entries are transferred, `nextMessage` compares
 * the remaining, older ranges with the state as it is then.
 *
 * A message that reaches its limit of bytes or of reading ends with one fingerprint for everything that is left. The other side
 * splits that range, so no message costs more than a bounded amount of work.
 */
import { equals } from "uint8arrays/equals";
import type { SlicedWork } from "../core/concurrency.ts";
import type { Bound, Replica, SyncItem } from "../core/ports.ts";
import { syncLimits } from "./limits.ts";
import type { Range } from "./shard-task.ts";
import {
  compareBounds,
  decodeMessage,
  fingerprintOf,
  idKey,
  laterBound,
  MessageWriter,
  minimalBound,
  type Summary,
} from "./negentropy.ts";
import { endBound } from "../state/storage/tables.ts";
import { RangeReader, summaryOf } from "./range-reader.ts";

const bucketCount = 16;
/** Up to this size, a range is split by reading all its items, which is cheaper than an index lookup per bucket. */
const scanItems = 2_048;
/** Upper bound of a split range (16 fingerprints or 31 ids) and the closing fingerprint. */
const splitBytesMax = 1_300;
/** About 200 ms of reading, in slices. */
const messageRowsMax = 200_000;

/** What to reconcile: entries of one shard from `lower` on, in messages of at most `bytesMax`. */
export type ReconcileScope = {
  readonly replica: Replica;
  readonly shard: string;
  readonly lower: Bound;
  /** At least 4,096, as in the reference. */
  readonly bytesMax: number;
};

/** A range still to be compared with the peer's fingerprint; without a fingerprint it is known to differ. */
export type OpenRange = {
  readonly from: Bound;
  readonly to: Bound;
  readonly fingerprint: Uint8Array | undefined;
};

/** An id that only the peer has, with its index among all ids in the response. */
export type NeededId = { readonly id: Uint8Array; readonly index: number };

export type Differences = {
  readonly needIds: readonly NeededId[];
  /** Items that the peer does not have. */
  readonly haveItems: readonly SyncItem[];
  readonly openRanges: readonly OpenRange[];
};

export function* firstMessage(scope: ReconcileScope): SlicedWork<Uint8Array> {
  const composer = new MessageComposer(scope);
  const whole = composer.reader.summary(scope.lower, endBound);
  yield* composer.split(scope.lower, endBound, whole);
  return composer.finish();
}

/** A message that lists the local ids in a range, up to `itemsMax`. */
export function listingMessage(
  scope: ReconcileScope,
  { from, to }: Range,
  itemsMax: number,
): Uint8Array {
  const composer = new MessageComposer(scope);
  const items = composer.reader.items(from, to, itemsMax + 1);
  const [last, next] = [items[itemsMax - 1], items[itemsMax]];
  composer.ids(from, last && next ? minimalBound(last, next) : to, items.slice(0, itemsMax));
  return composer.finish();
}

/** `message` has no ranges if nothing differs; `listed` are the items whose ids it lists. */
export type ResponseMessage = {
  readonly message: Uint8Array;
  readonly listed: readonly SyncItem[];
};

/** The responder's side. Throws `BAD_FORMAT`. */
export function* respond(scope: ReconcileScope, message: Uint8Array): SlicedWork<ResponseMessage> {
  const composer = new MessageComposer(scope);
  for (const range of decodeMessage(message)) {
    yield* composer.reader.pause();
    const from = laterBound(range.from, scope.lower);
    if (range.mode === "skip" || compareBounds(from, range.to) >= 0) continue;
    const hasRoom =
      range.mode === "ids"
        ? composer.list(from, range.to)
        : yield* composer.compare({ from, to: range.to, fingerprint: range.fingerprint });
    if (!hasRoom) break;
  }
  return { message: composer.finish(), listed: composer.listed };
}

/** The initiator's first step. Ranges with too many local items stay open, although they were listed. Throws `BAD_FORMAT`. */
export function* readResponse(scope: ReconcileScope, message: Uint8Array): SlicedWork<Differences> {
  const reader = new RangeReader(scope.replica, scope.shard);
  const needIds: NeededId[] = [];
  const haveItems: SyncItem[] = [];
  const open: OpenRange[] = [];
  let listedIds = 0;
  let itemsLeft = syncLimits.syncListedItemsMax;
  for (const range of decodeMessage(message)) {
    yield* reader.pause();
    const firstIndex = listedIds;
    if (range.mode === "ids") listedIds += range.ids.length;
    const from = laterBound(range.from, scope.lower);
    if (range.mode === "skip" || compareBounds(from, range.to) >= 0) continue;
    if (range.mode === "fingerprint") {
      open.push({ from, to: range.to, fingerprint: range.fingerprint });
      continue;
    }
    const ours = reader.items(from, range.to, itemsLeft + 1);
    if (ours.length > itemsLeft) {
      open.push({ from, to: range.to, fingerprint: undefined });
      continue;
    }
    itemsLeft -= ours.length;
    const theirs = new Map<string, NeededId>();
    for (const [index, id] of range.ids.entries()) {
      if (!theirs.has(idKey(id))) theirs.set(idKey(id), { id, index: firstIndex + index });
    }
    for (const item of ours) {
      if (!theirs.delete(idKey(item.id))) haveItems.push(item);
    }
    for (const needed of theirs.values()) needIds.push(needed);
  }
  return { needIds, haveItems, openRanges: open };
}

/** The initiator's second step. Returns undefined if no range differs any more. */
export function* nextMessage(
  scope: ReconcileScope,
  open: readonly OpenRange[],
): SlicedWork<Uint8Array | undefined> {
  const composer = new MessageComposer(scope);
  for (const range of open) {
    yield* composer.reader.pause();
    if (!(yield* composer.compare(range))) break;
  }
  return composer.empty ? undefined : composer.finish();
}

/** With more open ranges than this, differences are spread over the whole shard. */
const scatteredRanges = 64;
/** In a smaller shard, another round trip costs more than comparing all ranges at once. */
const deferEntriesMin = 8_192;

/**
 * If there are many open ranges, keeps only those in the newest bucket of the first message that differs, and defers everything
 * older. An entry that was overwritten while a peer was offline causes two differences, one at its new and one at its old
 * position. Once the new entries are transferred, both sides drop the old ones, so these need not be found at all.
 */
export function deferOlder(
  { replica, shard, lower }: ReconcileScope,
  first: Uint8Array,
  open: readonly OpenRange[],
): { readonly newest: readonly OpenRange[]; readonly older: OpenRange | undefined } {
  const isScattered =
    open.length > scatteredRanges &&
    replica.summary(shard, lower, endBound).count >= deferEntriesMin;
  const firstOpen = open[0];
  const bucket = decodeMessage(first).find(
    ({ to }) => firstOpen && compareBounds(firstOpen.from, to) < 0,
  );
  const cut = bucket?.to ?? endBound;
  if (!isScattered || cut.ts === endBound.ts) return { newest: open, older: undefined };
  const newest = open
    .filter(({ from }) => compareBounds(from, cut) < 0)
    .map((range) =>
      compareBounds(range.to, cut) <= 0 ? range : { ...range, to: cut, fingerprint: undefined },
    );
  return { newest, older: { from: cut, to: endBound, fingerprint: undefined } };
}

/** Writes one message within its limits. `compare` and `list` return false if the message is full. */
class MessageComposer {
  readonly reader: RangeReader;
  readonly listed: SyncItem[] = [];
  readonly #out = new MessageWriter();
  readonly #bytesMax: number;

  constructor(scope: ReconcileScope) {
    this.reader = new RangeReader(scope.replica, scope.shard);
    this.#bytesMax = scope.bytesMax;
  }

  get empty(): boolean {
    return this.#out.empty;
  }

  finish(): Uint8Array {
    return this.#out.finish();
  }

  *compare({ from, to, fingerprint }: OpenRange): SlicedWork<boolean> {
    if (this.#isFull) return this.#closeAt(from);
    const summary = this.reader.summary(from, to);
    if (fingerprint !== undefined && equals(fingerprint, fingerprintOf(summary))) return true;
    yield* this.split(from, to, summary);
    return true;
  }

  *split(from: Bound, to: Bound, { count }: Summary): SlicedWork<void> {
    if (count < 2 * bucketCount) this.ids(from, to, this.reader.items(from, to, count));
    else if (count <= scanItems) this.#splitByScan(from, to, this.reader.items(from, to, count));
    else yield* this.#splitByIndex(from, to, count);
  }

  /** Lists the local ids in a range, or as many as fit. */
  list(from: Bound, to: Bound): boolean {
    if (this.#isFull) return this.#closeAt(from);
    const itemsMax = Math.floor((this.#bytesMax - this.#out.length - 200) / 32);
    const items = this.reader.items(from, to, itemsMax + 1);
    const isComplete = items.length <= itemsMax;
    const end = isComplete ? to : minimalBound(items[itemsMax - 1]!, items[itemsMax]!);
    this.ids(from, end, items.slice(0, itemsMax));
    return isComplete || this.#closeAt(end);
  }

  ids(from: Bound, to: Bound, items: readonly SyncItem[]): void {
    for (const item of items) this.listed.push(item);
    this.#out.ids(
      from,
      to,
      items.map(({ id }) => id),
    );
  }

  get #isFull(): boolean {
    return this.#out.length + splitBytesMax > this.#bytesMax || this.reader.rows > messageRowsMax;
  }

  /** Ends the message with one fingerprint for everything from `from` on. */
  #closeAt(from: Bound): false {
    this.#fingerprint(from, endBound, this.reader.summary(from, endBound));
    return false;
  }

  #splitByScan(from: Bound, to: Bound, items: readonly SyncItem[]): void {
    let at = from;
    let index = 0;
    for (const size of bucketSizes(items.length)) {
      const next = index + size;
      const end = next < items.length ? minimalBound(items[next - 1]!, items[next]!) : to;
      this.#fingerprint(at, end, summaryOf(items.slice(index, next)));
      at = end;
      index = next;
    }
  }

  /** The number of entries may change during pauses, so the last bucket always ends at the end of the range. */
  *#splitByIndex(from: Bound, to: Bound, count: number): SlicedWork<void> {
    let at = from;
    for (const [index, size] of bucketSizes(count).entries()) {
      yield* this.reader.pause();
      const pair = index === bucketCount - 1 ? undefined : this.reader.pair(at, size - 1);
      const cut = pair === undefined ? to : minimalBound(...pair);
      const end = compareBounds(cut, to) < 0 ? cut : to;
      this.#fingerprint(at, end, this.reader.summary(at, end));
      if (end === to) return;
      at = end;
    }
  }

  #fingerprint(from: Bound, to: Bound, summary: Summary): void {
    this.#out.fingerprint(from, to, fingerprintOf(summary));
  }
}

/** The first buckets are one larger if the count does not divide evenly. */
function bucketSizes(count: number): number[] {
  const size = Math.floor(count / bucketCount);
  const remainder = count % bucketCount;
  return Array.from({ length: bucketCount }, (_, index) => (index < remainder ? size + 1 : size));
}
