/**
 * Marks a `Y.Doc` with the private namespace that it was shared in. Caches such as y-indexeddb keep the mark, so a provider can tell
 * that their content belongs to a removed namespace. The mark is one deleted item without a parent, under a client id that derives from
 * the namespace's id. Applications do not see it, and the provider does not send it.
 */
import * as Y from "yjs";

const markClientOf = (id: string): number => Number.parseInt(id.slice(0, 8), 16);

export function hasMark(doc: Y.Doc, id: string): boolean {
  return doc.store.clients.has(markClientOf(id));
}

/** Returns the mark as a Yjs update. */
export function markOf(id: string): Uint8Array {
  const client = markClientOf(id);
  const draft = new Y.Doc();
  draft.store.clients.set(client, [new Y.GC(Y.createID(client, 0), 1)]);
  return Y.encodeStateAsUpdate(draft);
}
