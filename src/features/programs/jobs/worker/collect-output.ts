/** Turns what the program of a job has printed into a part of its outcome. Output that is too large loses its beginning. */
import { createReadStream, readFileSync, statSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import type { Content } from "../../../files/content-store.ts";
import { jobLimits } from "../limits.ts";
import type { Outcome } from "../protocol.ts";

/** Resolves with null if the file cannot be stored. */
type AddFile = (path: string) => Promise<Content | null>;
type Kept = { readonly output: Outcome["stdout"]; readonly dropped: number };

export async function collectOutput(
  folder: string,
  add: AddFile,
  bytesMax = Infinity,
): Promise<Pick<Outcome, "stdout" | "stderr" | "droppedBytes">> {
  const stdout = await keepEnd(join(folder, "stdout"), add, bytesMax);
  const stderr = await keepEnd(join(folder, "stderr"), add, bytesMax);
  const output = { stdout: stdout.output, stderr: stderr.output };
  if (stdout.dropped + stderr.dropped === 0) return output;
  return { ...output, droppedBytes: { stdout: stdout.dropped, stderr: stderr.dropped } };
}

async function keepEnd(path: string, add: AddFile, bytesMax: number): Promise<Kept> {
  // A job that was cancelled before its program began has no such file.
  const size = statSync(path, { throwIfNoEntry: false })?.size ?? 0;
  if (size === 0) return { output: null, dropped: 0 };
  const dropped = Math.max(0, size - bytesMax);
  const readEnd = () => buffer(createReadStream(path, { start: dropped, end: size - 1 }));
  if (size - dropped <= jobLimits.inlineBytesMax) {
    const bytes = dropped === 0 ? readFileSync(path).subarray(0, size) : await readEnd();
    return { output: { bytes: bytes.length, base64: bytes.toString("base64") }, dropped };
  }
  // The file itself stays whole, since somebody may be following it.
  const kept = dropped === 0 ? path : `${path}.end`;
  if (dropped > 0) await writeFile(kept, await readEnd());
  const output = await add(kept);
  return output === null ? keepEnd(path, add, jobLimits.inlineBytesMax) : { output, dropped };
}
