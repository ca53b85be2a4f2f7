/** Reads JSON documents. Values are slices of the text, so that large numbers keep their digits. */
import { badFormat, encodeUtf8 } from "../../../core/codec.ts";
import { toCoterieError } from "../../../core/errors.ts";
import { sliceElements, sliceProperties } from "../../../core/value.ts";
import { ConvertedLines } from "./converted-lines.ts";

export type JsonObject = Readonly<Record<string, unknown>>;

export function isObject(value: unknown): value is JsonObject {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Undefined for invalid JSON. */
export function tryJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/** The one document of a file, or those of its lines. Throws `BAD_FORMAT`. */
export function parseDocuments(text: string): unknown[] {
  try {
    return [JSON.parse(text)];
  } catch (error) {
    const lines = text.split("\n").filter((line) => line.trim() !== "");
    if (lines.every((line) => tryJson(line) !== undefined)) return lines.map(tryJson);
    const what = text.trimStart().startsWith("[") ? "array" : "file";
    return badFormat(`the ${what} is not valid JSON: ${toCoterieError(error).message}`);
  }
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
  return text.slice(from, to).replaceAll(/[\r\n][ \t]*/g, "");
}
