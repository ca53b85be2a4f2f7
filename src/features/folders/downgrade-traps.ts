/** Finds the files that 0.2.0 would send although this release keeps them on their machine. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Store } from "../../core/ports.ts";
import { decodeTextFile } from "../../core/text-file.ts";
import { ifPresent } from "../../host/files.ts";
import { directoriesWith } from "./find-below.ts";
import { firstDefaults, IgnoreRules, isIgnoreFile, Patterns } from "./model/ignore-rules.ts";
import { childOf, gitignoreFile, ignoreFile, isReserved } from "./model/paths.ts";
import { stignoreFile } from "./model/stignore.ts";
import type { FolderSettings } from "./schema.ts";
import { folderTables, JsonTable } from "./store/json-table.ts";
import { RenameRows } from "./store/rename-rows.ts";

const pathsNamed = 5;

/** Reads the directory, since the index may be outdated. Throws if that fails. */
export function* folderTraps(settings: FolderSettings, store: Store): Generator<string> {
  const { path: root, only, receiveOnly } = settings;
  if (receiveOnly === true) return;
  const top = join(root, ignoreFile);
  const text = ifPresent(() => decodeTextFile(readFileSync(top)), "");
  const meta = new JsonTable<{ foldsCase?: boolean }>(store, folderTables.meta).get("folder");
  const moves = new Map(new RenameRows(store).moves());
  const rules = new IgnoreRules(text, [], meta?.foldsCase);
  const oldRules = new Patterns(text, firstDefaults);
  const selection = new IgnoreRules("!*", only);
  const unread: string[] = [];
  const exposed: string[] = [];
  const directories = [""];
  for (const directory of directories) {
    for (const entry of readdirSync(join(root, directory), { withFileTypes: true })) {
      const at = childOf(directory, entry.name);
      const path = at.normalize();
      const isDirectory = entry.isDirectory();
      if (path === stignoreFile || (directory !== "" && isIgnoreFile(path))) unread.push(path);
      if (isReserved(path) || selection.ignores(path, isDirectory)) continue;
      if (oldRules.matches(path, isDirectory)) continue;
      if (rules.ignores(path, isDirectory) || moves.get(path)?.isHeld) exposed.push(path);
      else if (isDirectory) directories.push(at);
    }
  }
  if (unread.length > 0)
    yield `0.2.0 does not read ${listOf(unread)}, and would send the files named there; copy the patterns to ${top}`;
  if (exposed.length > 0) yield `0.2.0 would send ${listOf(exposed)}; add patterns to ${top}`;
}

/** No release up to 0.8.0 reads `.gitignore`. It holds the files that are ignored now, since it finds their rules among the former ones. */
export async function* gitignoreTraps(
  folders: readonly FolderSettings[],
  release: string,
): AsyncGenerator<string> {
  for (const { path, gitignore, receiveOnly } of folders) {
    if (gitignore !== true || receiveOnly === true) continue;
    if ((await directoriesWith(gitignoreFile, path).next()).done === true) continue;
    yield `${release} does not read ${gitignoreFile}, and may send such files that are created later; copy the patterns to ${join(path, ignoreFile)}`;
  }
}

function listOf(paths: readonly string[]): string {
  const rest = paths.length - pathsNamed;
  return paths.toSorted().slice(0, pathsNamed).join(", ") + (rest > 0 ? ` and ${rest} more` : "");
}
