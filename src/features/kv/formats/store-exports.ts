/** Reads what Consul and etcd export. Both store bytes, and write them as base64. */
import { isUtf8 } from "node:buffer";
import { badFormat } from "../../../core/codec.ts";
import { CoterieError } from "../../../core/errors.ts";
import { ConvertedLines, type ConvertedValue } from "./converted-lines.ts";
import { isObject, type JsonObject } from "./json.ts";

/** The exports have `key`, `flags` and `value`; Consul's HTTP API capitalises them. */
export function isConsulEntry(entry: unknown): boolean {
  return (
    isObject(entry) &&
    (("key" in entry && "flags" in entry) || ("Key" in entry && "Flags" in entry))
  );
}

export function isEtcdEntry(entry: unknown): boolean {
  return isObject(entry) && "key" in entry && "mod_revision" in entry;
}

/** A response without keys has only its header. */
export function isEtcdResponse(document: unknown): document is JsonObject {
  if (!isObject(document) || !isObject(document["header"])) return false;
  const names = Object.keys(document);
  return "revision" in document["header"] && names.every((name) => etcdNames.includes(name));
}
const etcdNames = ["header", "kvs", "more", "count"];

/** `documents` are arrays of entries, or entries. */
export function readConsul(documents: readonly unknown[]): ConvertedLines {
  const lines = new ConvertedLines("entry");
  let hasFlags = false;
  for (const [at, entry] of documents.flat().entries()) {
    const fields = isObject(entry) ? entry : {};
    const key = fields["key"] ?? fields["Key"];
    const value = consulValue(entry);
    if (typeof key !== "string" || value === undefined) {
      return lines.refuse(at + 1, 'a Consul entry must have a "key" and a "value"');
    }
    hasFlags ||= Boolean(fields["flags"] ?? fields["Flags"]);
    lines.add(at + 1, key, storedValue(decode(lines, at + 1, "value", value ?? "")));
  }
  if (hasFlags) lines.warnings.push("Consul's flags are not imported");
  return lines;
}

/** `documents` are responses, arrays of entries, or entries. etcd omits an empty value, but so does `--keys-only`. */
export function readEtcd(documents: readonly unknown[], isNamed: boolean): ConvertedLines {
  const lines = new ConvertedLines("entry");
  const entries = documents
    .flatMap((each) => (isObject(each) && !("key" in each) ? entriesOf(each, lines) : each))
    .map((entry) => (isObject(entry) ? entry : {}));
  if (!isNamed && entries.length > 0 && entries.every((entry) => !("value" in entry))) {
    throw new CoterieError("BAD_FORMAT", "no key has a value, as if etcdctl ran with --keys-only", {
      hint: "give --format etcd if all values are empty",
    });
  }
  for (const [at, entry] of entries.entries()) {
    const key = decode(lines, at + 1, "key", entry["key"]);
    if (!isUtf8(key)) lines.refuse(at + 1, "the key is binary, and Coterie's keys are text");
    const value = decode(lines, at + 1, "value", entry["value"] ?? "");
    lines.add(at + 1, key.toString(), storedValue(value));
  }
  if (entries.some((entry) => Boolean(entry["lease"]))) {
    lines.warnings.push("etcd's leases are not imported: their keys will not expire");
  }
  return lines;
}

function entriesOf(response: JsonObject, lines: ConvertedLines): unknown[] {
  const { kvs = isEtcdResponse(response) ? [] : undefined, count } = response;
  if (!Array.isArray(kvs)) return badFormat("this is not the output of etcdctl get -w json");
  if (Number(count) > kvs.length) {
    lines.warnings.push(`etcd returned only ${kvs.length} of ${Number(count)} keys`);
  }
  return kvs;
}

function decode(lines: ConvertedLines, number: number, what: string, base64: unknown): Buffer {
  const bytes = decodeBase64(base64);
  return bytes ?? lines.refuse(number, `the ${what} is not base64, as it is in an unedited export`);
}

function decodeBase64(base64: unknown): Buffer | undefined {
  const bytes = Buffer.from(typeof base64 === "string" ? base64 : "", "base64");
  return bytes.toString("base64") === base64 ? bytes : undefined;
}

function isText(bytes: Buffer): boolean {
  return isUtf8(bytes) && !/[^\P{Cc}\t\n\r]/u.test(bytes.toString());
}

function storedValue(bytes: Buffer): ConvertedValue {
  return isText(bytes)
    ? { json: JSON.stringify(bytes.toString()) }
    : { base64: bytes.toString("base64") };
}

/** Whether these may be entries of Consul: all values are base64, and one is padded or of text. */
export function haveBase64Values(entries: readonly unknown[]): boolean {
  const values = filledValues(entries);
  return (
    values.every((value) => decodeBase64(value) !== undefined) &&
    values.some((value) => String(value).endsWith("=") || decodesToText(value))
  );
}

/**
 * Whether to decode entries of which some or all lack `flags`. Any word of four letters is base64:
 * "root" of three bytes, which rules decoding out, and "Kyle" of text, which proves nothing.
 */
export function isConsulWithoutFlags(entries: readonly unknown[]): boolean {
  if (entries.some(isConsulEntry)) return haveBase64Values(entries);
  const values = filledValues(entries);
  const isWord = (value: unknown): boolean => /^(?:[A-Z]?[a-z]*|[A-Z]+|\d+)$/.test(String(value));
  return values.every(decodesToText) && !values.every(isWord);
}

function decodesToText(value: unknown): boolean {
  const bytes = decodeBase64(value);
  return bytes !== undefined && isText(bytes);
}

function filledValues(entries: readonly unknown[]): unknown[] {
  return entries.map(consulValue).filter((value) => value !== null && value !== "");
}

function consulValue(entry: unknown): unknown {
  return isObject(entry) ? entry["value" in entry ? "value" : "Value"] : undefined;
}
