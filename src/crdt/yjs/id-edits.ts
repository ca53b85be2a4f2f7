/**
 * Edits of a Yjs text that name their place by id. `Y.Text` itself takes positions, which cannot tell the two sides of deleted text
 * apart, and its search for them makes many deletions in one text take quadratic time.
 */
import * as Y from "yjs";
import type { Hunk } from "../diff/hunks.ts";
import { splitLargeSplices } from "../splices.ts";
import { forEachItem, splitItemsAt } from "./split-items.ts";
import { firstItem, type IdRange } from "./text-runs.ts";

/** `after` is null at the start of the text. */
type Insertion = { readonly after: Y.ID | null; readonly insert: string };
export type IdEdit = Insertion | { readonly remove: IdRange };

/** A transaction ends at this size. With its last edit, its update stays below `limits.valueBytesMax`. */
const transactionBytes = 64 * 1024;
/** The most that an update takes for an edit without its text, and for a unit of text. */
const bytesMax = { edit: 40, unit: 3 };

/** Converts ascending hunks. As in Yjs, an insertion goes after any deleted text at its position. */
export function editsOf(text: Y.Text, hunks: readonly Hunk[]): IdEdit[] {
  const edits: IdEdit[] = [];
  let item = firstItem(text);
  let passed: Y.Item | undefined;
  /** `clock` is that of the first unit that has not been passed in the item `passed`. */
  let [at, clock] = [0, 0];
  const advance = (to: number, isRemoved: boolean): void => {
    while (item !== null && (item.deleted || at < to)) {
      if (passed !== item) clock = item.id.clock;
      passed = item;
      const rest = item.id.clock + item.length - clock;
      const length = item.deleted ? rest : Math.min(rest, to - at);
      if (!item.deleted) at += length;
      if (isRemoved) edits.push({ remove: { client: item.id.client, clock, length } });
      clock += length;
      if (length === rest) item = item.right;
    }
  };
  for (const { from, to, insert } of hunks) {
    advance(from, false);
    advance(to, true);
    addInsertion(
      edits,
      passed === undefined ? null : Y.createID(passed.id.client, clock - 1),
      insert,
    );
  }
  return edits;
}

/** Joins insertions at one place, since the second would otherwise end up before the first. */
export function addInsertion(edits: IdEdit[], after: Y.ID | null, insert: string): void {
  if (insert === "") return;
  const last = edits.at(-1);
  if (last !== undefined && "after" in last && Y.compareIDs(last.after, after))
    edits[edits.length - 1] = { after, insert: last.insert + insert };
  else edits.push({ after, insert });
}

/** Makes the edits in transactions whose updates are small enough for the daemon. Inserted units get the client's next clocks in order. */
export function applyEdits(text: Y.Text, client: number, edits: readonly IdEdit[]): void {
  const doc = text.doc!;
  for (const batch of batchesOf(smallEdits(edits, client, Y.getState(doc.store, client)))) {
    doc.transact((transaction) => {
      splitItemsAt(transaction, batch.flatMap(bordersOf));
      for (const edit of batch) {
        if ("after" in edit) insertItem(transaction, text, client, edit);
        else forEachItem(transaction, edit.remove, (item) => item.delete(transaction));
      }
    });
  }
}

function batchesOf(edits: readonly IdEdit[]): IdEdit[][] {
  const batches: IdEdit[][] = [];
  let bytes = Infinity;
  for (const edit of edits) {
    if (bytes >= transactionBytes) {
      batches.push([]);
      bytes = 0;
    }
    batches.at(-1)!.push(edit);
    bytes += bytesMax.edit + ("after" in edit ? bytesMax.unit * edit.insert.length : 0);
  }
  return batches;
}

/** Returns the ids at which an edit makes items begin. */
function bordersOf(edit: IdEdit): Y.ID[] {
  if ("after" in edit)
    return edit.after === null ? [] : [Y.createID(edit.after.client, edit.after.clock + 1)];
  const { client, clock, length } = edit.remove;
  return [Y.createID(client, clock), Y.createID(client, clock + length)];
}

function smallEdits(edits: readonly IdEdit[], client: number, firstClock: number): IdEdit[] {
  let clock = firstClock;
  return edits.flatMap((edit): IdEdit[] => {
    if ("remove" in edit) return [edit];
    const parts = splitLargeSplices([{ at: 0, remove: 0, insert: edit.insert }]);
    return Array.from(parts, ({ at, insert }) => {
      const after = at === 0 ? edit.after : Y.createID(client, clock - 1);
      clock += insert.length;
      return { after, insert };
    });
  });
}

function insertItem(
  transaction: Y.Transaction,
  text: Y.Text,
  client: number,
  { after, insert }: Insertion,
): void {
  const left = after === null ? null : itemEndingAt(transaction, after);
  const right = left === null ? firstItem(text) : left.right;
  const id = Y.createID(client, Y.getState(transaction.doc.store, client));
  const content = new Y.ContentString(insert);
  new Y.Item(id, left, after, right, right?.id ?? null, text, null, content).integrate(
    transaction,
    0,
  );
}

function itemEndingAt(transaction: Y.Transaction, id: Y.ID): Y.Item {
  const item = Y.getItem(transaction.doc.store, id);
  const { client, clock } = item.id;
  forEachItem(transaction, { client, clock, length: id.clock + 1 - clock });
  return item;
}
