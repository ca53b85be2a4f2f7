/** Reads a log while it grows. */
import type { FileHandle } from "node:fs/promises";
import { StringDecoder } from "node:string_decoder";
import { setTimeout as sleep } from "node:timers/promises";

const pollMs = 200;
const chunkBytes = 64 * 1024;

/** Whole lines, as many as there are at a time. */
export async function* newLines(
  file: FileHandle,
  follows: () => boolean,
): AsyncGenerator<string[]> {
  const buffer = Buffer.alloc(chunkBytes);
  const decoder = new StringDecoder("utf8");
  let begun = "";
  for (let at = 0; ;) {
    if ((await file.stat()).size < at) at = 0; // it was truncated at its limit
    const { bytesRead } = await file.read(buffer, 0, chunkBytes, at);
    at += bytesRead;
    const lines = (begun + decoder.write(buffer.subarray(0, bytesRead))).split("\n");
    begun = lines.pop() ?? "";
    if (lines.length > 0) yield lines;
    if (bytesRead > 0) continue;
    if (!follows()) break;
    await sleep(pollMs);
  }
  if (begun !== "") yield [begun];
}
