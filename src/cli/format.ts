/**
 * Text of others on our terminal. A key, value or name from the network may hold control characters that move the
 * cursor, retitle the window, or (bidirectional overrides, CVE-2021-42574) make a line read as another one. They are
 * shown as `\n`, `\x1b` or `\u{202e}`. A backslash stays as it is: this is for reading; `--json` is exact.
 *
 * Figures for people: `3 h 12 min`, `93.1 MiB`, `12,345`.
 *
 * Values as the API moves them, on one line for people.
 */
import { isUtf8 } from "node:buffer";
import { stringifyExactly } from "../api/stored-json.ts";

export { shortPeerId } from "../core/short-peer-id.ts";

/** C0, DEL, C1; line and paragraph separators; bidirectional marks, embeddings, overrides and isolates; lone surrogates. */
const unsafeCharacters =
  // oxlint-disable-next-line no-control-regex
  /[\u0000-\u001f\u007f-\u009f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069\ufeff]|\p{Cs}/gu;

const namedEscapes: Readonly<Record<string, string>> = { "\n": "\\n", "\r": "\\r", "\t": "\\t" };

function escapeCharacter(character: string): string {
  const short = namedEscapes[character];
  if (short !== undefined) return short;
  const code = character.codePointAt(0) ?? 0;
  const hex = code.toString(16);
  return code <= 0xff ? `\\x${hex.padStart(2, "0")}` : `\\u{${hex}}`;
}

/** One line: nothing in the result moves the cursor. */
export function escapeText(text: string): string {
  return text.replace(unsafeCharacters, escapeCharacter);
}

/** As `escapeText`, but line feeds and tabs stay, for a value shown as a whole. */
export function escapeBlock(text: string): string {
  return text.replace(unsafeCharacters, (character) =>
    character === "\n" || character === "\t" ? character : escapeCharacter(character),
  );
}

/** JSON text that means the same, with the characters that JSON lets through in strings written as `\\uXXXX`. */
export function escapeJson(json: string): string {
  return json.replace(unsafeCharacters, (character) =>
    character === "\n" || character === "\t"
      ? character
      : `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}

/** Bytes as text when they are well-formed UTF-8, else ASCII with every other byte as `\xNN`; not yet escaped. */
export function bytesAsText(bytes: Uint8Array): string {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  if (isUtf8(buffer)) return buffer.toString("utf8");
  let text = "";
  for (const byte of buffer) {
    text += byte < 0x80 ? String.fromCharCode(byte) : `\\x${byte.toString(16)}`;
  }
  return text;
}

const second = 1_000;
const minute = 60 * second;
const hour = 60 * minute;
const day = 24 * hour;

function twoUnits(
  ms: number,
  big: number,
  bigName: string,
  small: number,
  smallName: string,
): string {
  const rest = Math.floor((ms % big) / small);
  const head = `${Math.floor(ms / big)} ${bigName}`;
  return rest === 0 ? head : `${head} ${rest} ${smallName}`;
}

/** The two largest units of a span in milliseconds; negative spans count as none. */
export function humanDuration(ms: number): string {
  const span = Math.max(0, ms);
  if (span < second) return `${Math.round(span)} ms`;
  if (span < 10 * second) return `${(span / second).toFixed(1)} s`;
  if (span < minute) return `${Math.floor(span / second)} s`;
  if (span < hour) return twoUnits(span, minute, "min", second, "s");
  if (span < day) return twoUnits(span, hour, "h", minute, "min");
  return twoUnits(span, day, "d", hour, "h");
}

/** How long ago a Unix time in ms was; `never` for null. */
export function humanAgo(at: number | null, now = Date.now()): string {
  if (at === null) return "never";
  return now - at < second ? "just now" : `${humanDuration(now - at)} ago`;
}

const byteUnits = ["B", "KiB", "MiB", "GiB", "TiB"];

export function humanBytes(bytes: number): string {
  let value = bytes;
  let unit = 0;
  while (value >= 1024 && unit < byteUnits.length - 1) {
    value /= 1024;
    unit++;
  }
  return unit === 0 ? `${bytes} B` : `${value.toFixed(1)} ${byteUnits[unit]}`;
}

export function humanCount(count: number): string {
  return String(count).replace(/\B(?=(?:\d{3})+$)/g, ",");
}

export function plural(count: number, one: string, many = `${one}s`): string {
  return `${humanCount(count)} ${count === 1 ? one : many}`;
}

export function sentence(text: string): string {
  // A path or a setting keeps its spelling.
  const begun = text.replace(/^[a-z](?=[a-z]*[,:;]?(?: |$))/, (letter) => letter.toUpperCase());
  return `${begun}${/[.?]$/.test(text) ? "" : "."}`;
}

/** Shortens the multiaddrs in a text. With its peer id, one is wider than a terminal. */
export function withoutPeerIds(text: string): string {
  return text.replaceAll(/\/p2p\/\w+/g, "");
}

/** `HH:MM:SS` of a Unix time in ms, in local time. */
export function clockTime(at: number): string {
  const time = new Date(at);
  return [time.getHours(), time.getMinutes(), time.getSeconds()]
    .map((part) => String(part).padStart(2, "0"))
    .join(":");
}

/** ISO 8601 in UTC; the number itself when it is outside of what a Date can hold. */
export function isoTime(at: number): string {
  const time = new Date(at);
  return Number.isNaN(time.getTime()) ? String(at) : time.toISOString();
}

type ApiValue = { readonly value?: unknown; readonly valueBase64?: string };

/** Text as it is, JSON as JSON, other bytes with `\xNN`; not yet escaped. */
export function valueText({ value, valueBase64 }: ApiValue): string {
  if (typeof valueBase64 === "string") return bytesAsText(Uint8Array.fromBase64(valueBase64));
  return typeof value === "string" ? value : stringifyExactly(value);
}

/** The fields of a record on one line; not yet escaped. */
export function fieldsText(fields: Readonly<Record<string, ApiValue>>): string {
  return Object.entries(fields)
    .map(([name, value]) => `${name}=${valueText(value)}`)
    .join("  ");
}
