/** Texts that a program reads. Edits of different lines can break them together, as a new column and a new row do. */
import { parse as parseToml, TomlError } from "smol-toml";
import type { Span } from "../../../crdt/diff/align.ts";

export const dataFormats = ["json", "csv", "toml"] as const;
export type DataFormat = (typeof dataFormats)[number];

const fieldPatterns: Record<DataFormat, RegExp> = {
  json: /"([^"\\\n]*(?:\\.[^"\\\n]*)*)"/dg,
  csv: /"([^"]*(?:""[^"]*)*)"|([^",;\t\n]+)/dg,
  toml: /"([^"\\\n]*(?:\\.[^"\\\n]*)*)"|'([^'\n]*)'|#.*/dg,
};

/** Returns the format that the first name with a known extension has. */
export function formatOfNames(...names: string[]): DataFormat | undefined {
  return names.flatMap((name) =>
    dataFormats.filter((format) => name.toLowerCase().endsWith(`.${format}`)),
  )[0];
}

/** True if a text parses, and has more than one plain value. In CSV, all rows must have the same number of columns. */
export function isValidAs(format: DataFormat, text: string): boolean {
  const body = text.replace(/^\uFEFF/, "");
  if (format === "csv") return [",", ";", "\t"].some((mark) => hasEqualRows(body, mark));
  try {
    if (format === "json") return isJsonContainer(body);
    return Object.keys(parseToml(body)).length > 0;
  } catch (error) {
    if (error instanceof SyntaxError || error instanceof TomlError) return false;
    throw error;
  }
}

/** Returns what stands between the quotes of each string, and the unquoted cells of CSV. A comment of TOML has no fields. */
export function fieldsOf(format: DataFormat | undefined, text: string): Span[] {
  if (format === undefined) return [];
  return Array.from(text.matchAll(fieldPatterns[format]), ({ indices }) => {
    const [from = 0, to = 0] = indices![1] ?? indices![2] ?? [];
    return { from, to };
  }).filter(({ from, to }) => from < to);
}

/** `JSON.parse` drops all but the last value of a repeated key, so such a text has more colons than properties. */
function isJsonContainer(text: string): boolean {
  let properties = -1; // The reviver also gets the whole value.
  const parsed: unknown = JSON.parse(text, function (this: unknown, _key, value: unknown) {
    if (!Array.isArray(this)) properties++;
    return value;
  });
  const colons = text.replaceAll(fieldPatterns.json, "").split(":").length - 1;
  return parsed instanceof Object && colons === properties;
}

function hasEqualRows(text: string, separator: string): boolean {
  const rows = text.replaceAll(/"[^"]*"/g, "_").match(/[^\r\n]+/g) ?? [];
  const [width = 1, other] = new Set(rows.map((row) => row.split(separator).length));
  return width > 1 && other === undefined;
}
