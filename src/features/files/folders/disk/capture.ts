/** Reads a file that never stops changing, such as a log, in the pause between two writes. */
import { folderLimits } from "../limits.ts";
import { type FileStat, type FileSystem, isSameStat, statOf } from "./file-system.ts";

/** The whole content that a file had at one moment, and its stat data at that moment. */
export type Capture = { readonly stat: FileStat; readonly bytes: Uint8Array };

/**
 * Copying is much faster than hashing, so it fits into shorter pauses. Returns undefined if every
 * try met a write, or if the file was replaced or has outgrown `bytesMax`.
 */
export function capture(
  fs: FileSystem,
  { at, ino }: { readonly at: string; readonly ino: number },
  bytesMax: number,
): Capture | undefined {
  // The tries share their memory, since touching new pages takes longer than copying.
  const memory = Buffer.allocUnsafe(2 * bytesMax);
  for (let tries = 0; tries < folderLimits.tornReadsMax; tries++) {
    const stat = fs.stat(at);
    if (stat?.kind !== "file" || stat.ino !== ino || stat.size > bytesMax) return undefined;
    const bytes = memory.subarray(0, stat.size);
    // A write within one tick of the clock may change no stat data, so two copies must agree.
    const again = memory.subarray(stat.size, 2 * stat.size);
    const isWhole = fs.read(at, 0, bytes) === stat.size && fs.read(at, 0, again) === stat.size;
    if (isWhole && isSameStat(fs.stat(at), stat) && bytes.equals(again))
      return { stat: statOf(stat), bytes };
  }
  return undefined;
}
