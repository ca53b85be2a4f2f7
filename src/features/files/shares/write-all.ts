import type { FileHandle } from "node:fs/promises";
import { fileLimits } from "./limits.ts";

/** Repeats `writev`, which may write only a part. */
export async function writeAll(
  file: FileHandle,
  pieces: readonly Uint8Array[],
  from: number,
): Promise<void> {
  let rest = pieces.filter(({ length }) => length > 0);
  for (let at = from; rest.length > 0;) {
    const { bytesWritten } = await file.writev(rest.slice(0, fileLimits.packPiecesMax), at);
    at += bytesWritten;
    rest = skipBytes(rest, bytesWritten);
  }
}

function skipBytes(pieces: readonly Uint8Array[], bytes: number): Uint8Array[] {
  let left = bytes;
  for (const [index, piece] of pieces.entries()) {
    if (left < piece.length) return [piece.subarray(left), ...pieces.slice(index + 1)];
    left -= piece.length;
  }
  return [];
}
