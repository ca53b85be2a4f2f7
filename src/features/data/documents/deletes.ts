/** Yjs cannot undelete text. So if a writer takes a deletion back, an editor that has applied it needs the whole document again. */
import * as Y from "yjs";
import type { ClockRange } from "../../../crdt/text.ts";

/** The ids of deleted text, by client id. */
export type Deletes = ReadonlyMap<number, readonly DeletedRange[]>;
export type DeletedRange = { readonly clock: number; readonly len: number };

export function deletesOf({ store }: Y.Doc): Deletes {
  return Y.createDeleteSetFromStructStore(store).clients;
}

/** Bytes are much cheaper to pass between threads than the deletions of a whole document. */
export function encodeDeletes({ store }: Y.Doc): Uint8Array {
  return Y.encodeSnapshot(Y.createSnapshot(Y.createDeleteSetFromStructStore(store), new Map()));
}

export function decodeDeletes(bytes: Uint8Array): Deletes {
  return Y.decodeSnapshot(bytes).ds.clients;
}

export function isDeleted({ store }: Y.Doc, client: number, { clock, len }: DeletedRange): boolean {
  if (clock + len > Y.getState(store, client)) return false;
  const structs = store.clients.get(client)!;
  const [first, last] = [Y.findIndexSS(structs, clock), Y.findIndexSS(structs, clock + len - 1)];
  return structs.slice(first, last + 1).every(({ deleted }) => deleted);
}

/** Returns ascending ranges that do not touch. */
export function mergeRanges(ranges: readonly ClockRange[]): ClockRange[] {
  const out: ClockRange[] = [];
  for (const range of ranges.toSorted((a, b) => a.clock - b.clock)) {
    const last = out.at(-1);
    const end = last === undefined ? -1 : last.clock + last.length;
    if (last === undefined || range.clock > end) {
      out.push(range);
      continue;
    }
    const length = Math.max(end, range.clock + range.length) - last.clock;
    out[out.length - 1] = { clock: last.clock, length };
  }
  return out;
}
