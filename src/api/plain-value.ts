/** The values of programs (strings, bytes and JSON) in requests and replies. Runs in browsers too. */
import { CoterieError } from "../core/errors.ts";
import { limits } from "../core/limits.ts";
import { StoredJson } from "./stored-json.ts";
import { noValueError, typeTagOf, valueJson } from "./value-json.ts";

/** The value of `key` as the body of a request. Throws `BAD_VALUE` for what JSON cannot express. */
export function plainValueBody(
  value: unknown,
  key: string,
): { type: string; body: Uint8Array | string } {
  if (typeof value === "string") return { type: valueTypes.text, body: value };
  const bytes = bytesOf(value);
  if (bytes !== undefined) return { type: valueTypes.bytes, body: bytes };
  const body = value instanceof StoredJson ? value.text : valueJson(value, key);
  return { type: valueTypes.json, body };
}

/** The value as a property of an object in a request. The client checks JSON values when it sends them. */
export function plainValueProperty(value: unknown): { value: unknown } | { valueBase64: string } {
  if (value === undefined) throw noValueError(value);
  if (typeof value === "string") return { value: requireWellFormed(value) };
  const bytes = bytesOf(value);
  return bytes === undefined ? { value } : { valueBase64: bytes.toBase64() };
}

/** The value in a reply. */
export function readPlainValue(reply: {
  readonly value?: unknown;
  readonly valueBase64?: string;
}): unknown {
  const { value, valueBase64 } = reply;
  return valueBase64 === undefined ? value : Uint8Array.fromBase64(valueBase64);
}

/** Of a record, by their names. */
export type Fields = Readonly<Record<string, unknown>>;

export function readPlainFields(
  fields: Readonly<Record<string, Parameters<typeof readPlainValue>[0]>>,
): Fields {
  return Object.fromEntries(
    Object.entries(fields).map(([name, value]) => [name, readPlainValue(value)]),
  );
}

/** The changes that make a record have these fields, without those that are undefined. */
export function plainFieldChanges(fields: Fields): {
  readonly set: Record<string, unknown>;
  readonly setBase64: Record<string, string>;
  readonly unset: string[];
} {
  const set: [string, unknown][] = [];
  const setBase64: [string, string][] = [];
  const unset: string[] = [];
  for (const [name, value] of Object.entries(fields)) {
    const property = value === undefined ? undefined : plainValueProperty(value);
    if (property === undefined) unset.push(name);
    else if ("valueBase64" in property) setBase64.push([name, property.valueBase64]);
    else set.push([name, property.value]);
  }
  return { set: Object.fromEntries(set), setBase64: Object.fromEntries(setBase64), unset };
}

/** Returns the bytes of a buffer or of a view on one, and undefined for any other value. */
export function bytesOf(value: unknown): Uint8Array | undefined {
  const isBuffer = ["ArrayBuffer", "SharedArrayBuffer"].includes(typeTagOf(value));
  try {
    if (isBuffer) return new Uint8Array(value as ArrayBufferLike).slice(); // `fetch` refuses shared memory.
    if (!ArrayBuffer.isView(value)) return undefined;
    return new Uint8Array(value.buffer, value.byteOffset, value.byteLength);
  } catch (cause) {
    const hint = "store the bytes before you transfer their buffer";
    throw new CoterieError("BAD_VALUE", "the buffer is detached", { hint, cause });
  }
}

/** Callers wait only for blobs, so that other writes are serialized at once, and start in the order of the calls. */
export function isBlob(value: unknown): value is Blob {
  return ["Blob", "File"].includes(typeTagOf(value));
}

/** Throws `TOO_LARGE` before it reads a large file into memory, and `BAD_VALUE` if it cannot read it. */
export async function readBlob(blob: Blob): Promise<Uint8Array> {
  if (blob.size > limits.valueBytesMax) {
    const message = `the blob has ${blob.size} bytes, and a value at most ${limits.valueBytesMax}`;
    throw new CoterieError("TOO_LARGE", message);
  }
  try {
    return new Uint8Array(await blob.arrayBuffer());
  } catch (cause) {
    throw new CoterieError("BAD_VALUE", `cannot read the blob: ${String(cause)}`, { cause });
  }
}

/** Returns the values with each blob replaced by its bytes. */
export async function readBlobs(values: Fields): Promise<Fields> {
  const read: [string, unknown][] = [];
  for (const [name, value] of Object.entries(values))
    read.push([name, isBlob(value) ? await readBlob(value) : value]);
  return Object.fromEntries(read);
}

export function requireWellFormed(text: string): string {
  if (text.isWellFormed()) return text;
  throw new CoterieError("BAD_VALUE", "the text has a lone surrogate, which UTF-8 cannot express");
}

/** Content types of the kinds of values. */
export const valueTypes = {
  text: "text/plain; charset=utf-8",
  json: "application/json",
  bytes: "application/octet-stream",
} as const;
