/**
 * *Unshared writes* are those that no other node has yet, so their timestamps can still be corrected. While a node has no contact, nobody
 * can tell it that its clock is ahead, and its writes would overwrite later ones of others. So the store remembers where the writes
 * without contact begin, and after which of them the clock was set forward.
 *
 *     at 10:00, an offline laptop whose clock says 11:00 puts a key
 *     at 10:30, another member puts the same key
 *     at 10:45, the laptop connects, finds its clock an hour ahead, and signs its put again for 10:00; the other put wins
 *
 * Timestamps also occur inside entries: in epochs, causal contexts, checkpoints and records. Those of unshared writes are moved too, so
 * the writes keep their order and everything that they mean to each other. None is moved before what the node knew then.
 */
import { BinaryReader, BinaryWriter } from "../../core/codec.ts";
import { equals } from "uint8arrays/equals";
import { CoterieError } from "../../core/errors.ts";
import { authorBytes } from "../../core/ids.ts";
import { limits } from "../../core/limits.ts";
import type { Store, StoreReader, StoreWriter } from "../../core/ports.ts";
import { predecessorOf, withPredecessor } from "../format/extensions.ts";
import type { HistoryPort } from "../history-port.ts";
import { readBatchRecord } from "../storage/batch-log.ts";
import { decodeBundle, type VerifiedBundle } from "../format/bundle.ts";
import { decodeEntry, type Entry, recordType } from "../format/entry.ts";
import { isRedaction } from "../format/header.ts";
import { type HybridClock, timestampAt, timestampMax, timestampMs } from "../hybrid-clock.ts";
import { extendLifetime } from "../lifetimes.ts";
import type { LiveEntriesWriter } from "../storage/live-entries-writer.ts";
import { metaKeys, putLastStamp, readNumber } from "../storage/metadata.ts";
import type { OwnSpans } from "./own-spans.ts";
import { signRedaction } from "./redactions.ts";
import { itemsWithin } from "../storage/range-index.ts";
import { shardsOf } from "../storage/shards.ts";
import {
  descendingTimestamp,
  fromDescendingTimestamp,
  type KeyRef,
  keyRefOf,
  metaKey,
  startBound,
} from "../storage/tables.ts";
import { signAndApply, type Signer } from "../storage/writer.ts";

const unsharedKey = metaKey("unshared");

/** The largest timestamp before some writes with the same clock, and that of the first of them. */
type Start = { readonly known: bigint; readonly first: bigint };
const startsMax = 64;

type UnsharedWritesDeps = {
  readonly store: Store;
  readonly clock: HybridClock;
  readonly history: Pick<HistoryPort, "onMoved">;
  /** @internal */
  readonly spans: OwnSpans;
  /** @internal Runs in the transaction after which no write is signed again. */
  readonly onShared: (tx: StoreWriter) => void;
  readonly closeBatch: () => void;
  /** @internal A sweep knows its epoch only by its timestamp, which may move. */
  readonly finishSweeps: () => void;
  readonly signer: () => Signer;
  readonly openLiveEntries: (tx: StoreWriter) => LiveEntriesWriter;
  /** Called with the keys of entries that were signed again. */
  readonly changed: (keys: readonly KeyRef[]) => void;
};

/** By how much the clock was ahead, and the correct time. */
type Correction = { readonly aheadMs: number; readonly nowMs: number };

/** All timestamps after `after` are earlier by `by`. */
export type Move = { readonly after: bigint; readonly by: bigint };

export class UnsharedWrites {
  readonly #deps: UnsharedWritesDeps;
  #exist: boolean;
  /** True at first: the clock may have been set since the last run. */
  #isClockChanged = true;
  /** How often timestamps were moved. The change feed does not show that the earlier entries are gone. */
  moveCount = 0;

  constructor(deps: UnsharedWritesDeps) {
    this.#deps = deps;
    this.#exist = readStarts(deps.store).length > 0;
  }

  /** True from the first write without contact until `share`. */
  get exist(): boolean {
    return this.#exist;
  }

  /**
   * Saves the newest timestamp, its span, and where the unshared writes begin. Call this in the transaction of each write.
   * `unsharedFrom` is its first timestamp, which may be a reserved one, if it is made without contact.
   */
  record(
    tx: StoreWriter,
    written: readonly { readonly signed: VerifiedBundle }[],
    unsharedFrom?: bigint,
  ): void {
    if (written.length === 0) return;
    // A redaction is dated back.
    const last = written.map(({ signed }) => signed.header.stamp).reduce((a, b) => (a > b ? a : b));
    if (last > readNumber(tx, metaKeys.stamp)) putLastStamp(tx, last); // A later one may be reserved.
    if (unsharedFrom !== undefined) this.begin(tx, unsharedFrom);
    for (const { signed } of written) this.#deps.spans.record(tx, signed, !this.#exist);
  }

  /** Notes that the writes from this timestamp on are made without contact. */
  begin(tx: StoreWriter, first: bigint): void {
    const starts = readStarts(tx);
    if (starts.length === 0 || (this.#isClockChanged && starts.length < startsMax)) {
      putStarts(tx, [...starts, { known: this.#deps.clock.last, first }]);
    }
    this.#isClockChanged = false;
    this.#exist = true;
  }

  /** The clock was set forward, so it may be ahead from now on. */
  onClockForward(): void {
    this.#isClockChanged = true;
  }

  /** Signs the writes again with corrected timestamps, if necessary. Throws errors of the store. */
  move(correction: Correction): readonly Move[] {
    const { store, clock, changed, closeBatch, spans } = this.#deps;
    closeBatch();
    const starts = readStarts(store);
    const moves = movesFor(starts, clock.last, correction);
    if (moves.length === 0) return moves;
    this.#deps.finishSweeps();
    const last = moved(clock.last, moves);
    const keys = store.transaction((tx) => {
      putStarts(
        tx,
        starts.map(({ known, first }) => ({
          known: moved(known, moves),
          first: moved(first, moves),
        })),
      );
      putLastStamp(tx, last);
      spans.onMoved(tx);
      return [...shardsOf(tx)].flatMap((shard) => this.#moveIn(tx, shard, moves, correction.nowMs));
    });
    this.moveCount++;
    clock.moveBack(clock.last - last);
    if (keys.length > 0) changed(keys);
    return moves;
  }

  /** From now on other nodes may get the writes. Throws errors of the store. */
  share(): void {
    this.#deps.store.transaction((tx) => {
      tx.remove(unsharedKey);
      this.#deps.spans.onShared(tx, lastSettledStamp(tx));
      this.#deps.onShared(tx);
    });
    this.#exist = false;
  }

  /** Returns the keys of the entries. */
  #moveIn(tx: StoreWriter, shard: string, moves: readonly Move[], nowMs: number): KeyRef[] {
    const { history, signer, openLiveEntries } = this.#deps;
    const author = signer().identity.publicKey;
    const known = moves.reduce((least, { after }) => (after < least ? after : least), timestampMax);
    const move = (stamp: bigint): bigint => moved(stamp, moves);
    // all are removed before the first is signed again: moved epochs must not meet those that are not moved yet
    const removal = openLiveEntries(tx);
    const batches = withdrawAll(tx, removal, { shard, author, known });
    removal.finish();
    const live = openLiveEntries(tx);
    const keys: KeyRef[] = [];
    // Redactions come last, since only they can take another timestamp if theirs is in use.
    const ordered = batches.toSorted((a, b) => Number(a.redacts) - Number(b.redacts));
    for (const { namespace, nonce, stamp, encoded, redacts } of ordered) {
      // A move is an estimate that errs on the early side, and must not shorten a lifetime.
      const doubtMs = Math.min(timestampMs(stamp), nowMs) - timestampMs(move(stamp));
      const entries = encoded.map((entry) =>
        extendLifetime(moveEntry(decodeEntry(entry), author, move), doubtMs),
      );
      for (const entry of entries) keys.push(keyRefOf(namespace, entry));
      const sign = redacts ? signRedaction : signAndApply;
      sign(tx, live, { ...signer(), nonce }, { namespace, entries, stamp: move(stamp) });
    }
    live.finish();
    // A key can have many entries, but its history must move only once.
    const distinct = new Map(keys.map((key) => [`${key.namespace} ${key.type} ${key.key}`, key]));
    for (const key of distinct.values()) history.onMoved(tx, key, known, move);
    return keys;
  }
}

type WithdrawnBatch = {
  readonly namespace: string;
  readonly nonce: Uint8Array;
  readonly stamp: bigint;
  readonly encoded: readonly Uint8Array[];
  readonly redacts: boolean;
};

/** Removes the entries of an author in a shard with later timestamps than `known`. Returns their batches, the oldest first. */
function withdrawAll(
  tx: StoreWriter,
  live: LiveEntriesWriter,
  from: { readonly shard: string; readonly author: Uint8Array; readonly known: bigint },
): WithdrawnBatch[] {
  const { shard, author, known } = from;
  const end = { ts: descendingTimestamp(known), id: new Uint8Array(0) };
  const items = [...itemsWithin(tx, shard, startBound, end)];
  const batches = Map.groupBy(items.toReversed(), ({ batchNumber }) => batchNumber);
  return [...batches].flatMap(([batchNumber, listed]) => {
    const record = readBatchRecord(tx, batchNumber);
    if (record === undefined || !isBy(author, record.writer)) return [];
    const { namespace, writer } = record;
    const stamp = fromDescendingTimestamp(listed[0]!.ts);
    const encoded = listed
      .toSorted((a, b) => a.index - b.index)
      .map(({ index, id: hash }) => {
        const bytes = record.entry(index)!;
        const entry = decodeEntry(bytes);
        const keyRef = keyRefOf(namespace, entry);
        const metadata = { keyRef, writer, range: entry.range, stamp, index, hash };
        live.withdraw(metadata, batchNumber, entry.body === undefined);
        return bytes;
      });
    const redacts = isRedaction(decodeBundle(record.bundle).header);
    return [{ namespace, nonce: writer.slice(authorBytes), stamp, encoded, redacts }];
  });
}

/** Returns the timestamp up to which this node's writes are final. No write is ever made or moved before it. */
export function lastSettledStamp(store: StoreReader): bigint {
  const last = readNumber(store, metaKeys.stamp);
  const known = readStarts(store)[0]?.known ?? last;
  return known < last ? known : last;
}

function readStarts(store: StoreReader): Start[] {
  const reader = new BinaryReader(store.get(unsharedKey) ?? new Uint8Array(0));
  const starts: Start[] = [];
  while (reader.remaining > 0) starts.push({ known: reader.u64(), first: reader.u64() });
  return starts;
}

function putStarts(tx: StoreWriter, starts: readonly Start[]): void {
  const out = new BinaryWriter();
  for (const { known, first } of starts) out.u64(known).u64(first);
  tx.put(unsharedKey, out.finish());
}

/** Applies moves one after the other. A restored field directly follows the one that it replaces (crdt/record.ts), and must stay after it. */
export function moved(stamp: bigint, moves: readonly Move[]): bigint {
  return moves.reduce((now, { after, by }) => {
    if (now <= after) return now;
    return now - by > after ? now - by : after + 1n;
  }, stamp);
}

/**
 * Returns how to move the writes so that none is in the future; `last` is the newest timestamp. The clock was ahead since it was
 * last set forward. If that does not suffice, it was ahead before too.
 *
 * If the writes would still be in the future, the clock was corrected since, nobody knows by how much. Then they are moved as
 * far as possible, so that they overwrite no later ones.
 */
function movesFor(starts: readonly Start[], last: bigint, correction: Correction): Move[] {
  const ahead = timestampAt(correction.aheadMs);
  const moves: Move[] = [];
  const isInFuture = (stamp: bigint): boolean => {
    return timestampMs(moved(stamp, moves)) - correction.nowMs > limits.clockOffMs;
  };
  const add = ({ known, first }: Start, distance: bigint): void => {
    const room = first - known - 1n;
    const by = distance < room ? distance : room;
    if (by > 0n) moves.push({ after: known, by });
  };
  for (const start of starts.toReversed()) {
    if (moves.length === 0 || isInFuture(last)) add(start, ahead);
  }
  // what others wrote may be ahead by the tolerance
  const latestKnownMs = correction.nowMs + limits.futureToleranceMs;
  const start = starts.findLast(({ known }) => timestampMs(moved(known, moves)) <= latestKnownMs);
  if (start === undefined || !isInFuture(last)) return moves;
  const now = { known: moved(start.known, moves), first: moved(start.first, moves) };
  add(now, now.known === 0n ? moved(last, moves) - timestampAt(correction.nowMs) : timestampMax);
  return moves;
}

function isBy(author: Uint8Array, writer: Uint8Array): boolean {
  return equals(writer.subarray(0, authorBytes), author);
}

/** Changes the timestamps in an entry. Those of others in its causal context stay. */
export function moveEntry(
  entry: Entry,
  author: Uint8Array,
  move: (stamp: bigint) => bigint,
): Entry {
  const { type, epoch, context, range, body } = entry;
  const hasTimestamps = range !== undefined || type === recordType;
  const predecessor = predecessorOf(entry);
  return {
    ...(predecessor ? withPredecessor(entry, move(predecessor)) : entry),
    epoch: epoch && move(epoch),
    context: context?.map(({ writer, stamp }) => {
      return { writer, stamp: isBy(author, writer) ? move(stamp) : stamp };
    }),
    range: range && { from: move(range.from), to: move(range.to) },
    body: body && hasTimestamps ? moveBody(body, move) : body,
  };
}

/** Checkpoints and records have the same layout: for each item or field its stamp u64, a number u16, and its prefixed content. */
function moveBody(body: Uint8Array, move: (stamp: bigint) => bigint): Uint8Array {
  const reader = new BinaryReader(body);
  const out = new BinaryWriter();
  try {
    while (reader.remaining > 0) {
      out.u64(move(reader.u64())).u16(reader.u16()).prefixed(reader.prefixed(body.length));
    }
  } catch (error) {
    if (error instanceof CoterieError && error.code === "BAD_FORMAT") return body;
    throw error;
  }
  return out.finish();
}
