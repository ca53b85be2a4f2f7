/**
 * A *mark* in an entry names the work of another member that the write knowingly replaces. Its author can thus tell whether the work
 * was seen (unseen-work.ts). A later write of the key carries the marks on, since reconciliation sends only live entries.
 *
 *     Bob adds 5 to a counter      his work has the state s1
 *     Ann deletes the counter      her entry has the mark (Bob, s1)
 *     Bob, offline, had added 2    his work has the state s2, which the mark does not name, so his node holds what was erased
 */
import { BinaryReader, concatBytes, encodeUtf8 } from "../core/codec.ts";
import { sha256 } from "../core/identity.ts";

/** Identifies an author's work on a key, or on the named part of it. */
export function subjectOf(author: Uint8Array, part?: string): number {
  const id = part === undefined ? author : sha256(concatBytes(author, encodeUtf8(part)));
  return new BinaryReader(id).u32();
}
