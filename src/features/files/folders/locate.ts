/** Finds the folder that a path of this host is in. */
import { basename, dirname, isAbsolute, join, relative, resolve, sep } from "node:path";
import { resolveLinks } from "../../../host/files.ts";

/** The path as the folder at `root` names it, or undefined if it is outside. */
export function pathWithin(root: string, path: string): string | undefined {
  const within = relative(root, path);
  const names = within.split(sep);
  return names[0] === ".." || isAbsolute(within) ? undefined : names.join("/").normalize();
}

/** A link in a folder stands for itself, and one outside for its target. */
export function locate<Folder extends { readonly path: string }>(
  folders: readonly Folder[],
  given: string,
): { readonly folder: Folder; readonly path: string } | undefined {
  const absolute = resolve(given);
  const itself = join(resolveLinks(dirname(absolute)), basename(absolute));
  for (const candidate of [itself, resolveLinks(absolute)]) {
    for (const folder of folders) {
      const path = pathWithin(folder.path, candidate);
      if (path !== undefined) return { folder, path };
    }
  }
  return undefined;
}
