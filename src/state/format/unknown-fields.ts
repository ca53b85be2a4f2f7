/** Reads and writes the fields of an entry that earlier releases forward as unknown. `decodeEntry` has checked their framing. */
import { BinaryReader, BinaryWriter } from "../../core/codec.ts";
import type { Entry } from "./entry.ts";

export const unknownField = (entry: Entry, field: number): Uint8Array | undefined =>
  split(entry, field).content;

/** Replaces the field and all that follow it. */
export function withLastField(entry: Entry, field: number, content: Uint8Array): Entry {
  const out = new BinaryWriter().bytes(split(entry, field).before).u8(field).prefixed(content);
  return { ...entry, unknownFields: out.finish() };
}

function split(
  { unknownFields: fields = new Uint8Array(0) }: Entry,
  field: number,
): { readonly before: Uint8Array; readonly content?: Uint8Array } {
  const reader = new BinaryReader(fields);
  while (reader.remaining > 0) {
    const before = fields.subarray(0, reader.offset);
    const [number, content] = [reader.varint(), reader.prefixed(fields.length)];
    if (number >= field) return number === field ? { before, content } : { before };
  }
  return { before: fields };
}
