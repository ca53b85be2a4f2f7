/** The thread of `DiskThread`. */
import { parentPort } from "node:worker_threads";
import { fileProblem } from "../../../../host/files.ts";
import { readExcludes } from "./excludes.ts";
import { nodeFileSystem } from "./file-system.ts";
import { callDisk, type FolderDisk } from "./folder-disk.ts";

export type DiskRequest = {
  readonly root: string;
  readonly dataDirs: readonly string[];
  readonly method: keyof FolderDisk | "excludes";
  readonly words: unknown[];
};

parentPort?.on("message", ({ root, dataDirs, method, words }: DiskRequest) => {
  try {
    const value =
      method === "excludes"
        ? readExcludes(root, words as string[])
        : callDisk(nodeFileSystem(root, dataDirs), method, words);
    const blocks =
      method === "readBlocks" ? (value as (Uint8Array<ArrayBuffer> | undefined)[]) : [];
    parentPort?.postMessage(
      { value },
      blocks.flatMap((block) => block?.buffer ?? []),
    );
  } catch (error) {
    parentPort?.postMessage({ error: { code: "BAD_FILE", message: fileProblem(error) } }, []);
  }
});
