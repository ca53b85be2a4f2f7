/**
 * A deleted document returns in two layers, both as shared text (crdt/text.ts), so that members which undo apart write the same updates.
 * The first layer is the text that the eraser had, which its deletion names (documents/coverage.ts). The edits that the eraser had not
 * seen follow one by one, and merge with what the document has become. The updates name the edits that are back, and so does a
 * last entry, which outlasts their checkpoint.
 *
 *     Ann deletes "a", restores it, and adds "c"     her undo writes "a", and names her edit
 *     Bob, who was away, had added "b"               his undo finds "a" back, and inserts "b" after it
 *
 * A fresh copy (documents/fresh-copy.ts) has its first layer back from the start.
 */
import { equals } from "uint8arrays/equals";
import { plural } from "../../../../cli/format.ts";
import { toCoterieError } from "../../../../core/errors.ts";
import { authorBytes } from "../../../../core/ids.ts";
import { docKeyRef } from "../../../../crdt/text.ts";
import { isRestored } from "../../../../history/erased-work.ts";
import type { ErasedEntry } from "../../../../history/erasure-rows.ts";
import { decodeEntry } from "../../../../state/format/entry.ts";
import { epochOf } from "../../../../state/write.ts";
import {
  Coverage,
  coverageWrites,
  isCopiedText,
  lastStampOf,
  type Covered,
  type Notes,
  readNotes,
  shareOf,
} from "../../documents/coverage.ts";
import { deletesText } from "../../documents/deleted-text.ts";
import { partThatIsBack } from "../../documents/seen-units.ts";
import { isReplacedBy, replaceText } from "../../documents/replace-text.ts";
import { entriesOf, erasuresOf, type KeyErasure } from "../erased-keys.ts";
import { type Outcome, type Restorer, type Selection, startOf, type Undo } from "./restorer.ts";

const newText = "the document has a new text";
const cannotTell = "this node cannot tell which of its edits are back";

const hasRestoredText = (erasure: KeyErasure): boolean => erasure.entries().some(isRestored);

/** Of several texts, the earliest is wanted, unless it was restored and deleted again with further edits. */
const wantedErasure = ({ erasures }: Selection): KeyErasure =>
  erasures.find((each) => hasRestoredText(each) && !isReplacement(each)) ?? erasures.at(-1)!;

/** True if an import or an undo has replaced the text (documents/replace-text.ts). */
const isReplacement = (erasure: KeyErasure): boolean =>
  erasure.entries().some(({ encoded }) => decodeEntry(encoded).body === undefined);

const editsOf = (erasure: KeyErasure): ErasedEntry[] =>
  entriesOf(erasure).filter(({ encoded }) => decodeEntry(encoded).body !== undefined);

const textOf = (
  { documents, place, key }: Selection,
  edits: readonly ErasedEntry[],
): Promise<string> => documents.textOf(place.namespace, key, edits);

export const documentRestorer: Restorer = {
  async describe(selection) {
    const text = await textOf(selection, editsOf(wantedErasure(selection)));
    return { content: `${plural(text.length, "character")}: ${startOf(text)}` };
  },
  async restore(undo) {
    const { place, key, erasures, replace } = undo;
    const erasure = wantedErasure(undo);
    const edits = editsOf(erasure);
    const { epoch = 0n } = decodeEntry(edits[0]!.encoded);
    // 0.9.0 has not marked the texts that it replaced.
    const isDeletion =
      epoch < epochOf(place.state.live(docKeyRef(place.namespace, key))) && !isReplacement(erasure);
    const outcome = await (isDeletion && !replace ? merge(undo, edits) : putBack(undo, edits));
    if (isDeletion && replace) await noteBack(undo, edits);
    const done = outcome.left === undefined ? erasure : undefined;
    return { ...outcome, unfinished: erasures.filter((each) => each !== done) };
  },
};

/** Replaces the whole text, unless that has changed since an import or an undo wrote it. */
async function putBack(undo: Undo, edits: readonly ErasedEntry[]): Promise<Outcome> {
  const { place, documents, key, yielding, replace, dryRun, signal } = undo;
  const text = await textOf(undo, edits);
  const base = (await documents.get(place.namespace, key))?.text;
  if (base === text) return { isWritten: false };
  if (base && !replace && !yielding.some((erasure) => isReplacedBy(entriesOf(erasure), base)))
    return { isWritten: false, left: "the document was edited since" };
  if (!dryRun) await replaceText(place, documents, { key, base, text, isUndo: true }, signal);
  return { isWritten: true };
}

async function merge(undo: Undo, edits: readonly ErasedEntry[]): Promise<Outcome> {
  const notes = await readNotes(undo.place, undo.key);
  const { seen, back, isReplaced, isCopy } = notes;
  if (isCopy && !isReplaced)
    return {
      ...(await mergeIntoCopy(undo, edits, notes)),
      content: "the edits before its fresh copy",
    };
  const isAbout = (covered: Covered): boolean =>
    edits.some((row) => shareOf(covered, row) !== "none");
  const isBegun = isAbout(back);
  if (isReplaced && !isBegun) return { isWritten: false, left: newText };
  const isBack = (row: ErasedEntry): boolean => shareOf(back, row) === "all";
  if (edits.every(isBack)) return { isWritten: false };
  if (edits.some((row) => shareOf(back, row) === "part"))
    return { isWritten: false, left: cannotTell };
  const erased = edits.filter((row) => seen && shareOf(seen, row) === "all");
  const hasAllSeen = seen !== undefined && new Coverage(erased).includes(seen);
  if (seen && !hasAllSeen && !isBegun) {
    if (isAbout(seen))
      return {
        isWritten: false,
        left: "its eraser had another version than this node, so undo it there first, and then here",
      };
    if (mayBeInLastDeletion(undo))
      return { isWritten: false, left: "the document's last deletion has taken another version" };
  }
  if (undo.dryRun) return { isWritten: true };
  const isCommon = hasAllSeen && (!isBegun || erased.every(isBack));
  const first = isCommon ? erased : isBegun ? edits.filter(isBack) : edits;
  return writeLayers(undo, [first, ...layersAfter(first, edits)], isBack);
}

function layersAfter(
  first: readonly ErasedEntry[],
  edits: readonly ErasedEntry[],
): ErasedEntry[][] {
  const isFirst = new Set(first);
  return edits
    .filter((row) => !isFirst.has(row))
    .toSorted((a, b) => Number(lastStampOf(a) - lastStampOf(b)))
    .map((row) => [row]);
}

/** Merges the edits that a fresh copy lacks. They may build on a rival copy, which was made apart and has lost. */
async function mergeIntoCopy(
  undo: Undo,
  edits: readonly ErasedEntry[],
  notes: Notes,
  isHeld = true,
): Promise<Outcome> {
  const rival = edits.filter((row) => isCopiedText(row) && shareOf(notes.back, row) === "none");
  const before =
    rival.length > 0 ? await mergeRival(undo, rival, notes, isHeld) : { isWritten: false };
  if (before.left !== undefined) return before;
  // What the rival was made of belongs to an earlier epoch, so its merge leaves the notes on these edits as they are.
  const { back } = notes;
  const isBack = (row: ErasedEntry): boolean => isCopiedText(row) || shareOf(back, row) === "all";
  if (edits.every(isBack)) return before;
  const first = edits.filter(isBack);
  const deletions: ErasedEntry[] = [];
  for (const row of edits.filter((each) => shareOf(back, each) === "part")) {
    const part = partThatIsBack(back, row, edits);
    if (part === undefined) return { ...before, left: cannotTell };
    first.push(part.seen);
    deletions.push(part.withDeletions);
  }
  if (first.length === 0) return { ...before, left: newText };
  if (undo.dryRun) return { isWritten: true };
  const rest = layersAfter(first, edits);
  // One by one, the edits would write text again that a later one has deleted.
  const layers = [first, deletions, ...(rest.flat().some(deletesText) ? [rest.flat()] : rest)];
  const outcome = await writeLayers(undo, layers, (row) => isBack(row) && !deletions.includes(row));
  return { ...outcome, isWritten: before.isWritten || outcome.isWritten };
}

/** Merges what a rival copy was made of. That is left to the copy's author if it holds the same epoch. */
async function mergeRival(
  undo: Undo,
  copy: readonly ErasedEntry[],
  notes: Notes,
  isHeld: boolean,
): Promise<Outcome> {
  const { place, key } = undo;
  const { stamp, writer } = copy[0]!;
  const isOwn = equals(writer.subarray(0, authorBytes), place.state.erasures.author);
  if (isHeld && !isOwn) return { isWritten: false };
  const erasure = erasuresOf(place, key).find((each) => each.stamp === stamp);
  const original = erasure ? editsOf(erasure) : [];
  if (erasure && (isOwn || (await textOf(undo, original)) === (await textOf(undo, copy))))
    return mergeIntoCopy(undo, original, notes, false);
  return { isWritten: false, left: cannotTell };
}

/**
 * Writes the first layer as one text, and then each other one as an edit. A rehearsal without later edits gives the same updates on every member.
 * Where the document lacks the text that they refer to, as after `--replace`, the edit is merged as text instead.
 */
async function writeLayers(
  undo: Undo,
  layers: readonly (readonly ErasedEntry[])[],
  isBack: (row: ErasedEntry) => boolean,
): Promise<Outcome> {
  const { place, documents, key, signal } = undo;
  await using erased = documents.scratch(place.namespace, key);
  await using rehearsal = documents.scratch(place.namespace, key);
  const restored = new Coverage();
  let base: string | undefined;
  let [isWritten, hasNewLayer] = [false, false];
  let left: string | undefined;
  const done: ErasedEntry[][] = [];
  for (const layer of layers) {
    const text = await erased.add(layer);
    // The text of a rival copy is never named, so that its author still merges what it was made of.
    const named = layer.filter((row) => !isCopiedText(row) || !isBack(row));
    for (const row of named) restored.add(row);
    const restores = restored.origin ?? new Uint8Array(0);
    const edit = base === undefined ? { first: text, restores } : { base, text, restores };
    const replayed = await rehearsal.rehearse(edit);
    try {
      if (!layer.every(isBack)) {
        const { stamp } = await documents.edit(place.namespace, key, { ...edit, replayed }, signal);
        [isWritten, hasNewLayer] = [isWritten || stamp !== undefined, true];
      }
    } catch (error) {
      if (toCoterieError(error).code !== "CONFLICT") throw error;
      left = base === undefined ? newText : "later edits conflict with the erased ones";
      break;
    }
    done.push(named);
    base = text;
  }
  if (hasNewLayer) await noteBack(undo, done.flat());
  return { isWritten, left };
}

/** Another member may be undoing the last deletion, so an earlier text must not return beside a copy of itself. */
function mayBeInLastDeletion(undo: Undo): boolean {
  const { stamp } = wantedErasure(undo);
  const later = erasuresOf(undo.place, undo.key)
    .filter((each) => each.stamp > stamp)
    .toArray();
  // A node that was away has dated its erasure by a deletion whose text it never had.
  return later.length === 0 || later.some(hasRestoredText);
}

async function noteBack(
  { place, key, dryRun }: Undo,
  edits: readonly ErasedEntry[],
): Promise<void> {
  if (!dryRun) await place.node.write(place.namespace, coverageWrites(key, new Coverage(edits)));
}
