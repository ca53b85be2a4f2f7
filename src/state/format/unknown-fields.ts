/** Reads and writes the fields of an entry that earlier releases forward as unknown. `decodeEntry` has checked their framing. */
import { BinaryReader, BinaryWriter } from "../../core/codec.ts";
import type { Entry } from "./entry.ts";

const noFields = new Uint8Array(0);

export function unknownField({ unknownFields }: Entry, field: number): Uint8Array | undefined {
  return unknownFields && locate(unknownFields, field).content;
}

export function withUnknownField(entry: Entry, field: number, content: Uint8Array): Entry {
  const { unknownFields: fields = noFields } = entry;
  const { from, to } = locate(fields, field);
  const out = new BinaryWriter().bytes(fields.subarray(0, from)).varint(field).prefixed(content);
  if (to < fields.length) out.bytes(fields.subarray(to));
  return { ...entry, unknownFields: out.finish() };
}

/** Returns where a field is, or where it belongs, since fields ascend. */
function locate(
  fields: Uint8Array,
  field: number,
): { from: number; to: number; content?: Uint8Array } {
  for (const reader = new BinaryReader(fields); reader.remaining > 0; reader.skipPrefixed()) {
    const [from, number] = [reader.offset, reader.varint()];
    if (number > field) return { from, to: from };
    if (number === field)
      return { from, content: reader.prefixed(fields.length), to: reader.offset };
  }
  return { from: fields.length, to: fields.length };
}
