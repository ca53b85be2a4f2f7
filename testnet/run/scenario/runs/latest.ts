/** `latest` is a link to a run, or a copy where links are not allowed. It is replaced by renaming, so it never mixes two runs. */
import fs from "node:fs";
import { basename, dirname, join } from "node:path";
import { CoterieError } from "../../../../src/core/errors.ts";
import { copyFileNow } from "../../../../src/host/disk/copy-file.ts";
import { readManifest, removeRun, runsFolderName, writeManifest } from "./manifest.ts";

const name = "latest";
/** An attempt fails if another tester replaces the copy at the same moment. */
const attemptsMax = 20;

/** Returns the path of `latest`. Throws `REFUSED` if the user has something of that name. */
export function makeLatest(run: string): string {
  const latest = join(dirname(dirname(run)), name);
  const next = `${run}.next`;
  try {
    linkOrCopy(run, next);
    for (let attempt = 1; ; attempt++) {
      try {
        replace(latest, next, `${run}.previous`);
        return latest;
      } catch (error) {
        if (attempt === attemptsMax) throw error;
      }
    }
  } finally {
    fs.rmSync(next, { recursive: true, force: true });
  }
}

function linkOrCopy(run: string, path: string): void {
  try {
    fs.symlinkSync(join(runsFolderName, basename(run)), path, "dir");
  } catch {
    copyTree(run, path);
    writeManifest(path, false, name);
  }
}

function copyTree(from: string, to: string): void {
  fs.mkdirSync(to, { recursive: true });
  for (const entry of fs.readdirSync(from, { withFileTypes: true }))
    (entry.isDirectory() ? copyTree : copyFileNow)(join(from, entry.name), join(to, entry.name));
}

function isReplaceable(latest: string): boolean {
  const stats = fs.lstatSync(latest, { throwIfNoEntry: false });
  if (stats === undefined) return true;
  if (!stats.isSymbolicLink()) return readManifest(latest) !== undefined;
  const target = fs.readlinkSync(latest);
  if (dirname(target) !== runsFolderName) return false;
  return !fs.existsSync(latest) || readManifest(latest, basename(target)) !== undefined;
}

function replace(latest: string, next: string, previous: string): void {
  if (!isReplaceable(latest))
    throw new CoterieError("REFUSED", `${latest} was not made by Coterie; rename it`);
  try {
    fs.renameSync(next, latest);
  } catch {
    // A folder cannot be replaced in one step.
    fs.renameSync(latest, previous);
    if (fs.lstatSync(previous).isSymbolicLink()) fs.unlinkSync(previous);
    else removeRun(previous, name);
    fs.renameSync(next, latest);
  }
}
