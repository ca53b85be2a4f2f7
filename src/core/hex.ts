import { badFormat } from "./codec.ts";

/** For text from outside. Throws `BAD_FORMAT` for an odd length or other characters. */
export function fromHex(text: string): Uint8Array {
  try {
    return Uint8Array.fromHex(text);
  } catch {
    return badFormat("not hexadecimal");
  }
}
