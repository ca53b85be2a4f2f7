/** A run's manifest lists the files that the tester wrote. Nothing else is ever deleted, nor a file that has changed since. */
import { lstatSync, readdirSync, readFileSync, rmdirSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { identify, type ProcessIdentity } from "../../../../src/host/process/process-tree.ts";

export const runsFolderName = "runs";
export const logsFolderName = "node-logs";
const manifestName = ".coterie-run.json";

type FileStamp = { readonly name: string; readonly size: number; readonly mtimeMs: number };

export type Manifest = {
  /** The name of the folder. One that was renamed or copied belongs to the user. */
  readonly name: string;
  readonly hasFailed: boolean;
  readonly endedAt: number;
  readonly tester: ProcessIdentity;
  readonly files: readonly FileStamp[];
};

function stampsIn(dir: string, folder = ""): FileStamp[] {
  return readdirSync(join(dir, folder)).flatMap((entry) => {
    const name = join(folder, entry);
    const stats = lstatSync(join(dir, name));
    if (stats.isDirectory() && name === logsFolderName) return stampsIn(dir, name);
    if (!stats.isFile() || name === manifestName) return [];
    return { name, size: stats.size, mtimeMs: stats.mtimeMs };
  });
}

export function writeManifest(dir: string, hasFailed: boolean, name = basename(dir)): void {
  const tester = identify(process.pid)!;
  const manifest: Manifest = { name, hasFailed, endedAt: Date.now(), tester, files: stampsIn(dir) };
  writeFileSync(join(dir, manifestName), JSON.stringify(manifest));
}

/** Returns undefined for anything but the folder of a finished run. */
export function readManifest(dir: string, name = basename(dir)): Manifest | undefined {
  try {
    const manifest = JSON.parse(readFileSync(join(dir, manifestName), "utf8")) as Manifest;
    return manifest.name === name && Array.isArray(manifest.files) ? manifest : undefined;
  } catch {
    return undefined;
  }
}

/** The folder stays if the user has added or changed a file. */
export function removeRun(dir: string, name = basename(dir)): void {
  const manifest = readManifest(dir, name);
  if (manifest === undefined) return;
  const written = new Set(manifest.files.map((file) => JSON.stringify(file)));
  try {
    for (const file of stampsIn(dir))
      if (written.has(JSON.stringify(file))) rmSync(join(dir, file.name), { force: true });
    rmSync(join(dir, manifestName));
    rmdirSync(join(dir, logsFolderName));
    rmdirSync(dir);
  } catch (error) {
    // Another tester may be removing the same run.
    const { code = "" } = error as NodeJS.ErrnoException;
    if (!["ENOENT", "ENOTEMPTY"].includes(code)) throw error;
  }
}
