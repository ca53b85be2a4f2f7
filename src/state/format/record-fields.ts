/** The body of a record's entry: the fields that its writer has written. Layout: docs/reference/formats/state.md, "Values". */
import {
  badFormat,
  BinaryReader,
  BinaryWriter,
  compareBytes,
  concatBytes,
  decodeUtf8,
  encodeUtf8,
} from "../../core/codec.ts";
import { CoterieError } from "../../core/errors.ts";
import { stateLimits } from "../limits.ts";
import { decodeEntry, type Entry } from "./entry.ts";
import { originOf, withOrigin } from "./extensions.ts";

export type EncodedField = {
  readonly name: string;
  readonly stamp: bigint;
  /** As in core/value.ts; empty if the field is removed. */
  readonly value: Uint8Array;
  /** True if an undo has written it. */
  readonly isRestored?: boolean;
};

export type WrittenField = EncodedField & { readonly writer: Uint8Array };

type Origin = Pick<WrittenField, "writer" | "stamp">;

/** The fields must be sorted by name. */
export function encodeFields(fields: readonly EncodedField[]): Uint8Array {
  const out = new BinaryWriter();
  for (const { name, value, stamp } of fields) {
    const nameBytes = encodeUtf8(name);
    out.u64(stamp).u16(nameBytes.length).prefixed(concatBytes(nameBytes, value));
  }
  return out.finish();
}

/** Gives an entry its fields. Its origin has a bit for each, which is set for a restored one. */
export function withFields(entry: Entry, fields: readonly EncodedField[]): Entry {
  const written = { ...entry, body: encodeFields(fields) };
  const bits = new Uint8Array(Math.ceil(fields.length / 8));
  for (const [at, { isRestored }] of fields.entries())
    if (isRestored) bits[at >> 3]! |= 1 << (at & 7);
  return bits.some(Boolean) ? withOrigin(written, bits) : written;
}

/** Returns the fields in a live entry; none if its body is malformed. */
export function fieldsOf(row: Origin & { readonly encoded: Uint8Array }): WrittenField[] {
  const entry = decodeEntry(row.encoded);
  const { body } = entry;
  if (body === undefined) return [];
  try {
    const [fields, bits] = [decodeFields(body, row), originOf(entry)];
    if (bits === undefined) return fields;
    return fields.map((field, at) => ({
      ...field,
      isRestored: ((bits[at >> 3] ?? 0) & (1 << (at & 7))) > 0,
    }));
  } catch (error) {
    if (error instanceof CoterieError && error.code === "BAD_FORMAT") return [];
    throw error;
  }
}

const fieldBytesMax = stateLimits.fieldNameBytesMax + 1 + stateLimits.recordBytesMax;

function decodeFields(body: Uint8Array, { writer, stamp: stampMax }: Origin): WrittenField[] {
  const reader = new BinaryReader(body);
  const fields: WrittenField[] = [];
  let previous: Uint8Array = new Uint8Array(0);
  while (reader.remaining > 0) {
    const [stamp, nameLength] = [reader.u64(), reader.u16()];
    const content = reader.prefixed(fieldBytesMax);
    const [name, value] = [content.subarray(0, nameLength), content.slice(nameLength)];
    if (nameLength > Math.min(content.length, stateLimits.fieldNameBytesMax)) badFormat("bad name");
    if (compareBytes(name, previous) <= 0) badFormat("fields out of order");
    if (stamp > stampMax) badFormat("field after its entry");
    previous = name;
    fields.push({ name: decodeUtf8(name), value, writer, stamp });
  }
  return fields;
}

/** A writer has one live entry, in which a field occurs once. */
export function isLaterField(a: WrittenField, b: WrittenField): boolean {
  return a.stamp === b.stamp ? compareBytes(a.writer, b.writer) > 0 : a.stamp > b.stamp;
}
