/** Makes the updates of shared text, whose ids derive from the text and its place (crdt/text.ts). */
import * as Y from "yjs";
import type { Hunk } from "../../../crdt/diff/hunks.ts";
import { splitLargeSplices } from "../../../crdt/splices.ts";
import {
  type ClockRange,
  encodeDocUpdate,
  sharedClientId,
  type YjsId,
} from "../../../crdt/text.ts";
import { editsOf } from "../../../crdt/yjs/id-edits.ts";
import { firstItem, type IdRange } from "../../../crdt/yjs/text-runs.ts";
import { isDeleted, mergeRanges } from "./deletes.ts";

/** Returns the updates that insert a text between two units. An empty text needs none. The first also deletes `removed`. */
export function sharedUpdates(
  text: string,
  after?: YjsId,
  rightOrigin?: YjsId,
  removed: readonly IdRange[] = [],
): Uint8Array[] {
  let origin = after;
  const parts = text === "" ? [] : splitLargeSplices([{ at: 0, remove: 0, insert: text }]);
  return Array.from(parts, ({ insert }, at) => {
    const struct = { clock: 0, length: insert.length, origin, rightOrigin, text: insert };
    const client = sharedClientId(struct);
    origin = { client, clock: insert.length - 1 };
    return encodeDocUpdate(
      { structs: [struct], deletes: deletesOf(at === 0 ? removed : []) },
      client,
    );
  });
}

function deletesOf(removed: readonly IdRange[]): Map<number, ClockRange[]> {
  const byClient = Map.groupBy(removed, ({ client }) => client);
  return new Map(byClient.entries().map(([client, ranges]) => [client, mergeRanges(ranges)]));
}

/**
 * Returns the updates that make ascending hunks, of which at least one inserts. Each insertion goes after any deleted text at its place,
 * so text that is deleted and written again gets another id. Its update also deletes what it replaces, which `rivals.ts` relies on.
 */
export function sharedReplacements(text: Y.Text, hunks: readonly Hunk[]): Uint8Array[] {
  const doc = text.doc!;
  const nextId = (id: Y.ID): YjsId | undefined => {
    const item = Y.getItem(doc.store, id);
    return id.clock < item.lastId.clock ? Y.createID(id.client, id.clock + 1) : item.right?.id;
  };
  // An insertion takes along the deletions up to the next one.
  const groups: Hunk[][] = [[]];
  for (const hunk of hunks) {
    const group = groups.at(-1)!;
    const last = hunk.insert === "" ? undefined : group.findLast(({ insert }) => insert !== "");
    if (last !== undefined && last.to < hunk.to) groups.push([hunk]);
    else group.push(hunk);
  }
  return groups.flatMap((group) => {
    const edits = editsOf(text, group);
    const { after } = edits.find((edit) => "after" in edit)!;
    const removed = edits
      .flatMap((edit) => ("remove" in edit ? edit.remove : []))
      .filter(({ client, clock, length }) => !isDeleted(doc, client, { clock, len: length }));
    const insert = group.map((hunk) => hunk.insert).join("");
    const rightOrigin = after === null ? firstItem(text)?.id : nextId(after);
    return sharedUpdates(insert, after ?? undefined, rightOrigin, removed);
  });
}

/** Returns the updates that insert the text of ascending hunks, each directly after the unit before its end. */
export function sharedInsertions(text: Y.Text, hunks: readonly Hunk[]): Uint8Array[] {
  let item = firstItem(text);
  /** The position at which `item` begins. */
  let start = 0;
  return hunks.flatMap(({ to, insert }) => {
    if (to === 0) return sharedUpdates(insert, undefined, item?.id);
    for (; item!.deleted || start + item!.length < to; item = item!.right)
      if (!item!.deleted) start += item!.length;
    const { id, length, right } = item!;
    const idAt = (offset: number): YjsId => ({ client: id.client, clock: id.clock + offset });
    return sharedUpdates(
      insert,
      idAt(to - start - 1),
      to - start < length ? idAt(to - start) : right?.id,
    );
  });
}
