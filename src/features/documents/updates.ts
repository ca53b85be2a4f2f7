/**
 * Reads the updates of a document from the store in the order in which they apply, and plans checkpoints, which replace
 * many small updates of a writer by a few large ones.
 *
 * Consecutive updates of the same writer can be joined at the position of the first: everything they build on comes
 * before it, and everything that builds on them comes after. A checkpoint also replaces earlier checkpoints that are no
 * larger than its own content, so a byte is rewritten only as often as the document doubles in size.
 */
import { equals } from "uint8arrays/equals";
import { bytesKey } from "../../core/codec.ts";
import { CoterieError } from "../../core/errors.ts";
import { invariant } from "../../core/invariant.ts";
import type { Clock } from "../../core/ports.ts";
import { decodeEntry, type TimestampRange } from "../../state/format/entry.ts";
import { authorOfWriter } from "../../state/format/fork-proof.ts";
import type { LiveEntry } from "../../state/storage/live-entries.ts";
import type { State } from "../../state/state.ts";
import type { KeyRef } from "../../state/storage/tables.ts";
import {
  clientOfUpdate,
  comparePieces,
  docKeyRef,
  type DocPiece,
  piecesOf,
} from "../../crdt/text.ts";
import { documentLimits } from "./limits.ts";

export type DocUpdates = {
  /** In the order in which they are applied. */
  readonly pieces: readonly DocPiece[];
  /** The writer of this node's next edit, and its entries. */
  readonly writer: Uint8Array;
  readonly own: readonly OwnDocEntry[];
  readonly epoch: bigint;
  readonly entries: number;
  readonly bytes: number;
  /** Entries without a valid body. */
  readonly refused: number;
  /** Of the newest entry; 0 when there is none. */
  readonly stamp: bigint;
  /** False when it was never written, or deleted. */
  readonly exists: boolean;
};

const sliceMs = 5;
/** Attempts that a concurrent write may interrupt. After them the document is read in one slice. */
const readAttemptsMax = 8;
/** Changes checked between slices. When there are more, the document is assumed to have changed. */
const changesCheckedMax = 1_000;

/** Throws `TOO_LARGE`. */
export function readDocUpdates(
  state: State,
  clock: Clock,
  namespace: string,
  key: string,
): Promise<DocUpdates> {
  state.runWriter.checkClock(clock);
  const start = (): UpdatesReader => new UpdatesReader(state.runWriter.bytes);
  return readRows(state, clock, docKeyRef(namespace, key), start);
}

export type DocSize = Pick<DocUpdates, "entries" | "bytes" | "stamp" | "exists"> & {
  /** Members that have edited it. */
  readonly writers: number;
};

/** Also of a document that is too large for `readDocUpdates`. */
export function readDocSize(
  state: State,
  clock: Clock,
  namespace: string,
  key: string,
): Promise<DocSize> {
  return readRows(state, clock, docKeyRef(namespace, key), () => new SizeReader());
}

type RowReader<T> = { add(row: LiveEntry): void; finish(): T };

/** Reads in slices, so that a document with very many entries does not block the event loop. */
async function readRows<T>(
  state: State,
  clock: Clock,
  subject: KeyRef,
  start: () => RowReader<T>,
): Promise<T> {
  for (let attempt = 0; attempt < readAttemptsMax; attempt++) {
    const reading = start();
    if (await readSliced(state, clock, subject, reading)) return reading.finish();
  }
  const reading = start();
  for (const row of state.live(subject)) reading.add(row);
  return reading.finish();
}

/** False when the document changed meanwhile, so that the result would mix two versions. */
async function readSliced(
  state: State,
  clock: Clock,
  subject: KeyRef,
  reading: RowReader<unknown>,
): Promise<boolean> {
  let sinceMs = clock.monotonicMs();
  for (const row of state.live(subject)) {
    reading.add(row);
    if (clock.monotonicMs() - sinceMs < sliceMs) continue;
    const seq = state.revision();
    await clock.sleep(0);
    if (hasChanged(state, subject, seq)) return false;
    sinceMs = clock.monotonicMs();
  }
  return true;
}

function hasChanged(state: State, { namespace, type, key }: KeyRef, seq: bigint): boolean {
  const changes = state.changesAfter(seq, changesCheckedMax);
  if (changes.length === changesCheckedMax) return true;
  return changes.some(({ keyRef }) => {
    return keyRef.key === key && keyRef.type === type && keyRef.namespace === namespace;
  });
}

class SizeReader implements RowReader<DocSize> {
  readonly #writers = new Set<string>();
  readonly #sums = { entries: 0, bytes: 0, stamp: 0n };

  add(row: LiveEntry): void {
    const sums = this.#sums;
    sums.entries++;
    sums.bytes += row.encoded.length;
    if (row.stamp > sums.stamp) sums.stamp = row.stamp;
    const { found = [] } = readUpdateRow(row);
    if (found.length > 0) this.#writers.add(bytesKey(authorOfWriter(row.writer)));
  }

  finish(): DocSize {
    const writers = this.#writers.size;
    return { ...this.#sums, writers, exists: writers > 0 };
  }
}

class UpdatesReader implements RowReader<DocUpdates> {
  readonly #writer: Uint8Array;
  readonly #pieces: DocPiece[] = [];
  readonly #own: OwnDocEntry[] = [];
  readonly #sums = { epoch: 0n, entries: 0, bytes: 0, refused: 0, stamp: 0n, exists: false };

  constructor(writer: Uint8Array) {
    this.#writer = writer;
  }

  add(row: LiveEntry): void {
    const sums = this.#sums;
    const { epoch, found } = readUpdateRow(row);
    sums.epoch = epoch;
    sums.entries++;
    sums.bytes += row.encoded.length;
    if (sums.bytes > documentLimits.docBytesMax) throw documentTooLarge();
    if (row.stamp > sums.stamp) sums.stamp = row.stamp;
    if (found === undefined) {
      sums.refused++;
      return;
    }
    sums.exists ||= found.length > 0;
    for (const piece of found) this.#pieces.push(piece);
    if (equals(row.writer, this.#writer)) {
      this.#own.push({ stamp: row.stamp, range: row.range, pieces: found });
    }
  }

  finish(): DocUpdates {
    return {
      ...this.#sums,
      pieces: this.#pieces.toSorted(comparePieces),
      writer: this.#writer,
      own: this.#own,
    };
  }
}

function readUpdateRow(row: LiveEntry): {
  epoch: bigint;
  found: DocPiece[] | undefined;
} {
  const { epoch = 0n } = decodeEntry(row.encoded);
  try {
    return { epoch, found: piecesOf(row) };
  } catch (error) {
    if (error instanceof CoterieError) return { epoch, found: undefined };
    throw error;
  }
}

function documentTooLarge(): CoterieError {
  return new CoterieError(
    "TOO_LARGE",
    `the updates of this document take more than ${documentLimits.docBytesMax / 2 ** 20} MiB`,
    { hint: "see who wrote to it: coterie explain KEY" },
  );
}

/** A live entry of this node's writer, with its updates. */
export type OwnDocEntry = {
  readonly stamp: bigint;
  /** Undefined unless it is a checkpoint. */
  readonly range: TimestampRange | undefined;
  readonly pieces: readonly DocPiece[];
};

/** Updates to join into one at the position of the first. */
export type PieceRun = readonly DocPiece[];
export type CheckpointPlan = { readonly range: TimestampRange; readonly runs: readonly PieceRun[] };

/** Largest body of a checkpoint before its pieces are joined. */
const checkpointBytesMax = 160 * 1024;

/** Checkpoints to write; none below `itemsKept` entries. `pieces` are the updates of all writers, in order. */
export function planCheckpoints(
  own: readonly OwnDocEntry[],
  pieces: readonly DocPiece[],
  writer: Uint8Array,
  itemsKept: number = documentLimits.docItemsKept,
): CheckpointPlan[] {
  const items = own.filter(({ range, pieces: { length } }) => range === undefined && length > 0);
  if (items.length < itemsKept) return [];
  const taken = [...checkpointsToMerge(own, items), ...items];
  const stamps = new Set(taken.flatMap((row) => row.pieces.map(({ stamp }) => stamp)));
  const last = items.reduce((most, { stamp }) => (stamp > most ? stamp : most), 0n);
  const plans = splitIntoCheckpoints(runsOf(pieces, writer, stamps), last);
  invariant(
    plans.every(({ range, runs }) => runs.flat().length === countWithin(own, range)),
    "a document's checkpoint has all the updates that it replaces",
  );
  return plans;
}

function countWithin(own: readonly OwnDocEntry[], { from, to }: TimestampRange): number {
  return own.flatMap((row) => row.pieces).filter(({ stamp }) => stamp >= from && stamp <= to)
    .length;
}

/** From the newest back, each checkpoint that is no larger than everything newer. */
function checkpointsToMerge(
  own: readonly OwnDocEntry[],
  items: readonly OwnDocEntry[],
): OwnDocEntry[] {
  let bytes = bytesOf(items.flatMap((row) => row.pieces));
  const found: OwnDocEntry[] = [];
  const checkpoints = own
    .flatMap((row) => (row.range === undefined ? [] : [{ row, to: row.range.to }]))
    .toSorted((a, b) => (a.to > b.to ? -1 : 1));
  for (const { row } of checkpoints) {
    const size = bytesOf(row.pieces);
    if (size > bytes || size + bytes > checkpointBytesMax) break;
    bytes += size;
    found.push(row);
  }
  return found;
}

/** This writer's updates with these timestamps, split where another writer's or another client's are between them. */
function runsOf(
  pieces: readonly DocPiece[],
  writer: Uint8Array,
  stamps: ReadonlySet<bigint>,
): DocPiece[][] {
  const runs: DocPiece[][] = [];
  let isOpen = false;
  let client: number | undefined;
  for (const piece of pieces) {
    const isOwn = equals(piece.writer, writer);
    if (!isOwn || !stamps.has(piece.stamp)) {
      isOpen = false;
      client = undefined;
      continue;
    }
    const next = clientOfUpdate(piece.update) ?? client;
    if (isOpen && (client === undefined || next === client)) runs.at(-1)?.push(piece);
    else runs.push([piece]);
    isOpen = true;
    client = next;
  }
  return runs;
}

/** Splits runs that exceed the size of a checkpoint, but never within one timestamp: a range covers all or none of it. */
function splitIntoCheckpoints(runs: readonly DocPiece[][], last: bigint): CheckpointPlan[] {
  const groups: DocPiece[][][] = [];
  let bytes = 0;
  let previous: DocPiece | undefined;
  for (const run of runs) {
    let isNewRun = true;
    for (const piece of run) {
      const size = bytesOf([piece]);
      const isFull = bytes + size > checkpointBytesMax && piece.stamp !== previous?.stamp;
      if (groups.length === 0 || isFull) {
        groups.push([]);
        bytes = 0;
      }
      const group = groups.at(-1)!;
      if (isNewRun || group.length === 0) group.push([piece]);
      else group.at(-1)!.push(piece);
      isNewRun = false;
      bytes += size;
      previous = piece;
    }
  }
  return groups.map((group, index) => {
    const from = group[0]![0]!.stamp;
    const next = groups[index + 1]?.[0]?.[0];
    return { range: { from, to: next === undefined ? last : next.stamp - 1n }, runs: group };
  });
}

function bytesOf(pieces: readonly DocPiece[]): number {
  return pieces.reduce((sum, { update }) => sum + update.length + 16, 0);
}
