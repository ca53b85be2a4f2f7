/** Makes the updates of shared text, whose ids derive from the text and its place (crdt/text.ts). */
import type * as Y from "yjs";
import type { Hunk } from "../../../crdt/diff/hunks.ts";
import { splitLargeSplices } from "../../../crdt/splices.ts";
import { encodeDocUpdate, sharedClientId, type YjsId } from "../../../crdt/text.ts";
import { firstItem } from "../../../crdt/yjs/text-runs.ts";

/** Returns the updates that insert a text between two units. An empty text needs none. */
export function sharedUpdates(text: string, after?: YjsId, rightOrigin?: YjsId): Uint8Array[] {
  let origin = after;
  const parts = text === "" ? [] : splitLargeSplices([{ at: 0, remove: 0, insert: text }]);
  return Array.from(parts, ({ insert }) => {
    const struct = { clock: 0, length: insert.length, origin, rightOrigin, text: insert };
    const client = sharedClientId(struct);
    origin = { client, clock: insert.length - 1 };
    return encodeDocUpdate({ structs: [struct], deletes: new Map() }, client);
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
