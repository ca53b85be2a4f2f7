/**
 * Reads the updates in a document's entries, and plans checkpoints, which replace many small updates of a writer by a few large ones.
 *
 * Consecutive updates of the same writer can be joined at the position of the first: everything they build on comes
 * before it, and everything that builds on them comes after. A checkpoint also replaces earlier checkpoints that are no
 * larger than its own content, so a byte is rewritten only as often as the document doubles in size.
 */
import { equals } from "uint8arrays/equals";
import { bytesKey } from "../../../core/codec.ts";
import { createYielder } from "../../../core/concurrency.ts";
import { CoterieError } from "../../../core/errors.ts";
import { invariant } from "../../../core/invariant.ts";
import type { Clock } from "../../../core/ports.ts";
import { decodeEntry, type TimestampRange } from "../../../state/format/entry.ts";
import { authorOfWriter } from "../../../state/format/fork-proof.ts";
import type { State } from "../../../state/state.ts";
import type { ReadEntry } from "../../../state/storage/live-entries.ts";
import {
  clientOfUpdate,
  decodeDocUpdate,
  docKeyRef,
  type DocPiece,
  type DocUpdate,
  piecesOf,
} from "../../../crdt/text.ts";
import type { DocLoad } from "./document-load.ts";
import { documentLimits } from "./limits.ts";

export type DocUpdates = DocLoad & {
  /** The recent updates in the order in which they are applied, and the number of those before them. */
  readonly pieces: readonly DocPiece[];
  readonly skipped: number;
  /** The writer of this node's next edit, and its recent entries. */
  readonly writer: Uint8Array;
  readonly own: readonly OwnDocEntry[];
  readonly epoch: bigint;
  /** Entries without a valid body. */
  readonly refused: number;
  /** Of the newest entry; 0 when there is none. */
  readonly stamp: bigint;
  /** False when it was never written, or deleted. */
  readonly exists: boolean;
};

export type DocSize = Pick<DocUpdates, "entries" | "bytes" | "stamp" | "exists"> & {
  /** Members that have edited it. */
  readonly writers: number;
};

/** Also reads a document that is too large to open. Its sums may miss entries that change meanwhile. */
export async function readDocSize(
  state: State,
  clock: Clock,
  namespace: string,
  key: string,
): Promise<DocSize> {
  const breathe = createYielder(clock);
  const writers = new Set<string>();
  const sums = { entries: 0, bytes: 0, stamp: 0n };
  for (const row of state.live(docKeyRef(namespace, key))) {
    sums.entries++;
    sums.bytes += row.encoded.length;
    if (row.stamp > sums.stamp) sums.stamp = row.stamp;
    const { found = [] } = readUpdateRow(row);
    if (found.length > 0) writers.add(bytesKey(authorOfWriter(row.writer)));
    await breathe();
  }
  return { ...sums, writers: writers.size, exists: writers.size > 0 };
}

/** `found` is undefined for an invalid checkpoint. */
export function readUpdateRow(row: ReadEntry): {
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

/** Returns the well-formed updates of an entry with their contents, whoever has written them. */
export function decodedUpdates(row: ReadEntry): (DocPiece & DocUpdate & { client: number })[] {
  return (readUpdateRow(row).found ?? []).flatMap((piece) => {
    try {
      const client = clientOfUpdate(piece.update) ?? 0;
      return { ...piece, ...decodeDocUpdate(piece.update, client), client };
    } catch (error) {
      if (error instanceof CoterieError) return [];
      throw error;
    }
  });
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
