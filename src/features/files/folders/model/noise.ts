/** Tells data from what wiping or encrypting leaves of it, by the first bytes of a file. */
import { isUtf8 } from "node:buffer";
import { folderLimits } from "../limits.ts";

export type Noise = "blank" | "random";

/** Common formats that look random after their signature. */
const compressed =
  /^(?:\xff\xd8\xff|\x89PNG|GIF8|RIFF|.{4}ftyp|.E\xdf\xa3|ID3|OggS|fLaC|%PDF|wOF|PK|.\x8b|BZh|\xfd7zXZ|\(\xb5\/\xfd|7z|Rar!)/s;

export function noiseOf(start: Uint8Array): Noise | undefined {
  const sample = start.subarray(0, folderLimits.noiseSampleBytes);
  if (sample.length === 0) return undefined;
  if (sample.every((byte) => byte === 0) || sample.every((byte) => byte === 0xff)) return "blank";
  if (isUtf8(sample) || compressed.test(String.fromCharCode(...sample.subarray(0, 8))))
    return undefined;
  const isUsed = new Uint8Array(256);
  for (const byte of sample) isUsed[byte] = 1;
  // the number of distinct values among that many random bytes
  const expected = 256 * (1 - (255 / 256) ** sample.length);
  return isUsed.reduce((sum, each) => sum + each) >= 0.8 * expected ? "random" : undefined;
}
