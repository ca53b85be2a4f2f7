/** Waits for the end of another process, which need not be a child of this one. */
import { readFile } from "node:fs/promises";
import { errnoOf } from "../files.ts";

const pollMs = 25;

/** False once the process has ended, even if its parent has not collected it yet (Linux: state Z). */
async function isProcessRunning(pid: number): Promise<boolean> {
  try {
    process.kill(pid, 0);
  } catch (error) {
    return errnoOf(error) !== "ESRCH";
  }
  if (process.platform !== "linux") return true;
  try {
    const stat = await readFile(`/proc/${pid}/stat`, "utf8");
    return stat[stat.lastIndexOf(")") + 2] !== "Z";
  } catch (error) {
    return errnoOf(error) !== "ENOENT" && errnoOf(error) !== "ESRCH";
  }
}

/** Resolves true when the process is gone, false when it is not by the deadline. */
export async function waitForExit(pid: number, timeoutMs: number): Promise<boolean> {
  const deadline = performance.now() + timeoutMs;
  while (await isProcessRunning(pid)) {
    if (performance.now() > deadline) return false;
    await new Promise((resolve) => setTimeout(resolve, pollMs));
  }
  return true;
}
