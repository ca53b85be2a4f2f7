/** SQLite databases with one table of texts. */
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { treeOf } from "../../../../harness/folder-of-test.ts";

export function create(file: string, mode = "wal"): void {
  using database = new DatabaseSync(file);
  database.exec(`pragma journal_mode = ${mode}; create table rows (text)`);
}

export function commit(database: DatabaseSync, text: string): void {
  database.prepare("insert into rows values (?)").run(text);
}

/** Without the tags of conflict copies. */
export const namesIn = (root: string): string[] =>
  Object.keys(treeOf(root))
    .map((name) => name.replace(/conflict-\w{8}/, "conflict"))
    .toSorted();

/** Opens and closes each database in the directory. */
export function rowsIn(root: string): unknown[] {
  const names = Object.keys(treeOf(root)).filter((name) => name.endsWith(".db"));
  const rows = names.flatMap((name) => {
    using database = new DatabaseSync(join(root, name));
    return database.prepare("select text from rows").all();
  });
  return [...new Set(rows.map(({ text }) => String(text)))].toSorted();
}
