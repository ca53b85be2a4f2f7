/** Renames as rename(2) does. Windows refuses while a reader or a virus scanner has one of the files open, so there it is retried. */
import fs from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { isWindows } from "../os.ts";

/** About 2.5 s in all. */
const pausesMs = isWindows ? [10, 20, 40, 80, 160, 320, 640, 1_280] : [];

function throwUnlessInUse(error: unknown): void {
  const { code = "" } = error as NodeJS.ErrnoException;
  if (!["EPERM", "EACCES", "EBUSY"].includes(code)) throw error;
}

export async function rename(from: string, to: string): Promise<void> {
  for (const pauseMs of pausesMs) {
    try {
      return await fs.promises.rename(from, to);
    } catch (error) {
      throwUnlessInUse(error);
      await sleep(pauseMs);
    }
  }
  return fs.promises.rename(from, to);
}

export function renameSync(from: string, to: string): void {
  for (const pauseMs of pausesMs) {
    try {
      return fs.renameSync(from, to);
    } catch (error) {
      throwUnlessInUse(error);
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, pauseMs);
    }
  }
  return fs.renameSync(from, to);
}
