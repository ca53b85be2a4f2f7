/** Log files to which processes append their output. */
import { appendFileSync, closeSync, openSync, readSync, statSync, truncateSync } from "node:fs";
import { checkClaim } from "../data-dir/claim.ts";

export const logFileBytesMax = 64 * 1024 * 1024;
export const logEndBytes = 64 * 1024;
export const truncationNote = "coterie: the log reached 64 MiB, and only its end is kept:";

function sizeOf(path: string): number {
  return statSync(path, { throwIfNoEntry: false })?.size ?? 0;
}

/** The last 64 KiB; empty if there is no such file. */
export function readLogEnd(path: string): string {
  const size = sizeOf(path);
  if (size === 0) return "";
  const bytes = Buffer.alloc(Math.min(size, logEndBytes));
  const file = openSync(path, "r");
  readSync(file, bytes, 0, bytes.length, size - bytes.length);
  closeSync(file);
  return bytes.toString();
}

/** Removes all but the end of a log that is over the limit. It is truncated in place, since its writers keep it open. */
export function limitLogFile(path: string): void {
  if (sizeOf(path) <= logFileBytesMax) return;
  checkClaim(path);
  const end = readLogEnd(path);
  truncateSync(path);
  appendFileSync(path, `${truncationNote}\n${end}`);
}
