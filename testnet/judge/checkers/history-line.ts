/** Parses an event in JSON or EDN so that values with the same meaning have the same `JSON.stringify`, which the checkers compare. */
import { parseEDNString } from "edn-data";

/** An integer that a double cannot hold. `JSON.stringify` prints its digits. */
export type LargeInteger = { readonly rawJSON: string };

export const { rawJSON } = JSON as unknown as { rawJSON: (digits: string) => LargeInteger };

/** Throws if the line is neither. */
export function parseLine(line: string): unknown {
  const edn = /^(?:#[\w.]+\s*)?(\{\s*:.*\})$/s.exec(line)?.[1];
  return parseJson(edn === undefined ? line : ednToJson(edn));
}

/** In long lists of numbers, V8 finds this about ten times faster than `\d{16}`. */
const sixteenDigits = new RegExp(String.raw`\d`.repeat(16));

/** A reviver is several times slower, and only numbers that may be large need one. */
export function parseJson(json: string): unknown {
  return /\d[eE]/.test(json) || sixteenDigits.test(json)
    ? JSON.parse(json, canonical)
    : withSortedKeys(JSON.parse(json));
}

function withSortedKeys(value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value))
    return value.some((each) => typeof each === "object") ? value.map(withSortedKeys) : value;
  const entries = Object.entries(value).map(([key, each]) => [key, withSortedKeys(each)] as const);
  return Object.fromEntries(entries.toSorted(([a], [b]) => (a < b ? -1 : 1)));
}

function ednToJson(edn: string): string {
  // the parser rounds integers that lack the suffix N
  const exact = edn.replaceAll(/"(?:[^"\\]|\\.)*"|;.*|[^\s,;"()[\]{}]+/g, (token) =>
    /^-?\d{16,}$/.test(token) ? `${token}N` : token,
  );
  const parsed = parseEDNString(exact, {
    mapAs: "object",
    keywordAs: "string",
    listAs: "array",
    setAs: "set",
  });
  return JSON.stringify(parsed, (_key, value: unknown) => {
    if (value instanceof Set)
      return [...value].toSorted((a, b) => (String(a) < String(b) ? -1 : 1));
    return typeof value === "bigint" ? rawJSON(String(value)) : value;
  });
}

function canonical(_key: string, value: unknown, context?: { readonly source?: string }): unknown {
  if (typeof value === "number" && Math.abs(value) > Number.MAX_SAFE_INTEGER) {
    const digits = /^(-?\d+)(?:\.0+)?$/.exec(context?.source ?? "")?.[1];
    return rawJSON(digits ?? String(BigInt(value)));
  }
  if (typeof value !== "object" || value === null || Array.isArray(value)) return value;
  return Object.fromEntries(Object.entries(value).toSorted(([a], [b]) => (a < b ? -1 : 1)));
}
