/**
 * Values and their JSON. A value is bytes with a kind: `text` (UTF-8), `json` (JSON text, kept exactly as written) or
 * `bytes`. In JSON it is `value` (a string, or the JSON itself) or `valueBase64`. Other members of the network may store
 * bytes that do not fit their kind; those appear as base64.
 *
 * JSON values are slices of the text they arrived in, because `JSON.parse` followed by `JSON.stringify` would change
 * large integers, `1.0`, `1e400`, escapes, spacing and the order of keys. `JSON.parse` decides what is valid (RFC 8259);
 * slicing runs only on text that it accepted, so it can skip strings and brackets without checking them again.
 */
import { badFormat, BinaryWriter, decodeUtf8 } from "./codec.ts";
import { CoterieError, toCoterieError } from "./errors.ts";
import { checkJsonBudget, closingQuote, type JsonBudget } from "./json-budget.ts";
import { limits } from "./limits.ts";

/** The index of a kind is its number in stored entries. */
const valueKinds = ["bytes", "text", "json"] as const;

export type Value = { readonly kind: (typeof valueKinds)[number]; readonly bytes: Uint8Array };

/** Returns the body of an entry: one byte for the kind, then the value. */
export function encodeValue(value: Value): Uint8Array {
  return new BinaryWriter().u8(valueKinds.indexOf(value.kind)).bytes(value.bytes).finish();
}

/** A kind that this version does not know is read as bytes. */
export function decodeValue(body: Uint8Array): Value {
  const { kind, bytes } = viewValue(body);
  return { kind, bytes: bytes.slice() };
}

/** @internal As `decodeValue`, without a copy. Use it only briefly, since it keeps the body's whole batch in memory. */
export function viewValue(body: Uint8Array): Value {
  const kind = valueKinds[body[0] ?? 0];
  return kind === undefined ? { kind: "bytes", bytes: body } : { kind, bytes: body.subarray(1) };
}

/** A part of a text, from `from` up to `to`, without surrounding white space. */
type TextRange = { readonly from: number; readonly to: number };
export type JsonProperty = TextRange & { readonly name: string };

const tab = 0x09;
const lineFeed = 0x0a;
const carriageReturn = 0x0d;
const space = 0x20;
const quote = 0x22;
const comma = 0x2c;
const openBracket = 0x5b;
const closeBracket = 0x5d;
const openBrace = 0x7b;
const closeBrace = 0x7d;

/** Throws `BAD_FORMAT` for invalid JSON, and `TOO_LARGE` for JSON over the budget. */
export function parseJson(text: string, budget: JsonBudget = limits.jsonBudget): unknown {
  checkJsonBudget(text, budget);
  try {
    return JSON.parse(text);
  } catch {
    return badFormat("not JSON");
  }
}

/** Parses a record that any member may have written. Returns undefined unless it has fields. */
export function parseJsonFields(bytes: Uint8Array): Record<string, unknown> | undefined {
  try {
    const parsed: unknown = JSON.parse(decodeUtf8(bytes));
    if (typeof parsed !== "object" || parsed === null) return undefined;
    return parsed as Record<string, unknown>;
  } catch {
    return undefined;
  }
}

/**
 * As `parseJson`, for JSON that carries many values within `valueDepth` brackets. Each value has a budget of its own, and may be
 * an empty array in the result, so that they are never all in memory. The caller slices them from the text.
 */
export function parseEnvelope(text: string, valueDepth: number): unknown {
  if (text.length <= limits.valueBytesMax) return parseJson(text);
  const around: string[] = [];
  let from = 0;
  let depth = 0;
  for (let at = 0; at < text.length && around.length <= limits.jsonBudget.itemsMax; at++) {
    const char = text.charCodeAt(at);
    if (char === quote) at = closingQuote(text, at);
    else if (char === closeBrace || char === closeBracket) depth--;
    else if (char !== openBrace && char !== openBracket) continue;
    else if (depth < valueDepth) depth++;
    else {
      around.push(text.slice(from, at));
      from = skipNested(text, at);
      parseJson(text.slice(at, from));
      at = from - 1;
    }
  }
  return parseJson([...around, text.slice(from)].join("[]"));
}

/**
 * Returns the properties of the object that begins at `from`, in order. `text` must be valid JSON. Throws `BAD_FORMAT` if it
 * is not an object, or if a name appears twice.
 */
export function sliceProperties(text: string, from = 0): JsonProperty[] {
  const properties: JsonProperty[] = [];
  const names = new Set<string>();
  let at = enterBrackets(text, from, openBrace, "an object");
  while (text.charCodeAt(at) !== closeBrace) {
    const nameEnd = skipString(text, at);
    const name = propertyName(text, at, nameEnd);
    if (names.has(name)) badFormat(`the property ${JSON.stringify(name)} appears twice`);
    names.add(name);
    const valueFrom = skipSpace(text, skipSpace(text, nameEnd) + 1);
    const to = skipValue(text, valueFrom);
    properties.push({ name, from: valueFrom, to });
    at = nextElement(text, to);
  }
  return properties;
}

/** Returns the elements of the array that begins at `from`, in order. `text` must be valid JSON. */
export function sliceElements(text: string, from = 0): TextRange[] {
  const elements: TextRange[] = [];
  let at = enterBrackets(text, from, openBracket, "an array");
  while (text.charCodeAt(at) !== closeBracket) {
    const to = skipValue(text, at);
    elements.push({ from: at, to });
    at = nextElement(text, to);
  }
  return elements;
}

function enterBrackets(text: string, from: number, opening: number, what: string): number {
  const at = skipSpace(text, from);
  if (text.charCodeAt(at) !== opening) badFormat(`not ${what}`);
  return skipSpace(text, at + 1);
}

/** Returns the start of the next element, or the position of the closing bracket. */
function nextElement(text: string, end: number): number {
  const at = skipSpace(text, end);
  return text.charCodeAt(at) === comma ? skipSpace(text, at + 1) : at;
}

function propertyName(text: string, from: number, to: number): string {
  const raw = text.slice(from + 1, to - 1);
  return raw.includes("\\") ? (JSON.parse(text.slice(from, to)) as string) : raw;
}

function skipSpace(text: string, from: number): number {
  let at = from;
  for (;;) {
    const char = text.charCodeAt(at);
    if (char !== space && char !== tab && char !== lineFeed && char !== carriageReturn) return at;
    at++;
  }
}

/** `from` is at the opening quote; returns the position after the closing one. */
function skipString(text: string, from: number): number {
  const end = closingQuote(text, from);
  return end < text.length ? end + 1 : badFormat("not JSON: a string is not closed");
}

function skipValue(text: string, from: number): number {
  const char = text.charCodeAt(from);
  if (char === quote) return skipString(text, from);
  if (char === openBrace || char === openBracket) return skipNested(text, from);
  return skipWord(text, from);
}

function skipNested(text: string, from: number): number {
  let depth = 0;
  let at = from;
  while (at < text.length) {
    const char = text.charCodeAt(at);
    if (char === quote) {
      at = skipString(text, at);
      continue;
    }
    at++;
    if (char === openBrace || char === openBracket) depth++;
    else if ((char === closeBrace || char === closeBracket) && --depth === 0) return at;
  }
  return badFormat("not JSON: a bracket is not closed");
}

/** A number, `true`, `false` or `null`. */
function skipWord(text: string, from: number): number {
  let at = from;
  while (at < text.length && !isWordEnd(text.charCodeAt(at))) at++;
  return at > from ? at : badFormat("a value is missing");
}

function isWordEnd(char: number): boolean {
  return char <= space || char === comma || char === closeBracket || char === closeBrace;
}

/**
 * Returns `"value":...` or `"valueBase64":"..."` on a single line, with JSON as it was written. Line breaks in JSON text are always
 * between tokens, where a space is equivalent.
 */
export function valueProperty(value: Value): string {
  const json = jsonText(value);
  return json === undefined ? `"valueBase64":"${value.bytes.toBase64()}"` : `"value":${json}`;
}

/** Undefined if the bytes do not fit their kind, or are nested too deeply: many programs fail to read such JSON. */
function jsonText(value: Value): string | undefined {
  if (value.kind === "bytes") return undefined;
  try {
    const text = decodeUtf8(value.bytes);
    if (value.kind === "text") return JSON.stringify(text);
    const parsed = parseJson(text);
    if (typeof parsed === "string" && parsed.isWellFormed()) return JSON.stringify(parsed);
    if (isNestedDeeper(text, limits.jsonDepthMax)) return undefined;
    return text.trim().replaceAll(/[\r\n]/g, " ");
  } catch {
    return undefined;
  }
}

/** `text` must be valid JSON. */
function isNestedDeeper(text: string, depthMax: number): boolean {
  if (text.length <= 2 * depthMax) return false;
  let depth = 0;
  for (let at = 0; at < text.length; at++) {
    const char = text.charCodeAt(at);
    if (char === quote) at = skipString(text, at) - 1;
    else if (char === closeBrace || char === closeBracket) depth--;
    else if ((char === openBrace || char === openBracket) && ++depth > depthMax) return true;
  }
  return false;
}

/**
 * Creates a value from JSON text. A string becomes `text`, whatever escapes it was written with. Everything else stays JSON, byte
 * for byte, and so do strings with lone surrogates, which UTF-8 cannot represent.
 */
export function valueFromJson(raw: string): Value {
  if (raw.startsWith('"')) {
    const text = JSON.parse(raw) as string;
    if (text.isWellFormed()) return requireValueSize({ kind: "text", bytes: Buffer.from(text) });
  }
  return requireValueSize({ kind: "json", bytes: Buffer.from(raw) });
}

/** Throws `BAD_VALUE` for anything except padded standard base64. */
export function valueFromBase64(base64: unknown): Value {
  if (typeof base64 !== "string")
    throw new CoterieError("BAD_VALUE", "valueBase64 is not a string");
  const bytes = Buffer.from(base64, "base64");
  if (bytes.toString("base64") !== base64) {
    throw new CoterieError("BAD_VALUE", "valueBase64 is not base64");
  }
  return requireValueSize({ kind: "bytes", bytes });
}

/** Content types of a request body that is a value. */
export const valueContentTypes = [
  "text/plain",
  "application/json",
  "application/octet-stream",
] as const;

/** Creates a value from a request body. JSON is validated and kept as written. Throws `BAD_VALUE` if the body is malformed. */
export function valueFromBody(type: string, bytes: Uint8Array): Value {
  if (type === "text/plain") {
    requireWellFormed(() => decodeUtf8(bytes));
    return { kind: "text", bytes };
  }
  if (type === "application/json") {
    requireWellFormed(() => parseJson(decodeUtf8(bytes)));
    return { kind: "json", bytes };
  }
  return { kind: "bytes", bytes };
}

function requireWellFormed(parse: () => unknown): void {
  try {
    parse();
  } catch (error) {
    throw new CoterieError("BAD_VALUE", `the value is ${toCoterieError(error).message}`);
  }
}

function requireValueSize(value: Value): Value {
  const length = value.bytes.length;
  if (length <= limits.valueBytesMax) return value;
  throw new CoterieError(
    "TOO_LARGE",
    `a value must be at most ${limits.valueBytesMax} bytes; this one has ${length}`,
  );
}
