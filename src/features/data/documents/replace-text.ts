/** Gives a document another text. Nothing tells that from ordinary edits, so the history is told of it. */
import { equals } from "uint8arrays/equals";
import { encodeUtf8 } from "../../../core/codec.ts";
import { sha256 } from "../../../core/identity.ts";
import { withLineFeeds } from "../../../crdt/line-breaks.ts";
import { docKeyRef } from "../../../crdt/text.ts";
import { encodeEntry } from "../../../state/format/entry.ts";
import { nextTimestamp } from "../../../state/hybrid-clock.ts";
import type { ReadEntry } from "../../../state/storage/live-entries.ts";
import { hasBody } from "../../../state/write.ts";
import type { OpenNamespace } from "../../framework/namespace-resolver.ts";
import { lastStampOf, replacementWrite } from "./coverage.ts";
import type { Documents } from "./documents.ts";

type Replacement = {
  readonly key: string;
  /** The present text, if there is one. */
  readonly base: string | undefined;
  readonly text: string;
  readonly isUndo?: boolean;
  /** The history holds the present text if this is true for one of its edits. */
  readonly isNewer?: (stamp: bigint) => boolean;
};

const hashOf = (text: string): Uint8Array => sha256(encodeUtf8(text));

export async function replaceText(
  open: OpenNamespace,
  documents: Documents,
  replacement: Replacement,
  signal: AbortSignal,
): Promise<void> {
  const { key, base = "", text } = replacement;
  const splices = [
    { at: 0, remove: base.length, insert: " " },
    { at: 0, remove: 1, insert: text },
  ];
  // A merge keeps concurrent edits, but removes carriage returns, and creates no empty document.
  const change = text !== "" && text === withLineFeeds(text) ? { base, text } : { splices };
  if (base !== "") keepText(open, replacement);
  await documents.edit(open.namespace, key, change, signal);
  await open.node.write(open.namespace, [replacementWrite(key)]);
}

/** The erasure ends with an entry without a body, whose hash is that of the new text. */
function keepText({ state, namespace }: OpenNamespace, replacement: Replacement): void {
  const { key, text, isUndo: isByUndo = false, isNewer } = replacement;
  const keyRef = docKeyRef(namespace, key);
  const edits = state.live(keyRef).filter(hasBody).toArray();
  const stamp = nextTimestamp(state.clock.last, state.nowMs());
  if (edits.some((row) => isNewer?.(lastStampOf(row)))) state.erasures.holdReplaced(keyRef, stamp);
  const next = {
    writer: state.author.writer,
    stamp,
    index: 0,
    hash: hashOf(text),
    encoded: encodeEntry(keyRef),
  };
  const entries = [...edits, next].map(({ writer, stamp: at, index, hash, encoded }) => {
    return { writer, stamp: at, index, hash, encoded, isByUndo };
  });
  state.erasures.keep(keyRef, stamp, entries);
}

/** True if the erasure with these entries was made by writing this text. */
export function isReplacedBy(erased: readonly ReadEntry[], text: string): boolean {
  const hash = hashOf(text);
  return erased.some((row) => equals(row.hash, hash));
}
