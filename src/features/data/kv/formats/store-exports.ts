/** Reads what Consul and etcd export. Both store bytes, and write them as base64. */
import { isUtf8 } from "node:buffer";
import { badFormat } from "../../../../core/codec.ts";
import { CoterieError } from "../../../../core/errors.ts";
import { ConvertedLines, type ConvertedValue } from "./converted-lines.ts";
import { isObject, type JsonObject } from "./json.ts";

/** Turns any JSON with entries inside it into JSON lines. */
export const entriesFilter = `jq -c '.. | objects | select(has("key") and (.dir | not)) | {key, value: (.value // "")}'`;
const ifDecoded = `if keys and values are already text, convert the file with: ${entriesFilter}`;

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

/** A reply of etcd's version 2, whose keys lie in nested nodes. */
export function isOldEtcdResponse({ action, node }: JsonObject): boolean {
  return typeof action === "string" && isObject(node) && ("dir" in node || "key" in node);
}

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
    .flatMap((each, at) =>
      isObject(each) && !("key" in each) ? entriesOf(each, documents[at + 1]) : each,
    )
    .map((entry) => (isObject(entry) ? entry : {}));
  if (!isNamed && entries.length > 0 && entries.every((entry) => !("value" in entry))) {
    throw new CoterieError("BAD_FORMAT", "no key has a value, as if etcdctl ran with --keys-only", {
      hint: "give --format etcd if all values are empty",
    });
  }
  for (const [at, entry] of entries.entries()) {
    const key = decode(lines, at + 1, "key", entry["key"]);
    if (!isUtf8(key)) {
      const given = JSON.stringify(String(entry["key"]).slice(0, 80));
      const reason = `the key is binary once ${given} is decoded from base64, and Coterie's keys are text`;
      lines.refuse(at + 1, reason, ifDecoded);
    }
    const value = decode(lines, at + 1, "value", entry["value"] ?? "");
    lines.add(at + 1, key.toString(), storedValue(value));
  }
  const leased = entries.findIndex((entry) => Number(entry["lease"] ?? 0) !== 0);
  if (leased >= 0 && !isNamed) {
    const hint = "leave out the keys with leases, or give --format etcd to import them for good";
    lines.refuse(leased + 1, "the key expires with its lease in etcd, but would not here", hint);
  }
  return lines;
}

/** Of a listing in pages, `next` counts the keys that remain. */
function entriesOf(response: JsonObject, next: unknown): unknown[] {
  const { kvs = isEtcdResponse(response) ? [] : undefined, count } = response;
  if (!Array.isArray(kvs)) return badFormat("this is not the output of etcdctl get -w json");
  const missing = Number(count) - kvs.length;
  if (missing > 0 && !(isObject(next) && Number(next["count"]) === missing)) {
    throw new CoterieError(
      "BAD_FORMAT",
      `etcd returned only ${kvs.length} of ${Number(count)} keys`,
      {
        hint: "run etcdctl without --limit and --count-only, or import just these with: jq .kvs",
      },
    );
  }
  return kvs;
}

function decode(lines: ConvertedLines, number: number, what: string, base64: unknown): Buffer {
  const reason = `the ${what} is not base64, as it is in an unedited export`;
  return decodeBase64(base64) ?? lines.refuse(number, reason, ifDecoded);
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
