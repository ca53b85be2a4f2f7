/**
 * Decides which entries of a key supersede which. In each class this is a strict partial order, so all nodes have the same
 * live entries, whatever order they receive them in and whatever malicious writers write. Equal timestamps are ordered by
 * hash. Design: docs/internals/merging.md.
 */
import { bytesKey, compareBytes } from "../core/codec.ts";
import { equals } from "uint8arrays/equals";
import { mergeClasses, type Entry } from "./format/entry.ts";

/** An entry with its writer, timestamp and hash. */
export type VersionedEntry = {
  readonly entry: Entry;
  readonly writer: Uint8Array;
  readonly stamp: bigint;
  readonly hash: Uint8Array;
};

/** Returns true if x supersedes y. Both must have the same class, type and key. */
export function supersedesEntry(x: VersionedEntry, y: VersionedEntry): boolean {
  if (x.entry.class === mergeClasses.lastWriterWins) return isLaterRegister(x, y);
  const epochs = (x.entry.epoch ?? 0n) - (y.entry.epoch ?? 0n);
  if (epochs !== 0n) return epochs > 0n;
  switch (x.entry.class) {
    case mergeClasses.multiValue:
      return covers(x, y);
    case mergeClasses.perWriter:
      return equals(x.writer, y.writer) && isLater(x, y);
    default:
      return equals(x.writer, y.writer) && contains(x, y);
  }
}

/**
 * Compares registers by (timestamp, hash). A deletion that was written again keeps its place in the order, which is its epoch:
 * it lives longer, but overwrites nothing that was written since.
 */
function isLaterRegister(x: VersionedEntry, y: VersionedEntry): boolean {
  const [xPlace, yPlace] = [x.entry.epoch ?? x.stamp, y.entry.epoch ?? y.stamp];
  return xPlace === yPlace ? isLater(x, y) : xPlace > yPlace;
}

/** Compares by (timestamp, hash). */
export function isLater(
  x: { readonly stamp: bigint; readonly hash: Uint8Array },
  y: { readonly stamp: bigint; readonly hash: Uint8Array },
): boolean {
  if (x.stamp !== y.stamp) return x.stamp > y.stamp;
  return compareBytes(x.hash, y.hash) > 0;
}

/** Returns true if the context of x includes y and the context of y. */
function covers(x: VersionedEntry, y: VersionedEntry): boolean {
  const seen = new Map(
    (x.entry.context ?? []).map(({ writer, stamp }) => [bytesKey(writer), stamp]),
  );
  const seenOf = (writer: Uint8Array): bigint => seen.get(bytesKey(writer)) ?? -1n;
  if (seenOf(y.writer) < y.stamp) return false;
  return (y.entry.context ?? []).every(({ writer, stamp }) => seenOf(writer) >= stamp);
}

/** Returns true if x is a checkpoint whose range contains y. Of two checkpoints with equal ranges, the later one wins. */
function contains(x: VersionedEntry, y: VersionedEntry): boolean {
  const outer = x.entry.range;
  if (outer === undefined) return false;
  const inner = y.entry.range ?? { from: y.stamp, to: y.stamp };
  if (outer.from > inner.from || outer.to < inner.to) return false;
  const equal = outer.from === inner.from && outer.to === inner.to;
  return !equal || y.entry.range === undefined || isLater(x, y);
}
