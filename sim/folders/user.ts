/** What people and their programs do in a folder. It is on the disk at once. */
import { tempDirectory } from "../../src/features/files/folders/disk/folder-disk.ts";
import { childOf, ownDirectory, parentOf } from "../../src/features/files/folders/model/paths.ts";
import type { Drive } from "./drive.ts";
import type { SimInode } from "./sim-files.ts";

type Computer = Pick<Drive, "files">;

/** The user's paths, with the bytes of files, `/` for directories and `-> target` for links. */
export type Tree = Record<string, string>;

export function* entriesOf({ files }: Computer): Generator<[string, SimInode]> {
  for (const entry of files.walk("", files.volume))
    if (entry[0].split("/")[0] !== ownDirectory) yield entry;
}

/**
 * Returns a name of a file that a program has open, or undefined if the file is deleted. A crash
 * can leave a download's temporary name behind, which does not undo the user's deletion.
 */
export function pathOfOpen({ files }: Computer, inode: SimInode | undefined): string | undefined {
  const paths = [...files.walk()].filter(([, each]) => each === inode).map(([path]) => path);
  return paths.every((path) => parentOf(path) === tempDirectory) ? undefined : paths[0];
}

export function treeOf(machine: Computer): Tree {
  const entries = Array.from(entriesOf(machine), ([path, { kind, data }]) => {
    const shown = kind === "directory" ? "/" : kind === "link" ? `-> ${data}` : data;
    return [path, shown] as const;
  });
  return Object.fromEntries(entries.toSorted(([a], [b]) => (a < b ? -1 : 1)));
}

export function makeDirectories({ files }: Computer, path: string): void {
  for (const [at] of [...`${path}/`.matchAll(/\//g)].map(({ index }) => [path.slice(0, index)])) {
    if (files.find(at!) === undefined) files.mkdir(at!);
  }
  files.flushDirectories();
}

/** Overwrites the file, or replaces it by a new one as most editors do. */
export function save(machine: Computer, path: string, data: string, how = "in place"): void {
  const { files } = machine;
  makeDirectories(machine, parentOf(path));
  const at = how === "in place" ? path : childOf(parentOf(path), ".save.swp");
  if (files.find(at) === undefined) files.write(at, 0, new Uint8Array(0));
  writeOpenFile(machine, files.find(at)!, data, at);
  if (at !== path) files.rename(at, path);
  files.flushDirectories();
}

export function writeOpenFile(
  { files }: Computer,
  inode: SimInode,
  data: string,
  path: string,
): void {
  files.setData(inode, data, path);
  inode.flushed = data;
  files.flushDirectories();
}

export function remove(machine: Computer, path: string): void {
  const { files } = machine;
  if (files.find(path)?.kind === "directory") {
    for (const name of files.list(path)) remove(machine, childOf(path, name));
    files.rmdir(path);
  } else files.unlink(path);
  files.flushDirectories();
}

export function move(machine: Computer, from: string, to: string): void {
  makeDirectories(machine, parentOf(to));
  machine.files.rename(from, to);
  machine.files.flushDirectories();
}
