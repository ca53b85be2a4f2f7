/** Finds the base of a three-way merge: the text that an editor would have without its unsent edits. */
import * as Y from "yjs";

/** What a text would be without some of its updates. Its document must keep deleted text (`gc: false`). */
export function textWithout(text: Y.Text, updates: Uint8Array[]): string {
  const update = Y.mergeUpdates(updates);
  const { from, to } = Y.parseUpdateMeta(update);
  const { ds: deletions } = Y.decodeUpdate(update);
  let result = "";
  // eslint-disable-next-line no-underscore-dangle -- Yjs offers no other way to deleted runs
  for (let item = text._start; item !== null; item = item.right) {
    if (!(item.content instanceof Y.ContentString)) continue;
    const { client, clock: start } = item.id;
    for (let clock = start; clock < start + item.length; clock++) {
      const isInserted = clock >= (from.get(client) ?? 0) && clock < (to.get(client) ?? 0);
      const wasThere = !item.deleted || Y.isDeleted(deletions, Y.createID(client, clock));
      if (wasThere && !isInserted) result += item.content.str[clock - start];
    }
  }
  return result;
}
