import { type FileHandle, open } from "node:fs/promises";
import type { Clock } from "../../../../core/ports.ts";
import { errnoOf } from "../../../../host/files.ts";
import { jobLimits } from "../limits.ts";

/** Yields what a running program writes to a file, from its beginning until `isRunning` is false. Yields nothing once it is removed. */
export async function* followFile(
  path: string,
  isRunning: () => boolean,
  clock: Clock,
): AsyncGenerator<Uint8Array, void> {
  let file: FileHandle | undefined;
  try {
    for (let at = 0; ;) {
      const isLast = !isRunning();
      file ??= await openIfExists(path);
      const buffer = Buffer.allocUnsafeSlow(jobLimits.logChunkBytes);
      const { bytesRead = 0 } = (await file?.read(buffer, 0, buffer.length, at)) ?? {};
      at += bytesRead;
      if (bytesRead > 0) yield buffer.subarray(0, bytesRead);
      else if (isLast) return;
      else await clock.sleep(jobLimits.logPollMs);
    }
  } finally {
    await file?.close();
  }
}

async function openIfExists(path: string): Promise<FileHandle | undefined> {
  try {
    return await open(path, "r");
  } catch (error) {
    if (errnoOf(error) !== "ENOENT") throw error;
    return undefined;
  }
}
