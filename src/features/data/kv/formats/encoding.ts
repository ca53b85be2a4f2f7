/** The text of an imported file. A legacy encoding is never guessed: the same bytes are valid in most of them. */
import { isUtf8 } from "node:buffer";
import { CoterieError } from "../../../../core/errors.ts";
import { countLineEnds } from "./converted-lines.ts";

/** Returns the standard name of what the user gave as `--encoding`. Throws `USAGE`. */
export function parseEncoding(encoding = "utf-8"): string {
  try {
    return new TextDecoder(encoding).encoding;
  } catch {
    throw new CoterieError("USAGE", `unknown encoding ${JSON.stringify(encoding)}`, {
      hint: "try one such as windows-1252, windows-1251, macintosh, shift_jis or utf-16le",
    });
  }
}

/** Throws `BAD_FORMAT` with the likely cause unless the bytes are UTF-8 text. */
export function requireText(bytes: Buffer): void {
  if (bytes.includes(0)) {
    const start = bytes.subarray(0, 4).toString("latin1");
    const isWide = start.includes("\0");
    throw new CoterieError("BAD_FORMAT", "the file has NUL bytes, so it is not UTF-8 text", {
      hint: isWide
        ? `save it as UTF-8, or give --encoding utf-16${start.startsWith("\0") ? "be" : "le"} if it is UTF-16`
        : "save a spreadsheet as CSV UTF-8, and unpack a compressed file",
    });
  }
  if (isUtf8(bytes)) return;
  const repaired = Buffer.from(bytes.toString());
  const invalid = repaired.findIndex((byte, at) => byte !== bytes[at]);
  const line = countLineEnds(bytes.toString("latin1", 0, invalid)) + 1;
  throw new CoterieError("BAD_FORMAT", `line ${line} is not UTF-8`, {
    hint: "save the file as UTF-8, or name its encoding, as in --encoding windows-1252",
  });
}
