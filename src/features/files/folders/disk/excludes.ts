/** Reads the rules of git that apply in a folder, but that no file of the folder has. */
import { existsSync, readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { toCoterieError } from "../../../../core/errors.ts";
import { resolveLinks, unlessFailing } from "../../../../host/files.ts";
import { excludeFiles, excludesOf, workingCopyAt } from "../git/working-copy.ts";
import { gitignoreFile } from "../model/paths.ts";
import type { PatternFile } from "../model/pattern-files.ts";
import { RulesOnDisk } from "../rules-on-disk.ts";

/** A string says why they cannot be read. A file without text is only to be watched, since it may get patterns. */
export type Excludes = readonly PatternFile[] | string;

/** For the folder's top, these are all rules around it. For another directory, they are those of a working copy that begins there. */
export function readExcludes(root: string, directories: readonly string[]): Excludes[] {
  const top = resolveLinks(root);
  return directories.map((directory) => {
    try {
      if (directory === "") {
        const empty = possibleFiles(top).map((file) => ({ file, prefix: "", text: "" }));
        return [...new RulesOnDisk(top).outerFiles(), ...empty];
      }
      const copy = workingCopyAt(directory.split("/").reduce(spelledIn, top));
      return copy === undefined ? [] : excludesOf(copy);
    } catch (error) {
      return toCoterieError(error).message;
    }
  });
}

/** Returns the files of git around a directory that could apply in it, whether or not they exist. */
function possibleFiles(directory: string, below: readonly string[] = []): string[] {
  const copy = workingCopyAt(directory);
  if (copy !== undefined) return [...below, ...excludeFiles(copy)];
  const parent = dirname(directory);
  return parent === directory ? [] : possibleFiles(parent, [...below, join(parent, gitignoreFile)]);
}

/** The paths of a folder are in Unicode form NFC, and the disk may have another. */
function spelledIn(directory: string, name: string): string {
  const path = join(directory, name);
  if (name.normalize("NFD") === name || existsSync(path)) return path;
  const names = unlessFailing(() => readdirSync(directory));
  return join(directory, names?.find((each) => each.normalize() === name) ?? name);
}
