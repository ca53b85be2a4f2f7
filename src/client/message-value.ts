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
    return { type, body: isJson(requireWellFormed(value)) ? JSON.stringify(value) : value };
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

/** Most plain text fails this test, which is far cheaper than the `SyntaxError` of `JSON.parse`. */
const mayBeJson = /^\s*(?:["[{]|(?:-?\d[\d.eE+-]*|true|false|null)\s*$)/;

function isJson(text: string): boolean {
  if (!mayBeJson.test(text)) return false;
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/**
 * Parses JSON unless that would lose something. A bare word, such as the commit `52371e2` or the version `1.10`, is JSON only as
 * `JSON.stringify` writes it. Objects, arrays and quoted strings may have any layout, as other languages give them.
 */
function parseText(text: string): unknown {
  if (!mayBeJson.test(text)) return text;
  try {
    const value: unknown = JSON.parse(text);
    if (JSON.stringify(value) === text) return value;
    return /^\s*["[{]/.test(text) && keepsNumbers(text) ? value : text;
  } catch {
    return text;
  }
}

/** False if parsing would round an integer, or make a number infinite. */
function keepsNumbers(json: string): boolean {
  let isExact = true;
  JSON.parse(json, (_key, value: unknown, context?: { readonly source?: string }) => {
    if (typeof value !== "number") return value;
    const source = context?.source ?? "";
    if (!Number.isFinite(value)) isExact = false;
    else if (/^-?\d{16,}$/.test(source) && String(value) !== source) isExact = false;
    return value;
  });
  return isExact;
}
