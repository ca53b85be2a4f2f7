/** Finds the scripts of threads and child processes, which must be of the same build as the code that starts them. */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";
import { checkClaim } from "../data-dir/claim.ts";
import { unlessFailing } from "../files.ts";
import { lateFile } from "./late-files.ts";

/** One for each node of this process. */
const spareFolders = new Set<string>();

/** Lets `matchingScript` write scripts into a locked data directory, after deleting those of an earlier daemon. Returns the function that ends this. */
export function allowSpareScripts(dataDir: string): () => void {
  const folder = join(dataDir, "spare-scripts");
  unlessFailing(() => rmSync(folder, { recursive: true, force: true }));
  spareFolders.add(folder);
  return () => void spareFolders.delete(folder);
}

/**
 * Returns the script to start now for an `entryUrl`. If an upgrade has replaced that file, this writes a copy of the original. On a
 * full disk, the new file is the best that there is.
 */
export function matchingScript(entry: URL): string {
  const installed = fileURLToPath(entry);
  const source = lateFile(basename(installed));
  const [folder] = spareFolders;
  if (source === undefined || folder === undefined || holds(installed, source)) return installed;
  return unlessFailing(() => spareScript(folder, basename(installed, ".js"), source)) ?? installed;
}

function spareScript(folder: string, name: string, source: Buffer): string {
  const file = join(folder, `${name}.mjs`);
  if (holds(file, source)) return file;
  checkClaim(folder);
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  writeFileSync(file, source, { mode: 0o600 });
  return file;
}

function holds(file: string, bytes: Buffer): boolean {
  return unlessFailing(() => readFileSync(file).equals(bytes)) ?? false;
}
