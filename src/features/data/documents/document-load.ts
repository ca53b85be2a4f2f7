/**
 * A document keeps all its edits, so it fills up. A node warns early, and stops editing well before it would stop reading: members that
 * are offline may add more, and the text must still get out.
 */
import { CoterieError } from "../../../core/errors.ts";
import { clientOfUpdate, decodeDocUpdate, type DocPiece } from "../../../crdt/text.ts";
import { documentLimits } from "./limits.ts";

export type DocLoad = {
  /** The number of its live entries, and their size. */
  readonly entries: number;
  readonly bytes: number;
  /** An estimate of what Yjs needs for them. */
  readonly memoryBytes: number;
};

/** As measured for an insertion, or a deleted range, that splits an item of Yjs. */
const bytesPerChange = 450;

export const fullDocumentFix =
  "continue in a new document: coterie doc export KEY -o FILE, then coterie doc edit NEW-KEY FILE";

export function memoryBytesOf(pieces: readonly DocPiece[]): number {
  return pieces.reduce((sum, { update }) => {
    return sum + update.length + bytesPerChange * changesIn(update);
  }, 0);
}

function changesIn(update: Uint8Array): number {
  try {
    const { structs, deletes } = decodeDocUpdate(update, clientOfUpdate(update) ?? 0);
    return deletes.values().reduce((sum, ranges) => sum + ranges.length, structs.length);
  } catch (error) {
    if (error instanceof CoterieError) return 1;
    throw error;
  }
}

/** Returns 1 for a document that takes no more edits. */
export function fullnessOf({ bytes, memoryBytes }: DocLoad): number {
  const { docBytesMax, docMemoryBytesMax } = documentLimits;
  return Math.max(bytes / docBytesMax, memoryBytes / docMemoryBytesMax);
}

export function isFilling(load: DocLoad): boolean {
  const { docFullnessWarned, docEntriesWarned } = documentLimits;
  return fullnessOf(load) >= docFullnessWarned || load.entries >= docEntriesWarned;
}

/** Throws `TOO_LARGE`. */
export function checkReadable(load: DocLoad): void {
  if (fullnessOf(load) <= documentLimits.docFullnessReadMax) return;
  throw new CoterieError("TOO_LARGE", "this document has too many edits to be read", {
    hint: "see who wrote to it: coterie explain KEY",
  });
}
