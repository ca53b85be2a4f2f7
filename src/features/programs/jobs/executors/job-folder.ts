/**
 * The working directory of a job, and its inputs there. The few small steps that every job takes are synchronous: handing each to another
 * thread costs several times as much as the step itself.
 */
import { execFile } from "node:child_process";
import {
  lstatSync,
  mkdirSync,
  opendirSync,
  readdirSync,
  rmdirSync,
  symlinkSync,
  unlinkSync,
} from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { CoterieError } from "../../../../core/errors.ts";
import { unlessFailing } from "../../../../host/files.ts";
import type { JobToRun } from "./executor.ts";

type JobInputs = Pick<JobToRun, "folder" | "inputs">;

/** Freeing the blocks of a larger file could block the event loop. */
const smallFileBytesMax = 2 ** 16;

export function checkInputNames({ inputs }: Pick<JobToRun, "inputs">): void {
  const names = new Set<string>();
  for (const { name } of inputs) {
    if (!/^[^/\0]+$/.test(name) || name === "." || name === ".." || names.has(name)) {
      throw new CoterieError("BAD_REQUEST", `${JSON.stringify(name)} is not a valid input name`);
    }
    names.add(name);
  }
}

/** For a job without a sandbox, which could write through the links. */
export function linkInputs({ folder, inputs }: JobInputs): void {
  mkdirSync(join(folder, "work"), { recursive: true });
  for (const { name, path } of inputs) symlinkSync(path, join(folder, "work", name));
}

/** Removes the links, or the empty files and folders on which a sandbox had mounted the inputs. What the program wrote stays. */
export function removeInputs({ folder, inputs }: JobInputs): void {
  for (const { name } of inputs) {
    const path = join(folder, "work", name);
    const stat = lstatSync(path, { throwIfNoEntry: false });
    if (stat?.isSymbolicLink() || (stat?.isFile() && stat.size === 0)) unlinkSync(path);
    else if (stat?.isDirectory() && isEmptyFolder(path)) rmdirSync(path);
  }
}

export function isEmptyFolder(path: string): boolean {
  using folder = opendirSync(path, { bufferSize: 1 });
  return folder.readSync() === null;
}

/** Removes the folder of a job that has ended, if it has left only short output. Returns false if anything remains. */
export function removeIfSmall(folder: string): boolean {
  const remove = (): boolean => {
    for (const name of readdirSync(folder)) {
      const path = join(folder, name);
      const stat = lstatSync(path);
      if (stat.isDirectory()) rmdirSync(path);
      else if (stat.size <= smallFileBytesMax) unlinkSync(path);
    }
    rmdirSync(folder);
    return true;
  };
  return unlessFailing(remove) ?? false;
}

/** Removes the folder of a job that has ended. Its paths may be too long for Node, and its folders closed to their owner. */
export async function removeJobFolder(folder: string): Promise<void> {
  await openFolders(folder);
  await promisify(execFile)("rm", ["-rf", "--", folder]);
}

/** Lets the owner read all files and folders of a job that has ended. */
export async function openFolders(folder: string): Promise<void> {
  // on macOS, options end at the mode, and `--` after it would be a file
  await promisify(execFile)("chmod", ["-R", "--", "u+rwX", folder]);
}
