import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { folderLimits } from "./limits.ts";
import { isReserved } from "./model/paths.ts";

const listedTogether = 32;

/** The directories of a tree that have an entry of this name, the higher ones first. It follows no link, and ends early in a huge tree. */
export async function* directoriesWith(name: string, top: string): AsyncGenerator<string> {
  const queue = [top];
  for (let next = 0; next < Math.min(queue.length, folderLimits.searchedDirectoriesMax);) {
    const directories = queue.slice(next, next + listedTogether);
    next += directories.length;
    // What this user cannot list is not synchronized either.
    const listings = await Promise.all(
      directories.map((path) => readdir(path, { withFileTypes: true }).catch(() => [])),
    );
    for (const entry of listings.flat()) {
      if (entry.name === name) yield entry.parentPath;
      if (entry.isDirectory() && !isReserved(entry.name))
        queue.push(join(entry.parentPath, entry.name));
    }
  }
}
