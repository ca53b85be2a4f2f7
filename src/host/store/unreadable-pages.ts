/** Reads files with bad sectors. A page that the disk cannot read counts as zeroed, which the checks of each format take for damage. */
import { closeSync, fstatSync, openSync, readSync } from "node:fs";
import { errnoOf } from "../files.ts";

const pageBytes = 4_096;
const chunkBytes = 1024 * pageBytes;

/** Fills `bytes` from an offset of the file, with zeros after its end. Returns false if the disk could not read all of them. */
export function readOrZero(file: number, bytes: Buffer, at: number): boolean {
  try {
    // Linux returns the bytes before a bad sector, and fails the next read.
    for (let done = 0, read = 1; read > 0 && done < bytes.length; done += read) {
      read = readSync(file, bytes, done, bytes.length - done, at + done);
      if (read === 0) bytes.fill(0, done);
    }
    return true;
  } catch (error) {
    if (errnoOf(error) !== "EIO") throw error;
  }
  if (bytes.length <= pageBytes) bytes.fill(0);
  else
    for (let page = 0; page < bytes.length; page += pageBytes)
      readOrZero(file, bytes.subarray(page, page + pageBytes), at + page);
  return false;
}

/** Yields the whole file, with zeros for the pages that cannot be read. */
export function* readableChunks(path: string): Generator<Buffer> {
  const file = openSync(path, "r");
  try {
    const { size } = fstatSync(file);
    for (let at = 0; at < size; at += chunkBytes) {
      const chunk = Buffer.allocUnsafe(Math.min(chunkBytes, size - at));
      readOrZero(file, chunk, at);
      yield chunk;
    }
  } finally {
    closeSync(file);
  }
}
