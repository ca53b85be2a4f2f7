import { readdir } from "node:fs/promises";
import { join, relative } from "node:path";
import { CoterieError } from "../../../core/errors.ts";
import { resolveLinks } from "../../../host/files.ts";
import { folderLimits } from "./limits.ts";
import { isReserved } from "./model/paths.ts";
import { RulesOnDisk } from "./rules-on-disk.ts";

/** The first paths that a folder leaves out because of git's rules, the higher ones first. It ends early in a huge tree. */
export async function ignoredByGit(folder: string, count: number): Promise<string[]> {
  const top = resolveLinks(folder);
  const rules = new RulesOnDisk(top, true);
  const paths: string[] = [];
  const queue = [top];
  for (const directory of queue.values().take(folderLimits.searchedDirectoriesMax)) {
    // The folder's status reports what cannot be listed, and the rules that cannot be used.
    const entries = await readdir(directory, { withFileTypes: true }).catch(() => []);
    try {
      for (const entry of entries.filter(({ name }) => !isReserved(name))) {
        const path = join(directory, entry.name);
        const ignorer = rules.ignorerOf(path, entry.isDirectory());
        if (ignorer === undefined && entry.isDirectory()) queue.push(path);
        if (ignorer === "git" && paths.push(relative(top, path)) === count) return paths;
      }
    } catch (error) {
      if (!(error instanceof CoterieError)) throw error;
    }
  }
  return paths;
}
