/**
 * A *fresh copy* of a document has the same text and no past. It is a deletion and its undo in one atomic batch: an entry that opens an
 * epoch, the text as shared text (crdt/text.ts), and notes of the edits that the text contains (coverage.ts). An edit that the copy lacks
 * is unseen work of its author, and `doc undo` merges it.
 *
 * Unlike a restored text, the copy is work of its author. Otherwise a later copy that was made apart would silently take the edits that
 * only this one contains.
 */
import { encodeUtf8 } from "../../../core/codec.ts";
import { createYielder } from "../../../core/concurrency.ts";
import { CoterieError } from "../../../core/errors.ts";
import { limits } from "../../../core/limits.ts";
import { docKeyRef, encodeDocUpdate, sharedClientId } from "../../../crdt/text.ts";
import { EpochSurvey } from "../../../history/epoch-survey.ts";
import { quote } from "../../../host/platform/shell.ts";
import { type Entry, entryBytesUpperBound } from "../../../state/format/entry.ts";
import { withMarks, withOrigin } from "../../../state/format/extensions.ts";
import { slicesOf } from "../../../state/storage/slices.ts";
import type { KeyRef } from "../../../state/storage/tables.ts";
import { type DeferredWrite, epochOf, hasBody } from "../../../state/write.ts";
import { Coverage, noteOrigins, readNotes } from "./coverage.ts";
import { deletesText } from "./deleted-text.ts";
import type { DocumentDeps } from "./document.ts";
import { documentLimits } from "./limits.ts";
import { ScratchDocument } from "./scratch-document.ts";
import { SeenUnits } from "./seen-units.ts";

/** A batch may have this much of entries that are made in its transaction (state/write.ts). */
const batchBytesMax = limits.batchBytesMax / 2;

type Original = {
  readonly namespace: string;
  readonly key: string;
  readonly epoch: bigint;
  readonly text: string;
};

/**
 * Returns the writes of one atomic batch, or none if the document has no deleted text. The caller checks that the entries have not changed
 * since it read the text. Throws `TOO_LARGE`.
 */
export async function freshCopyWrites(
  deps: DocumentDeps,
  { namespace, key, epoch, text }: Original,
): Promise<DeferredWrite[]> {
  const { state, clock } = deps;
  const keyRef = docKeyRef(namespace, key);
  const survey = new EpochSurvey(state.erasures.author);
  const coverage = new Coverage();
  const units = new SeenUnits();
  const breathe = createYielder(clock);
  let hasDeletedText = false;
  for (const slice of slicesOf(state.live(keyRef), state.commits.sweeper.slice)) {
    survey.add(slice);
    for (const row of slice.filter(hasBody)) {
      coverage.add(row);
      units.add(row);
      hasDeletedText ||= deletesText(row);
    }
    await breathe();
  }
  if (!hasDeletedText) return [];
  if (encodeUtf8(text).length > batchBytesMax) throw tooLarge(deps, keyRef);
  // The earlier notes are for a member that misses several copies.
  const { back } = await readNotes({ state, clock, namespace }, key);
  const { covered } = coverage;
  const subjects = [...back, ...units.notesFor(covered), ...covered];
  const blank: Entry = { class: keyRef.class, type: keyRef.type, key };
  // The history would survey the document again for each entry without marks.
  const other = withMarks(blank, []);
  await using scratch = new ScratchDocument(deps, keyRef);
  const bodies =
    text === ""
      ? [emptyText()]
      : await scratch.rehearse({ first: text, restores: new Uint8Array() });
  const entries = [
    withMarks(blank, survey.marks),
    ...bodies!.map((body) => ({ ...other, body })),
    ...noteOrigins(subjects.slice(-documentLimits.docCopySubjectsMax)).map((origin) =>
      withOrigin(other, origin),
    ),
  ];
  const writes = entries.map((entry) => inNewEpoch(entry, epoch));
  if (writes.reduce((sum, { bytes }) => sum + bytes, 0) > batchBytesMax)
    throw tooLarge(deps, keyRef);
  return writes;
}

/** A document exists only with an update. This one has a deleted unit, and no text. */
function emptyText(): Uint8Array {
  const unit = { clock: 0, length: 1, origin: undefined, rightOrigin: undefined, text: undefined };
  return encodeDocUpdate({ structs: [unit], deletes: new Map() }, sharedClientId(unit));
}

function inNewEpoch(entry: Entry, oldEpoch: bigint): DeferredWrite {
  const make: DeferredWrite["make"] = (live, { stamp }) => {
    if (epochOf(live) === oldEpoch) return { ...entry, epoch: stamp };
    throw new CoterieError("CONFLICT", "a member has just deleted or copied the document", {
      hint: "try again",
    });
  };
  const { class: entryClass, type, key } = entry;
  return { class: entryClass, type, key, bytes: entryBytesUpperBound(entry), make };
}

function tooLarge({ state, shownAs }: DocumentDeps, { namespace, key }: KeyRef): CoterieError {
  const target = `-n ${quote(shownAs ?? namespace)} ${key.startsWith("-") ? "-- " : ""}${quote(key)}`;
  const hint = state.history.isOn
    ? `while nobody edits it, run: coterie doc del ${target}; then run: coterie doc undo ${target}`
    : "a member that keeps a history can delete it and undo that, with the same effect";
  return new CoterieError("TOO_LARGE", "a text of over 500 kB cannot be copied in one step", {
    hint,
  });
}
