/* oxlint-disable no-underscore-dangle -- Yjs has no other way to see deleted content, or a root of unknown type. */
import * as Y from "yjs";
import { checkArguments } from "../../../api/client/check-options.ts";
import { noOptions } from "../../../api/client/option-table.ts";
import { CoterieError } from "../../../core/errors.ts";

/** Yjs gives a contested key to the higher of two 32-bit client ids, so a small id almost always yields to ordinary edits. */
const clientIdBits = 20;

/**
 * Adds what `fill` writes into an empty draft, unless `doc` has ever had content in one of those places. Returns whether it did.
 * The Yjs client id derives from the content, so members who add the same content apart create the same objects, and their edits merge.
 * `fill` runs several times. Throws `BAD_REQUEST` if its results differ.
 */
export function createInitialContent(doc: Y.Doc, fill: (draft: Y.Doc) => void): boolean {
  checkArguments("createInitialContent", noOptions(2), arguments);
  const draftBy = (client: number): Y.Doc => {
    const draft = new Y.Doc();
    draft.clientID = client;
    draft.transact(() => fill(draft));
    return draft;
  };
  const client = clientIdOf(draftBy(0));
  const draft = draftBy(client);
  const { clients } = draft.store;
  if (clientIdOf(draftBy(0)) !== client || clients.size !== 1 || !clients.has(client)) {
    throw new CoterieError(
      "BAD_REQUEST",
      "initial content must be written into the draft, and be the same each time",
      {
        hint: "use the function's argument, without await, random ids, dates or updates of other documents",
      },
    );
  }
  if (overlaps(doc, draft)) return false;
  Y.applyUpdate(doc, Y.encodeStateAsUpdate(draft), createInitialContent);
  return true;
}

function overlaps(doc: Y.Doc, draft: Y.Doc): boolean {
  return [...draft.share].some(([name, wanted]) => {
    const root = doc.share.get(name);
    if (root === undefined) return false;
    if (root._start !== null && wanted._start !== null) return true;
    return [...wanted._map.keys()].some((key) => root._map.has(key));
  });
}

/** The top bits of FNV-1a. Members on different releases must agree on it. */
function clientIdOf(draft: Y.Doc): number {
  let hash = 0x811c9dc5;
  for (const byte of Y.encodeStateAsUpdate(draft)) hash = Math.imul(hash ^ byte, 0x01000193);
  return hash >>> (32 - clientIdBits);
}
