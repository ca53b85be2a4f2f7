/**
 * Turns the file of `kv import` into the JSON lines that the daemon takes. JSON lines are streamed. Other formats are read into
 * memory and checked first, so that a refused file writes nothing.
 */
import { basename } from "node:path";
import { isEncrypted } from "../../../../cli/age/decrypt.ts";
import { humanBytes } from "../../../../cli/format.ts";
import { Lookahead } from "../../../../cli/lookahead.ts";
import { badFormat } from "../../../../core/codec.ts";
import { CoterieError } from "../../../../core/errors.ts";
import { limits } from "../../../../core/limits.ts";
import { suggest } from "../../../../core/suggest.ts";
import { asUtf8 } from "../../../../core/text-file.ts";
import type { ConvertedLines } from "../formats/converted-lines.ts";
import { parseEncoding, requireText } from "../formats/encoding.ts";
import { readEnv, startsLikeEnv } from "../formats/env.ts";
import {
  isObject,
  linesOfArray,
  linesOfDocuments,
  parseDocuments,
  readObject,
  tryJson,
} from "../formats/json.ts";
import { readProperties } from "../formats/properties.ts";
import {
  entriesFilter,
  haveBase64Values,
  isConsulEntry,
  isEtcdEntry,
  isEtcdResponse,
  isOldEtcdResponse,
  readConsul,
  readEtcd,
} from "../formats/store-exports.ts";
import { readTable, startsLikeTable } from "../formats/table.ts";
import type { FileOptions, ImportFormat } from "../formats/import-options.ts";
import { kvLimits } from "../limits.ts";

export type ImportFile = {
  readonly lines: Uint8Array | AsyncIterable<Uint8Array>;
  readonly warnings?: readonly string[];
  /** What to try if the daemon refuses every line. */
  readonly hint?: string;
};

/** Throws `BAD_FORMAT`, `TOO_LARGE` or `USAGE`. `path` helps to tell the format. */
export async function openImportFile(
  source: AsyncIterable<Uint8Array>,
  path: string,
  options: FileOptions,
): Promise<ImportFile> {
  const format = givenFormat(options);
  const file = new Lookahead(asUtf8(source, parseEncoding(options.encoding)));
  try {
    const head = (await file.readFirstLine()).toString().trimStart();
    const first = tryJson(head.split("\n", 1)[0]!);
    if (isEncrypted(head)) {
      throw new CoterieError("BAD_FORMAT", "this file is encrypted with age", {
        hint: "read an export with `coterie import FILE`; decrypt other files with `age -d`",
      });
    }
    if (isExportHeader(first)) {
      throw new CoterieError("BAD_FORMAT", "this file is from coterie export, and has all types", {
        hint: "read it with: coterie import FILE",
      });
    }
    if (format === "jsonl" && !/^\[(?!"key":)/.test(head)) return { lines: file.all() };
    if (format === undefined && isEntry(first)) {
      const complete = head.split("\n", kvLimits.importHeadLines).map(tryJson).filter(isObject);
      return { lines: file.all(), warnings: base64Warnings(complete) };
    }
    const bytes = await file.readUpTo(kvLimits.importFileBytesMax);
    const text = bytes.toString();
    if (format === undefined && hasBadFirstLine(text, path)) return { lines: file.all() };
    if (bytes.length > kvLimits.importFileBytesMax) throw tooLarge();
    requireText(bytes);
    if (text.trim() === "") return { lines: new Uint8Array() };
    if (format === "csv" || format === "tsv") return converted(await readTable(text, options));
    return format === undefined ? await detect(text, path) : read(text, format);
  } catch (error) {
    await file.close();
    throw error;
  }
}

/** Names of columns imply a table. */
function givenFormat({ format, keyColumn, valueColumn }: FileOptions): ImportFormat | undefined {
  if ((keyColumn ?? valueColumn) === undefined || format === "tsv") return format;
  if (format === undefined || format === "csv") return "csv";
  throw new CoterieError("USAGE", `--format ${format} has no columns`, {
    hint: "leave out --key-column and --value-column",
  });
}

function tooLarge(): CoterieError {
  const max = humanBytes(kvLimits.importFileBytesMax);
  return new CoterieError("TOO_LARGE", `a file that is not JSON lines must be at most ${max}`, {
    hint: "split it, or convert it to JSON lines",
  });
}

function isExportHeader(line: unknown): boolean {
  return isObject(line) && line["format"] === "coterie-export";
}

function isEntry(line: unknown): boolean {
  return (
    isObject(line) &&
    /^(?:expiresAt,)?key,(?:ttlMs,)?value(?:Base64)?$/.test(Object.keys(line).toSorted().join())
  );
}

/** JSON lines remain JSON lines if the first one is bad: the daemon reports it, and writes the others. */
function hasBadFirstLine(text: string, path: string): boolean {
  const start = text.trimStart();
  if (/^(?:\[(?!"key":)|\{[ \t\r]*\n)/.test(start) || formatOfName(path) !== undefined)
    return false;
  let tried = 0;
  for (const [line] of text.matchAll(/^[ \t]*\{[^\n]*/gm)) {
    if (++tried > limits.importInvalidLinesMax) break;
    if (line.length > limits.importLineBytesMax) continue;
    if (isEntry(tryJson(line))) return !startsLikeEnv(text) && tryJson(text) === undefined;
  }
  return false;
}

function formatOfName(path: string): "table" | "env" | "properties" | undefined {
  const name = basename(path).toLowerCase();
  if (/\.[ct]sv$/.test(name)) return "table";
  if (name.endsWith(".properties")) return "properties";
  return /^\.env\b|\.env$/.test(name) ? "env" : undefined;
}

function read(text: string, format: Exclude<ImportFormat, "csv" | "tsv">): ImportFile {
  if (format === "env") return converted(readEnv(text, "option"));
  if (format === "properties") return converted(readProperties(text));
  const documents = parseDocuments(text);
  if (format === "consul") return converted(readConsul(documents));
  if (format === "etcd") return converted(readEtcd(documents, true));
  return readJson(text, documents);
}

function readJson(text: string, documents: readonly unknown[]): ImportFile {
  if (documents.length > 1) return badFormat("the file has more than one JSON document");
  if (!Array.isArray(documents[0])) return converted(readObject(text));
  return { lines: linesOfArray(text), hint: entriesHint };
}

const entriesHint =
  'an entry is {"key": ..., "value": ...}; for base64 values give --format consul or --format etcd';

function converted(lines: ConvertedLines): ImportFile {
  return { lines: lines.finish(), warnings: lines.warnings };
}

const beforeJson = /^\s*(?:(?:\/[/*]|#|```)[^\n]*\n\s*)+[[{]/;

async function detect(text: string, path: string): Promise<ImportFile> {
  const named = formatOfName(path);
  const startsLikeJson = /^\s*[[{]/.test(text);
  if (startsLikeJson && (named === undefined || tryJson(text) !== undefined))
    return detectJson(text, path);
  if (named === undefined && beforeJson.test(text.slice(0, kvLimits.importHeadChars))) {
    throw new CoterieError("BAD_FORMAT", "a comment or a code fence precedes the JSON", {
      hint: "remove it",
    });
  }
  if (named === "env") return converted(readEnv(text, "name"));
  if (named === "properties") return read(text, named);
  if (named === undefined && startsLikeEnv(text)) return converted(readEnv(text, "content"));
  if (named === "table" || startsLikeTable(text)) return converted(await readTable(text, {}));
  return refusedLines(
    text,
    "the format was not recognised; see --format in coterie kv import --help",
  );
}

function detectJson(text: string, path: string): ImportFile {
  const startsLikeEntry = /^\s*\{[ \t]*"(?:key|value|valueBase64)"/.test(text);
  const firstLine = text.trimStart().split("\n", 1)[0]!;
  if (startsLikeEntry && tryJson(firstLine) === undefined && tryJson(text) === undefined) {
    const hasCrEnds = /\}\r+\{/.test(firstLine);
    return refusedLines(text, hasCrEnds ? "its lines end with CR; save it with LF" : entriesHint);
  }
  const documents = parseDocuments(text);
  const entries = documents.flat();
  if (entries.length > 0 && entries.every(isConsulEntry)) return converted(readConsul(documents));
  if (entries.length > 0 && entries.every((each) => isEtcdResponse(each) || isEtcdEntry(each))) {
    return converted(readEtcd(documents, false));
  }
  const [document] = documents;
  if (documents.some(Array.isArray) && entries.some(isConsulEntry)) {
    throw new CoterieError("BAD_FORMAT", 'only some entries have "flags", as those of Consul do', {
      hint: `give --format consul to decode all values from base64, or keep them as written with: ${entriesFilter}`,
    });
  }
  if (documents.length > 1 && firstLine.trim() === "{" && documents.every(hasKeyProperty))
    return {
      lines: linesOfDocuments(text),
      warnings: base64Warnings(documents),
      hint: entriesHint,
    };
  if (Array.isArray(document))
    return { ...readJson(text, documents), warnings: base64Warnings(document) };
  if (documents.length > 1 || !isObject(document)) return refusedLines(text, entriesHint);
  const asObject = "give --format json to make each of its properties a key";
  if (hasKeyProperty(document)) {
    return refusedLines(text, `an object with "key" is read as one entry; ${asObject}`);
  }
  if (isOldEtcdResponse(document)) {
    throw new CoterieError(
      "BAD_FORMAT",
      `the keys may be those within "node", as in a reply of etcd's version 2, or the object's own`,
      {
        hint: `${asObject}, or convert it with: ${entriesFilter}`,
      },
    );
  }
  const keyName = nameBesideValue(document);
  const isMisspelt = suggest(keyName, ["key"]) !== undefined;
  if (/\.(?:jsonl|ndjson|jsonlines)$/i.test(path) || (isMisspelt && !/\.json$/i.test(path))) {
    return refusedLines(
      text,
      `the object is read as one entry, with "key" and "value"; ${asObject}`,
    );
  }
  if (isMisspelt || ["name", "id", "k"].includes(keyName)) {
    throw new CoterieError("BAD_FORMAT", "the object may be one entry, or two keys", {
      hint: `name its properties "key" and "value", or ${asObject}`,
    });
  }
  const list = Object.keys(document).find((name) => [document[name]].flat().some(hasKeyAndValue));
  if (list === undefined) return converted(readObject(text));
  throw new CoterieError(
    "BAD_FORMAT",
    `the keys may be those within ${JSON.stringify(list)}, or the object's own`,
    {
      hint: `import only that part, or ${asObject}`,
    },
  );
}

/** The other name, in lower case, of an object with `value` and one more property; else empty. */
function nameBesideValue(object: object): string {
  const names = Object.keys(object).map((name) => name.toLowerCase());
  const at = names.findIndex((name) => /^value(?:base64)?$/.test(name));
  return names.length === 2 && at >= 0 ? (names[1 - at] ?? "") : "";
}

function hasKeyProperty(value: unknown): boolean {
  return isObject(value) && ("key" in value || "Key" in value);
}

/** An entry, or a directory of etcd's version 2, whose root has no key. */
function hasKeyAndValue(value: unknown): boolean {
  if (isObject(value) && value["dir"] === true && Array.isArray(value["nodes"])) return true;
  return (
    isObject(value) &&
    hasKeyProperty(value) &&
    Object.keys(value).some((name) => /^(?:value|nodes)/i.test(name))
  );
}

/** Lines that are no entries still go to the daemon, since programs read its report of them. */
function refusedLines(text: string, hint: string): ImportFile {
  return { lines: Buffer.from(text), hint };
}

function base64Warnings(entries: readonly unknown[]): string[] {
  return haveBase64Values(entries)
    ? ["the values look like base64, but are stored as written; --format consul decodes them"]
    : [];
}
