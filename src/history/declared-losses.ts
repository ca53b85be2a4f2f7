/**
 * A *declared loss* is what a write takes from a counter although it looks like any other addition. The entry declares it
 * (state/format/entry.ts), so that every member keeps it as an erasure. For example, an import that sets a counter from 7 to 3 adds -4,
 * and declares the loss of 4. The writer's later entries carry the latest losses on.
 */
import { decodeEntry, encodeEntry } from "../state/format/entry.ts";
import { lossesOf } from "../state/format/extensions.ts";
import { zeroHash } from "../state/format/header.ts";
import type { Arrival } from "../state/storage/live-entries-writer.ts";
import type { ErasedEntry } from "./erasure-rows.ts";

/** Returns the losses that an entry is the first to declare. Each has an epoch of its own, apart from the sums that a deletion erases. */
export function newLosses({ entry, writer, superseded }: Arrival): ErasedEntry[] {
  const declared = lossesOf(entry);
  if (declared.length === 0) return [];
  const known = superseded.flatMap(({ encoded }) => lossesOf(decodeEntry(encoded)));
  return declared
    .filter(({ stamp }) => !known.some((each) => each.stamp === stamp))
    .map(({ stamp, body, isByUndo = false }) => {
      const encoded = encodeEntry({ ...entry, body, epoch: stamp, extensions: undefined });
      return { writer, stamp, index: 0, hash: zeroHash, encoded, isByUndo };
    });
}
