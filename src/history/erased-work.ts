/**
 * *Work* is what one author has contributed to a key. This module works out whose work a new entry erases: a register's value, all entries
 * of an earlier epoch, the values of a multi-value key or an element, or fields of a record. Counting and compacting also supersede
 * entries, but erase nothing: a counter's entry that says 6 still contains the 5 of the entry that it replaces.
 *
 * What an undo has restored is no work. It was seen before, so a member that replaces it unknowingly takes nothing from anybody.
 */
import { equals } from "uint8arrays/equals";
import { BinaryReader, bytesKey } from "../core/codec.ts";
import { authorBytes } from "../core/ids.ts";
import {
  decodeEntry,
  encodeEntry,
  type Entry,
  mergeClasses,
  recordType,
} from "../state/format/entry.ts";
import {
  encodeFields,
  fieldsOf,
  isLaterField,
  type WrittenField,
} from "../state/format/record-fields.ts";
import { originOf } from "../state/format/extensions.ts";
import type { LiveEntry } from "../state/storage/live-entries.ts";
import { epochOf, hasBody, type WriterStamp } from "../state/write.ts";
import type { ErasedEntry } from "./erasure-rows.ts";
import { subjectOf } from "./marks.ts";
import { firstStampIn } from "./overruled-writes.ts";

export type NewEntry = WriterStamp & { readonly entry: Entry };

/** What one author loses. `subject` and `state` are its mark (marks.ts). */
export type Work = {
  readonly author: Uint8Array;
  readonly subject: number;
  readonly state: bigint;
  /** The entries that hold it. */
  readonly rows: readonly LiveEntry[];
  /** True if the same value takes its place. */
  readonly isRepeated?: boolean;
};

export type Erased = {
  readonly kind: "value" | "epoch" | "fields";
  /** When it was erased, and by whom. Any entry of a new epoch can be the first to arrive, so the author may be unknown. */
  readonly stamp: bigint;
  readonly author: Uint8Array | undefined;
  readonly work: readonly Work[];
  /** What the history keeps of it. */
  readonly entries: readonly ErasedEntry[];
};

const authorOf = ({ writer }: Pick<WriterStamp, "writer">): Uint8Array =>
  writer.subarray(0, authorBytes);

const placeOf = ({ writer, stamp, index, hash }: LiveEntry): Omit<ErasedEntry, "encoded"> => ({
  writer,
  stamp,
  index,
  hash,
});

/** What the history adds to the live entries of a record. */
export type FieldHistory = {
  /** Returns the value of a field that a redaction has emptied too early (redacted-fields.ts). */
  recall(field: WrittenField): Uint8Array | undefined;
  /** False if the history must not keep a field that another one replaces. */
  keeps(old: WrittenField, by: WrittenField): boolean;
};

/** `superseded` are the entries that the new one replaces, and `live` all of the key before it. */
export function erasedBy(
  next: NewEntry,
  superseded: readonly LiveEntry[],
  live: () => Iterable<LiveEntry>,
  history?: FieldHistory,
): Erased | undefined {
  const { entry, stamp } = next;
  const { epoch = 0n } = entry;
  const rows = superseded.filter(hasBody);
  const by = { stamp, author: authorOf(next) };
  if (entry.class !== mergeClasses.lastWriterWins && epoch > 0n && rows.length > 0) {
    const author = epoch === stamp ? by.author : undefined;
    if (epochOf(rows) < epoch) {
      // A field that another one hides was in the eraser's store, but not seen.
      const work =
        entry.type === recordType
          ? [...shownFields(rows).values()].filter(isWork).map(workOn)
          : workIn(rows);
      return { kind: "epoch", stamp: epoch, author, work, entries: rows };
    }
  }
  if (entry.type === recordType) return erasedFields(next, live(), history);
  if (entry.class > mergeClasses.multiValue) return undefined;
  const differs = (row: LiveEntry): boolean =>
    entry.body === undefined || !equals(entry.body, decodeEntry(row.encoded).body!);
  const work = workIn(rows).map((each) => ({ ...each, isRepeated: !each.rows.some(differs) }));
  const isByUndo = originOf(entry) !== undefined;
  const entries = rows
    .filter(differs)
    .map((row) => ({ ...placeOf(row), encoded: row.encoded, isByUndo }));
  return { kind: "value", ...by, work, entries };
}

export function isRestored({ encoded }: Pick<LiveEntry, "encoded">): boolean {
  const entry = decodeEntry(encoded);
  return originOf(entry) !== undefined && firstStampIn(entry) === undefined;
}

const isWork = (field: WrittenField): boolean => field.isRestored !== true;

/** The state of an author's work is a digest of its entries, so that a gap among them shows. */
export function workIn(entries: readonly LiveEntry[]): Work[] {
  const byAuthor = Map.groupBy(
    entries.filter((row) => !isRestored(row)),
    (row) => bytesKey(authorOf(row)),
  );
  return Array.from(byAuthor.values(), (rows) => {
    const author = authorOf(rows[0]!);
    const state = rows.reduce((digest, { hash }) => digest ^ new BinaryReader(hash).u64(), 0n);
    return { author, subject: subjectOf(author), state, rows };
  });
}

type ShownField = WrittenField & { readonly row: LiveEntry };

/** Returns the latest write of each field, also of removed ones. */
export function latestWrites(live: Iterable<LiveEntry>): Map<string, ShownField> {
  const shown = new Map<string, ShownField>();
  for (const row of live) {
    for (const field of fieldsOf(row)) {
      const known = shown.get(field.name);
      if (known === undefined || isLaterField(field, known))
        shown.set(field.name, { ...field, row });
    }
  }
  return shown;
}

function shownFields(live: Iterable<LiveEntry>, history?: FieldHistory): Map<string, ShownField> {
  const shown = latestWrites(live);
  for (const field of shown.values()) {
    if (field.value.length > 0) continue;
    const value = history?.recall(field);
    if (value === undefined) shown.delete(field.name);
    else shown.set(field.name, { ...field, value });
  }
  return shown;
}

function workOn({ name, row, stamp }: ShownField): Work {
  const author = authorOf(row);
  return { author, subject: subjectOf(author, name), state: stamp, rows: [row] };
}

/** An entry keeps the fields that others have overwritten, so only a comparison with all entries tells what disappears. */
function erasedFields(
  next: NewEntry,
  live: Iterable<LiveEntry>,
  history?: FieldHistory,
): Erased | undefined {
  const shown = shownFields(live, history);
  if (shown.size === 0) return undefined;
  const erased = fieldsOf({ ...next, encoded: encodeEntry(next.entry) }).flatMap((field) => {
    const old = shown.get(field.name);
    if (old === undefined || !isLaterField(field, old)) return [];
    if (history?.keeps(old, field) === false) return [];
    const isByUndo = !isWork(field);
    return { ...old, isByUndo, isRepeated: equals(old.value, field.value) };
  });
  const work = erased
    .filter(isWork)
    .map((field) => ({ ...workOn(field), isRepeated: field.isRepeated }));
  const changed = erased.filter(({ isRepeated }) => !isRepeated);
  const { class: entryClass, type, key } = next.entry;
  const groups = Map.groupBy(changed, ({ row, isByUndo }) => `${isByUndo} ${bytesKey(row.writer)}`);
  const entries = Array.from(groups.values(), (fields) => {
    const encoded = encodeEntry({ class: entryClass, type, key, body: encodeFields(fields) });
    return { ...placeOf(fields[0]!.row), encoded, isByUndo: fields[0]!.isByUndo };
  });
  return { kind: "fields", stamp: next.stamp, author: authorOf(next), work, entries };
}
