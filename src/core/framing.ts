/** Frames on a byte stream: each is the length of its body, and the body. */
import { badFormat, BinaryReader, BinaryWriter, concatBytes } from "./codec.ts";
import type { BulkChannel } from "./ports.ts";

export type Framing = {
  readonly length: "u16" | "u32";
  readonly bytesMax: number;
  /** The error message for a body of more than `bytesMax`. */
  readonly tooLarge?: string;
};

export function encodeFrame(body: Uint8Array, { length }: Framing): Uint8Array {
  return new BinaryWriter()[length](body.length).bytes(body).finish();
}

/** Yields the bodies of the frames that the peer sends. Throws `BAD_FORMAT` if one is too large. */
export async function* readFrames(
  { chunks }: Pick<BulkChannel, "chunks">,
  { length, bytesMax, tooLarge }: Framing,
): AsyncGenerator<Uint8Array, void> {
  const start = length === "u16" ? 2 : 4;
  let bytes: Uint8Array = new Uint8Array(0);
  for await (const chunk of chunks) {
    bytes = concatBytes(bytes, chunk);
    while (bytes.length >= start) {
      const end = start + new BinaryReader(bytes)[length]();
      if (end > start + bytesMax) badFormat(tooLarge ?? `a frame of more than ${bytesMax} bytes`);
      if (bytes.length < end) break;
      yield bytes.subarray(start, end);
      bytes = bytes.subarray(end);
    }
  }
}
