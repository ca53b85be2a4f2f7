/** Texts that a program reads. Edits of different lines can break them together, as a new column and a new row do. */
import { parse as parseToml, TomlError } from "smol-toml";

export const dataFormats = ["json", "csv", "toml"] as const;
export type DataFormat = (typeof dataFormats)[number];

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
    if (format === "json") return JSON.parse(body) instanceof Object;
    return Object.keys(parseToml(body)).length > 0;
  } catch (error) {
    if (error instanceof SyntaxError || error instanceof TomlError) return false;
    throw error;
  }
}

function hasEqualRows(text: string, separator: string): boolean {
  const rows = text.replaceAll(/"[^"]*"/g, "_").match(/[^\r\n]+/g) ?? [];
  const [width = 1, other] = new Set(rows.map((row) => row.split(separator).length));
  return width > 1 && other === undefined;
}
