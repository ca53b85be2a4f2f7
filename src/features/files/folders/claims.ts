/**
 * Keeps a node from taking over a directory that another running node of this machine synchronizes. A directory names the data
 * directory of its node, and that node's lock and list of folders tell whether the claim still holds. So a copy, or the directory of a node
 * that is gone, is free. A lock in the directory itself would keep its disk from being unmounted.
 */
import { existsSync, readFileSync } from "node:fs";
import { mkdir, rm, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { CoterieError, quotePath } from "../../../core/errors.ts";
import { dataDirPaths, resolveDataDir } from "../../../host/data-dir/data-dir.ts";
import { isLocked } from "../../../host/data-dir/lock.ts";
import { resolveLinks, unlessFailing } from "../../../host/files.ts";
import { quote } from "../../../host/platform/shell.ts";
import { directoriesWith } from "./find-below.ts";
import { ownDirectory } from "./model/paths.ts";

/** `name` is that of the other node's folder, and `path` its directory. */
export type Claim = { readonly dataDir: string; readonly name: string; readonly path: string };

const claimFile = (directory: string): string => join(directory, ownDirectory, "node");

const claimantOf = (directory: string): string | undefined =>
  unlessFailing(() => readFileSync(claimFile(directory), "utf8").replace(/\n$/, ""));

/** Names this node in the directory, which must exist. */
export async function claim(directory: string, dataDir: string): Promise<void> {
  if (claimantOf(directory) === dataDir) return;
  const own = join(directory, ownDirectory);
  if (!existsSync(own)) await mkdir(own, { mode: 0o700 });
  // A copy of the directory may share the file through a hard link.
  await rm(claimFile(directory), { force: true });
  await writeFile(claimFile(directory), `${dataDir}\n`, { mode: 0o600 });
}

/** The folder at a real path, as the node that the directory names lists it. Undefined if that list is unreadable or lacks it. */
function listedFolder(path: string): Claim | undefined {
  try {
    // Releases up to 0.8.0 name no node, and most nodes are in the default place.
    const dataDir = claimantOf(path) ?? resolveDataDir(undefined, process.env);
    const { folders } = JSON.parse(readFileSync(dataDirPaths(dataDir).folders, "utf8")) as {
      folders: Omit<Claim, "dataDir">[];
    };
    const folder = folders.find((each) => resolveLinks(each.path) === path);
    return folder && { ...folder, dataDir, path };
  } catch {
    return undefined;
  }
}

/** The claim of another running node on this very directory, which is a real path. */
export function claimOn(path: string, ownDataDir: string): Claim | undefined {
  const folder = existsSync(join(path, ownDirectory)) ? listedFolder(path) : undefined;
  if (folder === undefined) return undefined;
  const { dataDir, name } = folder;
  try {
    const isOwn = resolveLinks(dataDir) === resolveLinks(ownDataDir);
    return !isOwn && isLocked(dataDir) ? { dataDir, name, path } : undefined;
  } catch {
    return undefined; // A node without a readable lock runs no folder.
  }
}

export function leaveCommand({ dataDir, name }: Claim): string {
  return `coterie --data-dir ${quote(dataDir)} folder leave ${quote(name)}`;
}

/** Throws `CONFLICT` if another running node synchronizes this real path, or a directory around or inside it. */
export async function refuseClaimed(path: string, ownDataDir: string): Promise<void> {
  const check = (directory: string): void => {
    const other = claimOn(directory, ownDataDir);
    if (other === undefined) return;
    const overlap = directory === path ? "" : ` overlaps ${quotePath(directory)}, which`;
    const message = `${quotePath(path)}${overlap} is the folder ${other.name} of the running node in ${quotePath(other.dataDir)}`;
    throw new CoterieError("CONFLICT", message, {
      hint: `choose another directory, or first run: ${leaveCommand(other)}`,
    });
  };
  for (let above = path; above !== dirname(above); above = dirname(above)) check(above);
  for await (const directory of directoriesWith(ownDirectory, path)) check(directory);
}
