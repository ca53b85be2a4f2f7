/**
 * Recognizes the synchronized folders of all nodes by the `.coterie` directory at their top, so it needs no daemon. A folder that is paused
 * or was left counts too, since its files are sent once it continues.
 */
import { existsSync, readdirSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { errnoOf, resolveLinks } from "../files.ts";

const stateName = ".coterie";
/** The marker, the journal and the history. A data directory may be named `.coterie` too, and has none of them. */
const stateEntry = /^(?:id-|journal-\d|history$)/;

/** Some file systems ignore case. */
export function hasFolderStateName(path: string): boolean {
  return basename(path).toLowerCase() === stateName;
}

export function isFolderTop(directory: string): boolean {
  try {
    return readdirSync(join(directory, stateName)).some((name) => stateEntry.test(name));
  } catch (error) {
    // The `.coterie` of another user's folder can be seen, but not listed.
    return errnoOf(error) === "EACCES" && existsSync(join(directory, stateName));
  }
}

function* upwardsFrom(path: string): Generator<string> {
  yield path;
  if (dirname(path) !== path) yield* upwardsFrom(dirname(path));
}

/** The top of the folder that a path leads to or into. The path need not exist. */
export function folderAround(path: string): string | undefined {
  return upwardsFrom(resolve(resolveLinks(path))).find(isFolderTop);
}

/** True if a path without symbolic links is, or is inside, a folder's `.coterie`. */
export function isInFolderState(real: string): boolean {
  return upwardsFrom(real).some((path) => hasFolderStateName(path) && isFolderTop(dirname(path)));
}
