/**
 * An import and its undo change a counter by an ordinary addition, so their entries declare what it loses, and every member keeps that. The
 * writer's later entries carry the latest losses on, in field 12. Layout: docs/reference/formats/state.md, "Entry".
 */
import { BinaryReader, BinaryWriter } from "../core/codec.ts";
import { decodeEntry, encodeEntry, type Entry } from "../state/format/entry.ts";
import { zeroHash } from "../state/format/header.ts";
import { unknownField, withUnknownField } from "../state/format/unknown-fields.ts";
import type { Arrival } from "../state/storage/live-entries-writer.ts";
import type { Erasure } from "./erasure-rows.ts";

/** `body` is that of a counter's entry. */
type Loss = { readonly stamp: bigint; readonly body: Uint8Array; readonly isByUndo?: boolean };

const field = 12;
const bodyBytes = 16;
const lossesMax = 4;

export function withLoss(entry: Entry, loss: Loss): Entry {
  const out = new BinaryWriter();
  for (const { stamp, body, isByUndo = false } of [...lossesOf(entry), loss].slice(-lossesMax))
    out.u64(stamp).bytes(body).u8(Number(isByUndo));
  return withUnknownField(entry, field, out.finish());
}

/** Returns the losses that an entry is the first to declare. Each has an epoch of its own, apart from the sums that a deletion erases. */
export function newLosses({ entry, writer, superseded }: Arrival): Omit<Erasure, "author">[] {
  const declared = lossesOf(entry);
  if (declared.length === 0) return [];
  const known = superseded.flatMap(({ encoded }) => lossesOf(decodeEntry(encoded)));
  return declared
    .filter(({ stamp }) => !known.some((each) => each.stamp === stamp))
    .map(({ stamp, body, isByUndo }) => {
      const encoded = encodeEntry({ ...entry, body, epoch: stamp, unknownFields: undefined });
      return {
        stamp,
        entries: [{ writer, stamp, index: Number(isByUndo), hash: zeroHash, encoded }],
      };
    });
}

/** Returns who has declared the loss, or undefined for an erasure that is none. */
export function lossBy({ entries: [row], stamp }: Erasure): "import" | "undo" | undefined {
  if (row?.stamp !== stamp || decodeEntry(row.encoded).epoch !== stamp) return undefined;
  return row.index === 1 ? "undo" : "import";
}

/** True if the erasure has the change of the import with this timestamp. */
export function hasImport({ entries }: Erasure, stamp: bigint): boolean {
  return entries.some(({ encoded }) =>
    lossesOf(decodeEntry(encoded)).some((loss) => loss.stamp === stamp),
  );
}

function lossesOf(entry: Entry): Loss[] {
  const content = unknownField(entry, field);
  if (content === undefined) return [];
  const [reader, losses] = [new BinaryReader(content), [] as Loss[]];
  while (reader.remaining >= 8 + bodyBytes + 1 && losses.length < lossesMax)
    losses.push({
      stamp: reader.u64(),
      body: reader.bytes(bodyBytes),
      isByUndo: reader.u8() === 1,
    });
  return losses;
}
