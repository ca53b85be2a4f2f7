/** Reads and writes the extensions of an entry: fields 8 to 13 in the table of entry.ts, which has also checked their framing. */
import { BinaryReader, BinaryWriter } from "../../core/codec.ts";
import { stateLimits } from "../limits.ts";
import { type Entry, field, mergeClasses } from "./entry.ts";

/** For each subject, a number that identifies the state of its work. The newest mark is the last. */
export type Marks = ReadonlyMap<number, bigint>;

/** What a write takes from a counter by an ordinary addition. `body` is that of a counter's entry. */
export type Loss = {
  readonly stamp: bigint;
  readonly body: Uint8Array;
  readonly isByUndo?: boolean;
};

const noBytes = new Uint8Array(0);
const lifetimeBytes = 6;
const markBytes = 4 + 8;
const lossBodyBytes = 16;
const lossesMax = 4;

/** `stamp` is 0 if the key had no entry. */
export function withPredecessor(entry: Entry, stamp: bigint): Entry {
  const content = stamp === 0n ? noBytes : new BinaryWriter().u64(stamp).finish();
  return withExtension(entry, field.predecessor, content);
}

export function predecessorOf(entry: Entry): bigint | undefined {
  const content = extensionOf(entry, field.predecessor);
  if (content?.length === 8) return new BinaryReader(content).u64();
  return content?.length === 0 ? 0n : undefined;
}

/** Replaces all extensions. Without a lifetime, the entry is returned as it is. */
export function withLifetime(entry: Entry, lifetimeMs: number | undefined): Entry {
  if (lifetimeMs === undefined) return entry;
  const content = new BinaryWriter().u48(Math.max(0, Math.ceil(lifetimeMs))).finish();
  return withExtension({ ...entry, extensions: undefined }, field.lifetime, content);
}

export function lifetimeOf(entry: Entry): number | undefined {
  if (entry.class !== mergeClasses.lastWriterWins || entry.type !== "register") return undefined;
  const content = extensionOf(entry, field.lifetime);
  return content?.length === lifetimeBytes ? new BinaryReader(content).u48() : undefined;
}

/** Returns false only if no entry in the bundle has a lifetime. It looks for the field's first two bytes, and decodes nothing. */
export function mayHaveLifetime(bundle: Uint8Array): boolean {
  for (
    let at = bundle.indexOf(field.lifetime);
    at >= 0;
    at = bundle.indexOf(field.lifetime, at + 1)
  )
    if (bundle[at + 1] === lifetimeBytes) return true;
  return false;
}

/** Replaces the marks of an entry by the union of these, of which later ones win. The oldest make room. */
export function withMarks(entry: Entry, all: readonly Marks[]): Entry {
  const union = new Map<number, bigint>();
  for (const marks of all) {
    for (const [subject, state] of marks) {
      union.delete(subject);
      union.set(subject, state);
    }
  }
  return withExtension(entry, field.marks, encodeMarks([...union].slice(-marksMaxOf(entry))));
}

export function marksOf(entry: Entry): Marks {
  return decodeMarks(extensionOf(entry, field.marks) ?? noBytes);
}

export function hasMarks(entry: Entry): boolean {
  return extensionOf(entry, field.marks) !== undefined;
}

/** True if an entry names all that it knowingly replaces. Earlier releases write no marks, and the oldest ones make room. */
export function hasAllMarks(entry: Entry): boolean {
  const content = extensionOf(entry, field.marks);
  return content !== undefined && content.length < marksMaxOf(entry) * markBytes;
}

const marksMaxOf = (entry: Entry): number =>
  entry.class === mergeClasses.lastWriterWins ? stateLimits.registerMarksMax : stateLimits.marksMax;

export function encodeMarks(marks: Iterable<readonly [number, bigint]>): Uint8Array {
  const out = new BinaryWriter();
  for (const [subject, state] of marks) out.u32(subject).u64(state);
  return out.finish();
}

export function decodeMarks(bytes: Uint8Array): Map<number, bigint> {
  const reader = new BinaryReader(bytes);
  const marks = new Map<number, bigint>();
  while (reader.remaining >= markBytes) marks.set(reader.u32(), reader.u64());
  return marks;
}

/** The sources have the layout of marks. */
export function withRestoredSources(
  entry: Entry,
  sources: Iterable<readonly [number, bigint]>,
): Entry {
  return withExtension(entry, field.restoredSources, encodeMarks(sources));
}

export function restoredSourcesOf(entry: Entry): Map<number, bigint> {
  return decodeMarks(extensionOf(entry, field.restoredSources) ?? noBytes);
}

/** Adds a loss to those that the entry has carried on. The oldest makes room. */
export function withLoss(entry: Entry, loss: Loss): Entry {
  const out = new BinaryWriter();
  for (const { stamp, body, isByUndo = false } of [...lossesOf(entry), loss].slice(-lossesMax))
    out.u64(stamp).bytes(body).u8(Number(isByUndo));
  return withExtension(entry, field.losses, out.finish());
}

export function lossesOf(entry: Entry): Loss[] {
  const reader = new BinaryReader(extensionOf(entry, field.losses) ?? noBytes);
  const losses: Loss[] = [];
  while (reader.remaining >= 8 + lossBodyBytes + 1 && losses.length < lossesMax)
    losses.push({
      stamp: reader.u64(),
      body: reader.bytes(lossBodyBytes),
      isByUndo: reader.u8() === 1,
    });
  return losses;
}

/** Each data type has its own layout of the content. */
export function withOrigin(entry: Entry, content: Uint8Array): Entry {
  return withExtension(entry, field.origin, content);
}

export function originOf(entry: Entry): Uint8Array | undefined {
  return extensionOf(entry, field.origin);
}

/**
 * True for a checkpoint that appends or restores its items, instead of replacing earlier ones. Appended items (crdt/log-bulk.ts) have the
 * timestamp right before its own. Writers of checkpoints leave that one unused, so a compaction begins earlier.
 */
export function hasNewItems(entry: Entry, stamp: bigint): boolean {
  const { range } = entry;
  return range !== undefined && (range.from === stamp - 1n || originOf(entry) !== undefined);
}

function extensionOf({ extensions }: Entry, number: number): Uint8Array | undefined {
  return extensions && locate(extensions, number).content;
}

function withExtension(entry: Entry, number: number, content: Uint8Array): Entry {
  const { extensions = noBytes } = entry;
  const { from, to } = locate(extensions, number);
  const out = new BinaryWriter()
    .bytes(extensions.subarray(0, from))
    .varint(number)
    .prefixed(content);
  if (to < extensions.length) out.bytes(extensions.subarray(to));
  return { ...entry, extensions: out.finish() };
}

/** Returns where a field is, or where it belongs, since fields ascend. */
function locate(
  fields: Uint8Array,
  wanted: number,
): { from: number; to: number; content?: Uint8Array } {
  for (const reader = new BinaryReader(fields); reader.remaining > 0; reader.skipPrefixed()) {
    const [from, number] = [reader.offset, reader.varint()];
    if (number > wanted) return { from, to: from };
    if (number === wanted)
      return { from, content: reader.prefixed(fields.length), to: reader.offset };
  }
  return { from: fields.length, to: fields.length };
}
