/**
 * An undo of a register is an ordinary write with a new timestamp, so it also wins over a value that it has not seen. An undo must not
 * replace what was written after the erasure, so the node that wrote such a value writes it again. Until then, the value is unseen work.
 *
 *     9:00   Ann deletes a key, and Bob leaves
 *     9:10   Bob writes "new"
 *     9:20   Ann undoes the deletion
 *     9:30   they meet: "old" wins, and Bob's node writes "new" again
 *
 * A repeated write yields in the same way to those after 9:10, so the key ends as if there had been no undo.
 */
import { BinaryReader, BinaryWriter } from "../core/codec.ts";
import type { Clock } from "../core/ports.ts";
import {
  decodeEntry,
  type Entry,
  entryBytesUpperBound,
  mergeClasses,
} from "../state/format/entry.ts";
import { lifetimeOf, originOf, predecessorOf, withOrigin } from "../state/format/extensions.ts";
import type { LiveEntry } from "../state/storage/live-entries.ts";
import type { DeferredWrite } from "../state/write.ts";
import type { Replication } from "../state/writes/local-writes.ts";
import type { NewEntry } from "./erased-work.ts";

export type Rewrite = (namespace: string, write: DeferredWrite) => void;

/** Marks the write of a register as an undo. `stamp` is that of the version that it restores, or 0 for none. */
export const asUndo = (entry: Entry, stamp: bigint): Entry =>
  withOrigin(entry, new BinaryWriter().u64(stamp).finish());

/** Returns the timestamp from `asUndo`, if an undo has written the entry. */
export function restoredStampIn(entry: Entry): bigint | undefined {
  const origin = originOf(entry);
  return origin?.length === 8 ? new BinaryReader(origin).u64() : undefined;
}

/** If the entry is a repeated write, returns when it was first written. Its origin has that timestamp and one more byte. */
export function firstStampIn(entry: Entry): bigint | undefined {
  const origin = entry.class === mergeClasses.lastWriterWins ? originOf(entry) : undefined;
  return origin?.length === 9 ? new BinaryReader(origin).u64() : undefined;
}

/** Returns the time after which writes must win over the entry, unless that is its own timestamp. */
function trueStampOf(entry: Entry): bigint | undefined {
  if (restoredStampIn(entry) === undefined) return firstStampIn(entry);
  // The predecessor is 0 once the deletion was collected, which says nothing about its time.
  return predecessorOf(entry) || undefined;
}

/** Takes this node's version of a register and the entry that supersedes it. Returns the write that brings the version back, if it must. */
export function rewriteOf(own: LiveEntry, next: NewEntry): DeferredWrite | undefined {
  const nextStamp = trueStampOf(next.entry);
  if (nextStamp === undefined) return undefined;
  const old = decodeEntry(own.encoded);
  const firstStamp = firstStampIn(old) ?? own.stamp;
  if (firstStamp <= nextStamp || restoredStampIn(old) !== undefined) return undefined;
  // A value with a lifetime was not meant to stay, and a deletion with an epoch is only signed again.
  if (lifetimeOf(old) !== undefined || old.epoch !== undefined) return undefined;
  const name = { class: old.class, type: old.type, key: old.key };
  const origin = new BinaryWriter().u64(firstStamp).u8(1).finish();
  const entry = withOrigin(old, origin);
  // Further undos or repeated writes may arrive before this one is made.
  const make: DeferredWrite["make"] = ([live]) => {
    const liveStamp = live && trueStampOf(decodeEntry(live.encoded));
    return liveStamp !== undefined && liveStamp < firstStamp ? entry : undefined;
  };
  return { ...name, bytes: entryBytesUpperBound(entry), make };
}

/** The write waits for the end of the transaction. If it fails, the value stays held, and `status` names it. */
export function rewritingWith(clock: Pick<Clock, "after">, write: Replication["write"]): Rewrite {
  return (namespace, rewrite) =>
    void clock.after(0, () => void write(namespace, [rewrite]).catch(() => undefined));
}
