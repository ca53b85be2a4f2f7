/** Reads and writes the fields of an entry that earlier releases forward as unknown. `decodeEntry` has checked their framing. */
import { BinaryReader, BinaryWriter } from "../../core/codec.ts";
import type { Entry } from "./entry.ts";

export function unknownField(entry: Entry, field: number): Uint8Array | undefined {
  return entry.unknownFields && fieldsOf(entry).get(field);
}

export function withUnknownField(entry: Entry, field: number, content: Uint8Array): Entry {
  const out = new BinaryWriter();
  const fields = [...fieldsOf(entry).set(field, content)].toSorted(([a], [b]) => a - b);
  for (const [number, bytes] of fields) out.varint(number).prefixed(bytes);
  return { ...entry, unknownFields: out.finish() };
}

function fieldsOf({ unknownFields = new Uint8Array(0) }: Entry): Map<number, Uint8Array> {
  const [reader, fields] = [new BinaryReader(unknownFields), new Map<number, Uint8Array>()];
  while (reader.remaining > 0) fields.set(reader.varint(), reader.prefixed(unknownFields.length));
  return fields;
}
