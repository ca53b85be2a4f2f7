import { constants, open } from "node:fs/promises";
import { join } from "node:path";
import { Semaphore } from "../../../../core/semaphore.ts";
import { ownDataDirs } from "../../../../host/data-dir/own-files.ts";
import { errnoOf, fileProblem } from "../../../../host/files.ts";
import { syncFile, syncFolder } from "../../../../host/platform/files/flush.ts";
import { syncFileSystem } from "../../../../host/platform/files/mapped-writes.ts";
import { isWindows } from "../../../../host/platform/os.ts";
import { entryUrl } from "../../../../host/process/entry-url.ts";
import { WorkerThread } from "../../../../host/process/worker-thread.ts";
import { ownDirectory } from "../model/paths.ts";
import type { DiskRequest } from "./disk-worker.ts";
import type { Excludes } from "./excludes.ts";
import { type BlockWrite, type Disk, remoteDisk } from "./folder-disk.ts";

/** A thread takes about 20 MB, so it exists only while files change. */
const idleMs = 20_000;
/** Concurrent flushes share commits of the file system's journal. One of Node's four threads stays free for the stores. */
const flushesMax = 3;
/** Files are opened ahead of their flush, since each call takes a turn of a busy event loop. */
const openFilesMax = 16;
/** Of a directory that is gone, or on a file system that cannot flush directories. */
const harmlessErrors = ["ENOENT", "ENOTDIR", "EINVAL", "ENOTSUP"];

/** Copying larger blocks to the thread, and collecting the copies, costs more than a few asynchronous calls. */
const directBytesMin = 256 * 1024;

/** Does the file system work of all folders, so that a slow disk does not block the event loop. */
export class DiskThread {
  readonly #flushes = new Semaphore(flushesMax);
  readonly #openFiles = new Semaphore(openFilesMax);
  readonly #thread = new WorkerThread({
    entry: entryUrl("disk-worker", import.meta.url),
    heapMiBMax: 1_024,
    youngMiBMax: 4,
    requestMsMax: 3_600_000, // without hard links, a file of any size is copied to history
    waitingMax: 4_096,
    idleMs,
  });

  diskOf(root: string): Disk {
    const flushOne = (path: string, kind: "file" | "directory"): Promise<void> =>
      kind === "file"
        ? syncFile(join(root, path), this.#flushes)
        : syncFolder(join(root, path), this.#flushes).catch((error: unknown) => {
            if (!harmlessErrors.includes(errnoOf(error) ?? "")) throw error;
          });
    // calls take effect in order, so a cancelled download never writes after its successor has begun
    let writing: Promise<unknown> = Promise.resolve();
    const call = (method: DiskRequest["method"], words: unknown[]): Promise<unknown> => {
      const writes = method === "writeBlocks" ? (words[0] as BlockWrite[]) : [];
      if (!writes.some(({ bytes }) => bytes.length >= directBytesMin)) {
        return writing.then(() =>
          this.#thread.ask({ root, dataDirs: ownDataDirs(), method, words } satisfies DiskRequest),
        );
      }
      return (writing = writing.then(() => writeDirectly(root, writes)));
    };
    return remoteDisk(call, {
      isWindows,
      // Only a mounted disk has the folder's own directory.
      flushAll: () => syncFileSystem(join(root, ownDirectory)),
      flush: async (paths, kind) => {
        await Promise.all(paths.map((path) => this.#openFiles.run(() => flushOne(path, kind))));
      },
    });
  }

  /** @internal See `readExcludes`. */
  excludesOf(root: string, directories: string[]): Promise<Excludes[]> {
    const request: DiskRequest = { root, dataDirs: [], method: "excludes", words: directories };
    return this.#thread.ask(request) as Promise<Excludes[]>;
  }

  stop(): Promise<void> {
    return this.#thread.stop();
  }
}

/** As `FolderDisk.writeBlocks`. */
async function writeDirectly(root: string, writes: readonly BlockWrite[]) {
  const failures = new Map<string, string>();
  for (const [path, blocks] of Map.groupBy(writes, (write) => write.path)) {
    try {
      await using file = await open(
        join(root, path),
        constants.O_WRONLY | constants.O_CREAT | constants.O_NOFOLLOW,
      );
      for (const { offset, bytes } of blocks) {
        for (let done = 0; done < bytes.length;) {
          done += (await file.write(bytes, done, bytes.length - done, offset + done)).bytesWritten;
        }
      }
    } catch (error) {
      failures.set(path, `cannot write it: ${fileProblem(error)}`);
    }
  }
  return writes.map(({ path }) => failures.get(path));
}
