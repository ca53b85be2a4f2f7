/**
 * Marks name the work of others that a write knowingly replaces, so that its authors can tell whether it was seen (unseen-work.ts).
 * A later write of the key carries them on, since reconciliation sends only live entries. They are field 10 of an entry, which earlier
 * releases forward as unknown. Layout: docs/reference/formats/state.md, "Entry".
 */
import { BinaryReader, BinaryWriter, concatBytes, encodeUtf8 } from "../core/codec.ts";
import { sha256 } from "../core/identity.ts";
import { type Entry, mergeClasses } from "../state/format/entry.ts";
import { unknownField, withUnknownField } from "../state/format/unknown-fields.ts";
import { stateLimits } from "../state/limits.ts";

/** For each subject, a number that identifies the state of the work. The newest mark is the last. */
export type Marks = ReadonlyMap<number, bigint>;

export const noMarks: Marks = new Map();

const field = 10;
const markBytes = 4 + 8;

/** Identifies an author's work on a key, or on the named part of it. */
export function subjectOf(author: Uint8Array, part?: string): number {
  const id = part === undefined ? author : sha256(concatBytes(author, encodeUtf8(part)));
  return new BinaryReader(id).u32();
}

export function encodeMarks(marks: Iterable<readonly [number, bigint]>): Uint8Array {
  const out = new BinaryWriter();
  for (const [subject, state] of marks) out.u32(subject).u64(state);
  return out.finish();
}

export function decodeMarks(bytes: Uint8Array): Map<number, bigint> {
  const reader = new BinaryReader(bytes);
  const marks = new Map<number, bigint>();
  while (reader.remaining >= markBytes) marks.set(reader.u32(), reader.u64());
  return marks;
}

export function marksOf(entry: Entry): Marks {
  const content = unknownField(entry, field);
  return content === undefined ? noMarks : decodeMarks(content);
}

export function hasMarks(entry: Entry): boolean {
  return unknownField(entry, field) !== undefined;
}

/** True if an entry names all that it knowingly replaces. Earlier releases write no marks, and the oldest ones make room. */
export function hasAllMarks(entry: Entry): boolean {
  const content = unknownField(entry, field);
  return content !== undefined && content.length < marksMaxOf(entry) * markBytes;
}

const marksMaxOf = (entry: Entry): number =>
  entry.class === mergeClasses.lastWriterWins ? stateLimits.registerMarksMax : stateLimits.marksMax;

/** Replaces the marks of an entry by the union of these, of which later ones win. The oldest make room. */
export function withMarks(entry: Entry, all: readonly Marks[]): Entry {
  const union = new Map<number, bigint>();
  for (const marks of all) {
    for (const [subject, state] of marks) {
      union.delete(subject);
      union.set(subject, state);
    }
  }
  return withUnknownField(entry, field, encodeMarks([...union].slice(-marksMaxOf(entry))));
}
