import { readdirSync } from "node:fs";
import { join } from "node:path";
import { errnoOf } from "../files.ts";
import { damagedStorePrefix, type DataDirPaths, dataDirPaths } from "./data-dir.ts";

/** The paths of the databases that repairs have kept: those of the public store first, and then those of private namespaces. */
export function damagedStores({ store, scopes }: DataDirPaths): string[] {
  const copies = pathsIn(scopes).flatMap((scope) => pathsIn(scope));
  const folders = [store, ...copies.map((copy) => dataDirPaths(copy).store)];
  return folders.flatMap((folder) => pathsIn(folder, damagedStorePrefix));
}

function pathsIn(folder: string, prefix = ""): string[] {
  try {
    const names = readdirSync(folder).filter((name) => name.startsWith(prefix));
    return names.toSorted().map((name) => join(folder, name));
  } catch (error) {
    // File managers leave files such as .DS_Store among the folders.
    if (errnoOf(error) === "ENOENT" || errnoOf(error) === "ENOTDIR") return [];
    throw error;
  }
}
