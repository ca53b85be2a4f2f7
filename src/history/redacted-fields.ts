/**
 * A record's entry has the fields of one writer id, also those that others have replaced. A redaction (state/author/redactions.ts)
 * empties such a field, and keeps its name and timestamp. The field thus still hides all older values, and loses to the same later ones.
 */
import { equals } from "uint8arrays/equals";
import { encodeUtf8 } from "../core/codec.ts";
import { authorBytes } from "../core/ids.ts";
import { decodeEntry, encodeEntry } from "../state/format/entry.ts";
import { encodeFields, fieldsOf, type WrittenField } from "../state/format/record-fields.ts";
import type { LiveEntry } from "../state/storage/live-entries.ts";
import type { Arrival } from "../state/storage/live-entries-writer.ts";
import { type DeferredWrite, entryOverheadBytesMax } from "../state/write.ts";
import { latestWrites } from "./erased-work.ts";
import type { ErasedEntry } from "./erasure-rows.ts";

/** Takes the live entries of a record, and returns a write for each entry of the author that has a replaced value. */
export function redactionsOf(live: readonly LiveEntry[], author: Uint8Array): DeferredWrite[] {
  const own = live.filter(({ writer }) => equals(writer.subarray(0, authorBytes), author));
  if (live.length === 1) return [];
  const latest = latestWrites(live);
  // A value that the latest write repeats is no secret yet.
  const isReplaced = ({ name, value }: WrittenField): boolean =>
    value.length > 0 && !equals(value, latest.get(name)!.value);
  return own.flatMap((row) => {
    const fields = fieldsOf(row);
    if (!fields.some(isReplaced)) return [];
    const body = encodeFields(
      fields.map((field) => (isReplaced(field) ? { ...field, value: new Uint8Array(0) } : field)),
    );
    // The epoch, the marks and the origin stay, since the user has written nothing new.
    const entry = { ...decodeEntry(row.encoded.slice()), body };
    const [writer, hash] = [row.writer.slice(), row.hash.slice()];
    const make: DeferredWrite["make"] = (now) =>
      [...now].some((each) => equals(each.hash, hash)) ? entry : undefined;
    const { class: entryClass, type, key } = entry;
    const bytes = row.encoded.length + encodeUtf8(key).length + entryOverheadBytesMax;
    const redacts = { writer, stamp: row.stamp };
    return { class: entryClass, type, key, bytes, make, redacts, onlyRemoves: true };
  });
}

export const isSameField = (a: WrittenField, b: WrittenField): boolean =>
  a.name === b.name && a.stamp === b.stamp && equals(a.writer, b.writer);

/**
 * Returns the values that an entry empties although this node still shows them, since the write that replaced them has yet to arrive.
 * Only that write tells who erased them, and when.
 */
export function redactedEarly(arrival: Arrival): ErasedEntry | undefined {
  const { entry, writer, stamp, superseded, live } = arrival;
  const row = superseded.find((each) => equals(each.writer, writer));
  if (row === undefined) return undefined;
  const empty = fieldsOf({ writer, stamp, encoded: encodeEntry(entry) }).filter(
    ({ value }) => value.length === 0,
  );
  if (empty.length === 0) return undefined;
  const latest = latestWrites(live());
  const fields = empty.flatMap((field) => {
    const shown = latest.get(field.name);
    return shown && shown.value.length > 0 && isSameField(shown, field) ? shown : [];
  });
  if (fields.length === 0) return undefined;
  const { class: entryClass, type, key } = entry;
  const encoded = encodeEntry({ class: entryClass, type, key, body: encodeFields(fields) });
  return { writer, stamp: row.stamp, index: row.index, hash: row.hash, encoded };
}
