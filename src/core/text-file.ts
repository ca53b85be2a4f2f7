/** Turns a user's file into text. A byte order mark names its encoding, as in the WHATWG Encoding Standard and as Windows writes it. */
import { badFormat, encodeUtf8 } from "./codec.ts";

const marks = [
  ["utf-8", [0xef, 0xbb, 0xbf]],
  ["utf-16le", [0xff, 0xfe]],
  ["utf-16be", [0xfe, 0xff]],
] as const;

const markOf = (start: Uint8Array): (typeof marks)[number] | undefined =>
  marks.find(([, mark]) => mark.every((byte, at) => byte === start[at]));

type DecodeOptions = {
  /** Throws a `TypeError` for invalid bytes, instead of replacing them. */
  readonly fatal?: boolean;
  /** Leaves the mark of UTF-8 in the text, so that it is written back. */
  readonly keepsMark?: boolean;
};

/** A file without a mark is UTF-8. */
export function decodeTextFile(
  bytes: Uint8Array,
  { fatal = false, keepsMark = false }: DecodeOptions = {},
): string {
  const [encoding = "utf-8"] = markOf(bytes) ?? [];
  const ignoreBOM = keepsMark && encoding === "utf-8";
  return new TextDecoder(encoding, { fatal, ignoreBOM }).decode(bytes);
}

/** A first line without the byte order mark before it, and without anything from a CR on. */
export function bareLine(line: string): string {
  return line.replaceAll(/^\ufeff|\r.*/gs, "");
}

/**
 * The chunks of a file as UTF-8, without the mark. `encoding` is that of a file without one. UTF-8 passes unchecked, so that its reader
 * can name the line of a fault. Throws `BAD_FORMAT`.
 */
export async function* asUtf8(
  chunks: AsyncIterable<Uint8Array>,
  encoding = "utf-8",
): AsyncGenerator<Uint8Array> {
  let decoder: InstanceType<typeof TextDecoder> | undefined;
  const convert = (chunk?: Uint8Array): Uint8Array => {
    try {
      return encodeUtf8(decoder!.decode(chunk, { stream: chunk !== undefined }));
    } catch {
      return badFormat(`the file is not valid ${decoder!.encoding}`);
    }
  };
  for await (const chunk of chunks) {
    const [marked = encoding, mark = []] = (decoder ? undefined : markOf(chunk)) ?? [];
    decoder ??= new TextDecoder(marked, { fatal: true });
    yield decoder.encoding === "utf-8" ? chunk.subarray(mark.length) : convert(chunk);
  }
  if (decoder !== undefined) convert();
}

/** Encodes a text in the encoding of the file that it replaces. */
export function encodeLike(original: Uint8Array, text: string): Uint8Array {
  const [encoding = "utf-8"] = markOf(original) ?? [];
  if (encoding === "utf-8") return encodeUtf8(text);
  const bytes = Buffer.from(`\ufeff${text}`, "utf16le");
  return encoding === "utf-16le" ? bytes : bytes.swap16();
}
