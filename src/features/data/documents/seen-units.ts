/**
 * A writer that types on while it is away joins its later edits with those that a fresh copy contains, so no timestamp separates them. The
 * copy therefore notes how many units each writer had inserted, and an undo cuts the checkpoint there.
 */
import { bytesKey } from "../../../core/codec.ts";
import {
  encodeDocCheckpoint,
  encodeDocUpdate,
  type DocStruct,
  type DocUpdate,
} from "../../../crdt/text.ts";
import { subjectOf } from "../../../history/marks.ts";
import { decodeEntry, encodeEntry } from "../../../state/format/entry.ts";
import type { ReadEntry } from "../../../state/storage/live-entries.ts";
import { type Covered, epochTextOf, shareOf } from "./coverage.ts";
import { decodedUpdates } from "./updates.ts";

type Writer = { readonly writer: Uint8Array; readonly epoch: string };

/** The subject includes the end of the coverage, since an undo may cover more of the writer later. */
function noteOf(
  covered: Covered,
  { writer, epoch }: Writer,
): { subject: number; to: bigint } | undefined {
  const to = covered.get(subjectOf(writer, epoch));
  return to === undefined ? undefined : { subject: subjectOf(writer, `${epoch} ${to}`), to };
}

const unitsIn = (structs: readonly DocStruct[]): number =>
  structs.reduce((sum, { length }) => sum + length, 0);

const unitsOf = (row: ReadEntry): number =>
  unitsIn(decodedUpdates(row).flatMap(({ structs }) => structs));

export class SeenUnits {
  readonly #writers = new Map<string, Writer & { units: number }>();

  add(row: ReadEntry): void {
    const first = { writer: row.writer, epoch: epochTextOf(row), units: 0 };
    this.#writers.getOrInsert(bytesKey(row.writer), first).units += unitsOf(row);
  }

  /** Returns a subject and its number of units for each writer that the coverage names. */
  notesFor(covered: Covered): [number, bigint][] {
    return [...this.#writers.values()].flatMap((each) => {
      const note = noteOf(covered, each);
      return note ? [[note.subject, BigInt(each.units)]] : [];
    });
  }
}

/**
 * Returns the part of a checkpoint among `edits` that is back, as an entry; undefined if no copy has noted that. Nothing tells which
 * deletions of the update that it cuts are back, so only `withDeletions` has them. Repeating a deletion does no harm.
 */
export function partThatIsBack(
  back: Covered,
  checkpoint: ReadEntry,
  edits: readonly ReadEntry[],
): { readonly seen: ReadEntry; readonly withDeletions: ReadEntry } | undefined {
  const note = noteOf(back, { writer: checkpoint.writer, epoch: epochTextOf(checkpoint) });
  const units = note && back.get(note.subject);
  if (note === undefined || units === undefined) return undefined;
  const writer = bytesKey(checkpoint.writer);
  let left = Number(units);
  for (const row of edits)
    if (bytesKey(row.writer) === writer && shareOf(back, row) === "all") left -= unitsOf(row);
  const begun = decodedUpdates(checkpoint).filter(({ stamp }) => stamp <= note.to);
  const last = begun.pop();
  if (last === undefined) return undefined;
  const structs = firstUnits(last.structs, left - unitsIn(begun.flatMap((each) => each.structs)));
  const range = { from: checkpoint.range!.from, to: note.to };
  const entryWith = (deletes: DocUpdate["deletes"]): ReadEntry => {
    // A reader ignores an update of nothing.
    const update = encodeDocUpdate({ structs, deletes }, last.client);
    const body = encodeDocCheckpoint([...begun, { ...last, update }]);
    return {
      ...checkpoint,
      range,
      encoded: encodeEntry({ ...decodeEntry(checkpoint.encoded), range, body }),
    };
  };
  return { seen: entryWith(new Map()), withDeletions: entryWith(last.deletes) };
}

function firstUnits(structs: readonly DocStruct[], units: number): DocStruct[] {
  const end = (structs[0]?.clock ?? 0) + units;
  return structs
    .filter(({ clock }) => clock < end)
    .map((struct) => {
      const length = Math.min(struct.length, end - struct.clock);
      return { ...struct, length, text: struct.text?.slice(0, length) };
    });
}
