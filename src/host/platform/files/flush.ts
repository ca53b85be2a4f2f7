/**
 * Flushes by path. Windows flushes only what is open for writing, and no folders: NTFS logs changes of folders in order, and the next
 * flush of a file commits them.
 */
import fs, { closeSync, fsyncSync, openSync } from "node:fs"; // every command loads this file, and `fs.promises` loads on use
import { isWindows } from "../os.ts";

const flags = isWindows ? "r+" : "r";

/** Runs the flush itself, the only slow step. */
type Turns = { run(flush: () => Promise<void>): Promise<void> };

export async function syncFile(path: string, turns?: Turns): Promise<void> {
  await using file = await fs.promises.open(path, flags);
  await (turns?.run(() => file.sync()) ?? file.sync());
}

/** Makes new and renamed files survive a power failure. */
export async function syncFolder(folder: string, turns?: Turns): Promise<void> {
  if (isWindows) return;
  await syncFile(folder, turns).catch((error: NodeJS.ErrnoException) => {
    // Some network mounts cannot flush a folder.
    if (error.code !== "EINVAL" && error.code !== "ENOTSUP") throw error;
  });
}

/** Blocks meanwhile. */
export function syncFileNow(path: string): void {
  const file = openSync(path, flags);
  try {
    fsyncSync(file);
  } finally {
    closeSync(file);
  }
}

/** Blocks meanwhile. */
export function syncFolderNow(folder: string): void {
  if (!isWindows) syncFileNow(folder);
}
