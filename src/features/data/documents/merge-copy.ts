import { CoterieError } from "../../../core/errors.ts";
import { editsOfCopy } from "../../../crdt/copy-edits.ts";
import { mergeTexts } from "../../../crdt/merge-text.ts";
import { findReturns, withLineFeeds } from "../../../crdt/line-breaks.ts";
import { splicesOf } from "../../../crdt/diff/hunks.ts";
import type { YjsText } from "./yjs-text.ts";

/**
 * Merges `text`, an edited copy of `base`, into a document. It yields each update once the document has it, so that the update is stored
 * even if the rest of the edit is too large. Throws `CONFLICT` before it changes anything.
 */
export function* mergeCopy(
  document: YjsText,
  client: number,
  copy: { readonly base: string; readonly text: string; readonly restores?: Uint8Array },
): Generator<Uint8Array> {
  const [base, text] = [withLineFeeds(copy.base), withLineFeeds(copy.text)];
  if (document.isNew && text !== "") {
    yield* document.create(text);
    return;
  }
  const isUndo = copy.restores !== undefined;
  const current = document.toString();
  const plain = withLineFeeds(current);
  const merged = mergeTexts(base, text, plain, isUndo);
  if (merged === undefined) {
    const message =
      "the copy cannot be merged exactly: one side changed text that the other moved, sorted, rewrote or mixed with similar lines";
    throw new CoterieError("CONFLICT", message, {
      hint: "nothing was changed; get the current text, and repeat the edit in it",
    });
  }
  // Carriage returns can come from editors.
  const returns = findReturns(current).map(({ at, length }) => ({
    at,
    remove: length,
    insert: "",
  }));
  yield* document.edit(client, returns.toReversed());
  const hunks = editsOfCopy(plain, merged);
  yield* isUndo ? document.editShared(client, hunks) : document.edit(client, splicesOf(hunks));
}
