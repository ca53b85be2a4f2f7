/**
 * A write through a memory mapping changes a file's times only if it causes a page fault. Linux's
 * disk file systems write-protect the pages that they flush, so the next write does. tmpfs never
 * does that, an overlay may be on tmpfs, and macOS and Windows promise nothing.
 */
import { statfsSync } from "node:fs";
import { isLinux } from "../os.ts";
import { askSystem } from "../system-programs.ts";

const syncMsMax = 60_000;

/** The magic numbers are from statfs(2). */
const protectingTypes = { ext4: 0xef53, xfs: 0x58465342, btrfs: 0x9123683e, f2fs: 0xf2f52010 };

/** True if every write to a file in this directory that follows a flush changes its times. */
export function showsWritesAfterFlush(directory: string): boolean {
  return isLinux && Object.values(protectingTypes).includes(statfsSync(directory).type >>> 0);
}

/** Flushes the file system that has this absolute path. Node has no call for syncfs(2). Rejects if `sync` is missing or fails. */
export async function syncFileSystem(path: string): Promise<void> {
  await askSystem(["sync", "-f", path], syncMsMax);
}
