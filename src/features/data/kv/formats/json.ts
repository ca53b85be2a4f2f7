/** Reads JSON documents. Values are slices of the text, so that large numbers keep their digits. */
import { badFormat, encodeUtf8 } from "../../../../core/codec.ts";
import { CoterieError, toCoterieError } from "../../../../core/errors.ts";
import { checkJsonBudget } from "../../../../core/json-budget.ts";
import { limits } from "../../../../core/limits.ts";
import { parseJson, sliceElements, sliceProperties } from "../../../../core/value.ts";
import { kvLimits } from "../limits.ts";
import { ConvertedLines } from "./converted-lines.ts";

export type JsonObject = Readonly<Record<string, unknown>>;

export function isObject(value: unknown): value is JsonObject {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

const fileBudget = { ...limits.jsonBudget, itemsMax: kvLimits.importFileItemsMax };

/** Undefined for JSON that is invalid or over the budget. */
export function tryJson(text: string): unknown {
  try {
    return parseJson(text, fileBudget);
  } catch {
    return undefined;
  }
}

/** The one document of a file, or those that follow each other in it. Throws `BAD_FORMAT` or `TOO_LARGE`. */
export function parseDocuments(text: string): unknown[] {
  checkJsonBudget(`[${text}`, fileBudget); // the bracket makes all lines share the budget
  const documents: unknown[] = [];
  let entries = 0;
  for (const document of eachDocument(text)) {
    entries += Array.isArray(document) ? Math.max(document.length, 1) : 1;
    if (entries > kvLimits.importEntriesMax) {
      const message = `the file has more than ${kvLimits.importEntriesMax} entries`;
      throw new CoterieError("TOO_LARGE", message, { hint: "split it into smaller parts" });
    }
    documents.push(document);
  }
  return documents;
}

function* eachDocument(text: string): Generator<unknown, void> {
  try {
    yield JSON.parse(text);
  } catch (error) {
    const what = text.trimStart().startsWith("[") ? "array" : "file";
    const why = toCoterieError(error).message.replaceAll(/\s+/g, " "); // it quotes the file
    const problem = `the ${what} is not valid JSON: ${why}`;
    for (const part of documentTexts(text)) {
      const document = tryJson(part);
      yield document === undefined ? badFormat(problem) : document;
    }
  }
}

/** A document is one line, or is indented as by jq: from a bracket alone on a line to the next at the start of one. */
function* documentTexts(text: string): Generator<string, void> {
  for (const [part] of text.matchAll(/[[{][ \t]*\r?\n(?:[^]*?\n[\]}]|[^]*)|\S[^\n]*/g)) yield part;
}

/** One line for each document; the daemon checks them. Each must be valid JSON. */
export function linesOfDocuments(text: string): Uint8Array {
  const lines = Array.from(documentTexts(text), (part) =>
    oneLine(part, { from: 0, to: part.length }),
  );
  return encodeUtf8(lines.join("\n"));
}

/** One line for each element; the daemon checks them. `text` must be valid JSON. */
export function linesOfArray(text: string): Uint8Array {
  return encodeUtf8(
    sliceElements(text)
      .map((range) => oneLine(text, range))
      .join("\n"),
  );
}

/** One key for each property. `text` must be valid JSON. */
export function readObject(text: string): ConvertedLines {
  const lines = new ConvertedLines("entry");
  for (const [at, property] of sliceProperties(text).entries()) {
    lines.add(at + 1, property.name, { json: oneLine(text, property) });
  }
  return lines;
}

function oneLine(
  text: string,
  { from, to }: { readonly from: number; readonly to: number },
): string {
  return text.slice(from, to).replaceAll(/[\r\n][ \t\r\n]*/g, "");
}
