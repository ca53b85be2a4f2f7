/**
 * A deleted document returns in two layers, both as shared text (crdt/text.ts), so that members which undo apart write the same updates.
 * The first layer is the text that the eraser had, which its deletion names (documents/coverage.ts). The edits that the eraser had not
 * seen follow one by one, and merge with what the document has become. The updates name the edits that are back, and so does a
 * last entry, which outlasts their checkpoint.
 *
 *     Ann deletes "a", restores it, and adds "c"     her undo writes "a", and names her edit
 *     Bob, who was away, had added "b"               his undo finds "a" back, and inserts "b" after it
 */
import { plural } from "../../../../cli/format.ts";
import { createYielder } from "../../../../core/concurrency.ts";
import { toCoterieError } from "../../../../core/errors.ts";
import { docKeyRef } from "../../../../crdt/text.ts";
import { isRestored } from "../../../../history/erased-work.ts";
import type { ErasedEntry } from "../../../../history/erasure-rows.ts";
import { decodeEntry } from "../../../../state/format/entry.ts";
import { decodeMarks, originOf } from "../../../../state/format/extensions.ts";
import { epochOf } from "../../../../state/write.ts";
import {
  Coverage,
  coverageWrites,
  lastStampOf,
  type Covered,
  shareOf,
} from "../../documents/coverage.ts";
import { isReplacedBy, replaceText } from "../../documents/replace-text.ts";
import { entriesOf, erasuresOf, type KeyErasure } from "../erased-keys.ts";
import { type Outcome, type Restorer, type Selection, startOf, type Undo } from "./restorer.ts";

const newText = "the document has a new text";

const hasRestoredText = (erasure: KeyErasure): boolean => erasure.entries().some(isRestored);

/** Of several texts, the earliest is wanted, unless it was restored and deleted again with further edits. */
const wantedErasure = ({ erasures }: Selection): KeyErasure =>
  erasures.find((each) => hasRestoredText(each) && !isReplacement(each)) ?? erasures.at(-1)!;

/** True if an import or an undo has replaced the text (documents/replace-text.ts). */
const isReplacement = (erasure: KeyErasure): boolean =>
  erasure.entries().some(({ encoded }) => decodeEntry(encoded).body === undefined);

function erasedEdits(selection: Selection): ErasedEntry[] {
  return entriesOf(wantedErasure(selection)).filter(
    ({ encoded }) => decodeEntry(encoded).body !== undefined,
  );
}

const textOf = (
  { documents, place, key }: Selection,
  edits: readonly ErasedEntry[],
): Promise<string> => documents.textOf(place.namespace, key, edits);

export const documentRestorer: Restorer = {
  async describe(selection) {
    const text = await textOf(selection, erasedEdits(selection));
    return { content: `${plural(text.length, "character")}: ${startOf(text)}` };
  },
  async restore(undo) {
    const { place, key, erasures, replace } = undo;
    const edits = erasedEdits(undo);
    const erasure = wantedErasure(undo);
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
  const { seen, back, isReplaced } = await readNotes(undo);
  const isAbout = (covered: Covered): boolean =>
    edits.some((row) => shareOf(covered, row) !== "none");
  const isBegun = isAbout(back);
  if (isReplaced && !isBegun) return { isWritten: false, left: newText };
  const isBack = (row: ErasedEntry): boolean => shareOf(back, row) === "all";
  if (edits.every(isBack)) return { isWritten: false };
  if (edits.some((row) => shareOf(back, row) === "part"))
    return { isWritten: false, left: "this node cannot tell which of its edits are back" };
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
  return writeLayers(
    undo,
    edits,
    isCommon ? erased : isBegun ? edits.filter(isBack) : edits,
    isBack,
  );
}

/**
 * Writes the `first` edits as one text, and then each other one. A rehearsal without later edits gives the same updates on every member.
 * Where the document lacks the text that they refer to, as after `--replace`, the edit is merged as text instead.
 */
async function writeLayers(
  undo: Undo,
  edits: readonly ErasedEntry[],
  first: readonly ErasedEntry[],
  isBack: (row: ErasedEntry) => boolean,
): Promise<Outcome> {
  const { place, documents, key, signal } = undo;
  const isFirst = new Set(first);
  const rest = edits
    .filter((row) => !isFirst.has(row))
    .toSorted((a, b) => Number(lastStampOf(a) - lastStampOf(b)));
  await using erased = documents.scratch(place.namespace, key);
  await using rehearsal = documents.scratch(place.namespace, key);
  const restored = new Coverage();
  let base: string | undefined;
  let [isWritten, hasNewLayer] = [false, false];
  let left: string | undefined;
  const done: ErasedEntry[][] = [];
  for (const layer of [[...first], ...rest.map((row) => [row])]) {
    const text = await erased.add(layer);
    for (const row of layer) restored.add(row);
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
    done.push(layer);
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

/** `seen` is what the last deletion has taken, unless 0.9.0 wrote it or it has not arrived. `back` is what was restored since the last replacement. */
type Notes = {
  readonly seen: Covered | undefined;
  readonly back: Covered;
  readonly isReplaced: boolean;
};

async function readNotes({ place, key }: Undo): Promise<Notes> {
  const breathe = createYielder(place.clock);
  const notes: { stamp: bigint; covered: Covered }[] = [];
  let seen: Covered | undefined;
  for (const { encoded, stamp } of place.state.live(docKeyRef(place.namespace, key))) {
    await breathe();
    const entry = decodeEntry(encoded);
    const origin = originOf(entry);
    if (origin === undefined || (entry.body !== undefined && origin.length === 0)) continue;
    if (entry.epoch === stamp) seen = decodeMarks(origin);
    else notes.push({ stamp, covered: decodeMarks(origin) });
  }
  const sorted = notes.toSorted((a, b) => Number(a.stamp - b.stamp));
  const replacedAt = sorted.findLastIndex(({ covered }) => covered.size === 0);
  const ends = sorted.slice(replacedAt + 1).flatMap(({ covered }) => [...covered]);
  return {
    seen,
    back: new Map(ends.toSorted(([, a], [, b]) => Number(a - b))),
    isReplaced: replacedAt >= 0,
  };
}

async function noteBack(
  { place, key, dryRun }: Undo,
  edits: readonly ErasedEntry[],
): Promise<void> {
  if (!dryRun) await place.node.write(place.namespace, coverageWrites(key, new Coverage(edits)));
}
