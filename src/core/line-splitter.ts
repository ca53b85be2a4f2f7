/** Splits a stream of bytes into lines. A line over the size limit is reported at once, as it may never end, and is not kept. */
import { BinaryWriter } from "./codec.ts";

/** A line without its line feed; undefined if it is over the limit. */
export type LineBytes = Uint8Array | undefined;

const lineFeed = 0x0a;
const empty = new Uint8Array();

export class LineSplitter {
  readonly #bytesMax: number;
  /** The part of the current line that was in earlier chunks. */
  #begun = new BinaryWriter();
  #tooLong = false;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Yields the lines that end in this chunk; those that also begin in it are views into it. */
  *push(chunk: Uint8Array): Generator<LineBytes, void> {
    let from = 0;
    for (;;) {
      const end = chunk[from] === lineFeed ? from : chunk.indexOf(lineFeed, from);
      if (end < 0) break;
      if (this.#tooLong) this.#tooLong = false;
      else yield this.#finish(end === from ? empty : chunk.subarray(from, end));
      from = end + 1;
    }
    if (this.#tooLong) return;
    const rest = chunk.subarray(from);
    this.#tooLong = !this.#fits(rest);
    if (this.#tooLong) yield this.#finish(rest);
    else this.#begun.bytes(rest);
  }

  /** Yields the last line if the stream ended without a line feed. */
  *end(): Generator<LineBytes, void> {
    if (this.#begun.length > 0) yield this.#finish(empty);
  }

  #finish(piece: Uint8Array): LineBytes {
    const line = this.#fits(piece) ? this.#joined(piece) : undefined;
    if (this.#begun.length > 0) this.#begun = new BinaryWriter();
    return line;
  }

  #joined(piece: Uint8Array): Uint8Array {
    return this.#begun.length === 0 ? piece : this.#begun.bytes(piece).finish();
  }

  #fits(piece: Uint8Array): boolean {
    return this.#begun.length + piece.length <= this.#bytesMax;
  }
}
