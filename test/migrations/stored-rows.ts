import { globSync } from "node:fs";
import { join } from "node:path";
import { scanAnyStore } from "../../src/migrations/any-store.ts";

/** Keys in Latin-1, values in hexadecimal. */
export function rowsOf(folder: string): Map<string, string> {
  const rows = new Map<string, string>();
  scanAnyStore(folder, (key, value) => rows.set(key.toString("latin1"), value.toString("hex")));
  return rows;
}

/** The public one first. */
const storeFolders = (cwd: string): string[] =>
  ["store", ...globSync("scopes/*/*/store", { cwd }).toSorted()].map((path) => join(cwd, path));

export const storesOf = (dataDir: string): Map<string, string>[] =>
  storeFolders(dataDir).map(rowsOf);

export const schemasOf = (dataDir: string): number[] =>
  storesOf(dataDir).map((rows) => Number.parseInt(rows.get("\x08schema")!, 16));
