import { badFormat, encodeUtf8 } from "./codec.ts";
import { toHex } from "./hex.ts";

/** Decodes UTF-8, or UTF-16 with a byte order mark, as Windows PowerShell writes it. */
export function decodeTextFile(bytes: Uint8Array): string {
  return new TextDecoder(encodingOf(bytes)).decode(bytes);
}

/** A first line without the byte order mark before it, and without anything from a CR on. */
export function bareLine(line: string): string {
  return line.replaceAll(/^\ufeff|\r.*/gs, "");
}

export function encodingOf([first, second]: Uint8Array): string {
  if (first === 0xff && second === 0xfe) return "utf-16le";
  return first === 0xfe && second === 0xff ? "utf-16be" : "utf-8";
}

/** The chunks of such a file as UTF-8, without the byte order mark. Throws `BAD_FORMAT` for invalid UTF-16. */
export async function* asUtf8(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let encoding: string | undefined;
  let decoder: InstanceType<typeof TextDecoder> | undefined;
  const convert = (chunk?: Uint8Array): Uint8Array => {
    try {
      decoder ??= new TextDecoder(encoding, { fatal: true });
      return encodeUtf8(decoder.decode(chunk, { stream: chunk !== undefined }));
    } catch {
      return badFormat("the file begins as UTF-16, but is damaged");
    }
  };
  for await (const chunk of chunks) {
    const hasUtf8Mark = encoding === undefined && toHex(chunk.subarray(0, 3)) === "efbbbf";
    encoding ??= encodingOf(chunk);
    yield encoding === "utf-8" ? chunk.subarray(hasUtf8Mark ? 3 : 0) : convert(chunk);
  }
  if (decoder !== undefined) convert();
}

/** Encodes a text in the encoding of the file that it replaces. */
export function encodeLike(original: Uint8Array, text: string): Uint8Array {
  const encoding = encodingOf(original);
  if (encoding === "utf-8") return encodeUtf8(text);
  const bytes = Buffer.from(`\ufeff${text}`, "utf16le");
  return encoding === "utf-16le" ? bytes : bytes.swap16();
}
