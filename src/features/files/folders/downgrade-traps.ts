/** Finds the folders whose ignored files 0.8.0 would send. */
import { join } from "node:path";
import { directoriesWith } from "./find-below.ts";
import { gitignoreFile, ignoreFile } from "./model/paths.ts";
import type { FolderSettings } from "./schema.ts";

/** 0.8.0 does not read `.gitignore`. It holds the files that are ignored now, since it finds their rules among the former ones. */
export async function* gitignoreTraps(folders: readonly FolderSettings[]): AsyncGenerator<string> {
  for (const { path, gitignore, receiveOnly } of folders) {
    if (gitignore !== true || receiveOnly === true) continue;
    if ((await directoriesWith(gitignoreFile, path).next()).done === true) continue;
    yield `0.8.0 does not read ${gitignoreFile}, and may send such files that are created later; copy the patterns to ${join(path, ignoreFile)}`;
  }
}
