/** What other processes use of the machine. */
import { readdirSync, readFileSync } from "node:fs";
import { isLinux } from "../os.ts";
import { askSystem } from "../system-programs.ts";

/** Open file descriptors, sockets among them; null where the system does not list them. */
export function descriptorsOf(pid: number): number | null {
  return isLinux ? readdirSync(`/proc/${pid}/fd`).length : null;
}

/** Memory without mapped files; null where the system does not say. */
export function ownBytesOf(pid: number): number | null {
  if (!isLinux) return null;
  const kib = /^RssAnon:\s+(\d+) kB$/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1];
  return kib === undefined ? null : Number(kib) * 1024;
}

/** The sum of their resident memory, from `ps`. Shared pages count once for each process, compressed ones not at all. */
export async function residentBytesOf(pids: readonly string[]): Promise<number> {
  if (pids.length === 0) return 0;
  const text = await askSystem(["ps", "-o", "rss=", "-p", pids.join(",")]).catch(
    (error: unknown) => {
      if ((error as { code?: unknown }).code === 1) return ""; // all have ended
      throw error;
    },
  );
  return text.split("\n").reduce((sum, kib) => sum + Number(kib) * 1024, 0);
}
