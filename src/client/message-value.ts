/**
 * The values of published messages. An event carries only bytes, so the bytes must show their type, in a way that the command line and
 * hooks can still read and write. Runs in browsers too.
 *
 * | Value | Bytes |
 * |---|---|
 * | A string that is not valid JSON | Its UTF-8 |
 * | Any other string, or JSON value | Its JSON |
 * | Bytes | `bytesMarker`, then those bytes |
 */
import { plainValueBody, requireWellFormed, valueTypes } from "../api/plain-value.ts";
import type { EventMessage } from "../features/network/events/routes.ts";

/** 0xFF, which UTF-8 never contains, and "bytes". */
const bytesMarker = [0xff, 0x62, 0x79, 0x74, 0x65, 0x73];

/** Throws `BAD_VALUE` for what `put` refuses too. */
export function messageBody(
  value: unknown,
  topic: string,
): { type: string; body: Uint8Array | string } {
  const type = valueTypes.bytes;
  if (typeof value === "string") {
    const isPlain = parseText(requireWellFormed(value)) === value;
    return { type, body: isPlain ? value : JSON.stringify(value) };
  }
  const { body } = plainValueBody(value, topic);
  if (typeof body === "string") return { type, body };
  const marked = new Uint8Array(bytesMarker.length + body.length);
  marked.set(bytesMarker);
  marked.set(body, bytesMarker.length);
  return { type, body: marked };
}

export function readMessageValue({ data, dataBase64 = "" }: EventMessage): unknown {
  if (data !== undefined) return parseText(data);
  const bytes = Uint8Array.fromBase64(dataBase64);
  const isMarked = bytesMarker.every((byte, at) => bytes[at] === byte);
  return isMarked ? bytes.slice(bytesMarker.length) : bytes;
}

function parseText(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}
