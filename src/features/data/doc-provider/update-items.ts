/**
 * Yjs updates as the items of a log. One that is larger than a value may be is cut into parts, since a single paste or image cannot be
 * split into valid updates. Layout: docs/reference/formats/state.md, "Values".
 */
import * as Y from "yjs";

/** As `limits.valueBytesMax`; all of `limits` would be a third of the library for browsers. */
const itemBytesMax = 256 * 1024;
const partTag = new TextEncoder().encode("coterie/yjs-part/1");
/** The tag, then four u32: the sender, its number for the update, the index of the part, and the count of parts. */
const headerBytes = partTag.length + 16;
const partBytes = itemBytesMax - headerBytes;

export class UpdateItems {
  /** The parts of updates that are not complete yet, by their indexes. */
  readonly #parts = new Map<string, Map<number, Uint8Array>>();
  readonly #sender: number;
  #updates = 0;

  /** `sender` is a random u32. */
  constructor(sender: number) {
    this.#sender = sender;
  }

  encode(update: Uint8Array): Uint8Array[] {
    if (update.length <= itemBytesMax) return [update];
    const [number, count] = [this.#updates++, Math.ceil(update.length / partBytes)];
    return Array.from({ length: count }, (_, index) => {
      const bytes = update.subarray(index * partBytes, (index + 1) * partBytes);
      const item = concat([partTag, new Uint8Array(16), bytes]);
      const header = new DataView(item.buffer, partTag.length);
      for (const [at, field] of [this.#sender, number, index, count].entries())
        header.setUint32(4 * at, field);
      return item;
    });
  }

  /** Returns undefined for a part that completes no update. Throws unless the result can be parsed as an update. */
  decode(item: Uint8Array): Uint8Array | undefined {
    const update = partTag.every((byte, at) => item[at] === byte) ? this.#addPart(item) : item;
    if (update !== undefined) Y.decodeUpdate(update);
    return update;
  }

  #addPart(item: Uint8Array): Uint8Array | undefined {
    const header = new DataView(
      item.buffer,
      item.byteOffset + partTag.length,
      item.length - partTag.length,
    );
    const field = (at: number): number => header.getUint32(4 * at);
    const [id, index, count] = [`${field(0)} ${field(1)}`, field(2), field(3)];
    if (index >= count) throw new RangeError("the part is beyond its update");
    const parts = this.#parts.get(id) ?? new Map<number, Uint8Array>();
    this.#parts.set(id, parts.set(index, item.subarray(headerBytes)));
    if (parts.size < count) return undefined;
    this.#parts.delete(id);
    return concat([...parts].toSorted(([a], [b]) => a - b).map(([, bytes]) => bytes));
  }
}

function concat(pieces: readonly Uint8Array[]): Uint8Array {
  const whole = new Uint8Array(pieces.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const piece of pieces) {
    whole.set(piece, at);
    at += piece.length;
  }
  return whole;
}
