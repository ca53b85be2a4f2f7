import * as Y from "yjs";
import { editsOfCopy } from "../../../../crdt/copy-edits.ts";
import { growthOf, type Hunk } from "../../../../crdt/diff/hunks.ts";
import { hunksBetween } from "../../../../crdt/diff/text-diff.ts";
import { applyEdits, editsOf } from "../../../../crdt/yjs/id-edits.ts";

/** The part of `HTMLTextAreaElement` that is used. */
type Area = {
  value: string;
  scrollTop: number;
  readonly selectionStart: number;
  readonly selectionEnd: number;
  readonly selectionDirection: "forward" | "backward" | "none";
  setSelectionRange(start: number, end: number, direction: "forward" | "backward" | "none"): void;
};

export type HistoryStep = "undo" | "redo";

type Keys = Readonly<Record<"ctrlKey" | "metaKey" | "altKey" | "shiftKey", boolean>> & {
  readonly key: string;
  readonly code: string;
};

/** The step that a key press asks for. On a keyboard without Latin letters, the key's position counts. */
export function historyStepOf(keys: Keys): HistoryStep | undefined {
  const { ctrlKey, metaKey, altKey, shiftKey, key, code } = keys;
  if (altKey || !(ctrlKey || metaKey)) return undefined;
  const letter = (/^[ -~]$/.test(key) ? key : code.replace("Key", "")).toLowerCase();
  if (letter === "z") return shiftKey ? "redo" : "undo";
  return letter === "y" && ctrlKey ? "redo" : undefined;
}

/** Keeps a text area and the `Y.Text` of a document the same. */
export class SharedTextArea {
  readonly #area: Area;
  readonly #text: Y.Text;
  /** The browser's own history ends whenever the text is replaced, and would also undo the edits of others. */
  readonly #history: Y.UndoManager;
  /** The text that the area and the document had when they were last compared. */
  #seen = "";
  #isComposing = false;
  #exists = false;

  constructor(area: Area, text: Y.Text) {
    this.#area = area;
    this.#text = text;
    this.#history = new Y.UndoManager(text, { trackedOrigins: new Set([this]) });
  }

  /** Makes edits of what was typed. Call it after each input, with the event's `inputType`. */
  typed(inputType = ""): void {
    const text = this.#text.toJSON();
    const { value, selectionEnd } = this.#area;
    const [head, tail] = [value.slice(0, selectionEnd), value.slice(selectionEnd)].map((part) =>
      part.replaceAll("\n", text.includes("\r\n") ? "\r\n" : "\n"),
    );
    const seen = this.#seen;
    this.#seen = head! + tail!;
    // A pasted text may be an edited copy, whose values must stay whole. Typing is shared letter by letter.
    const own = /^insertFrom(?:Paste|Drop)/.test(inputType)
      ? editsOfCopy(seen, this.#seen)
      : typedHunks(seen, head!, tail!);
    const others = hunksBetween(seen, text);
    const hunks = own.flatMap((hunk) => rebased(hunk, others));
    const doc = this.#text.doc!;
    // By position, an edit of every line would take quadratic time.
    doc.transact(() => applyEdits(this.#text, doc.clientID, editsOf(this.#text, hunks)), this);
  }

  /** Undoes or redoes the user's own typing, and puts the cursor after it. */
  revert(step: HistoryStep): void {
    if (this.#isComposing) return;
    const before = this.#area.value;
    if (this.#history[step]() === null) return;
    this.show(true);
    const hunks = hunksBetween(before, this.#area.value);
    const last = hunks.at(-1);
    if (last === undefined) return;
    const end = last.to + hunks.reduce((sum, hunk) => sum + growthOf(hunk), 0);
    this.#area.setSelectionRange(end, end, "none");
  }

  /** Call it with true while an input method composes text; replacing the text would interrupt it. */
  compose(isComposing: boolean): void {
    this.#isComposing = isComposing;
    if (isComposing) return;
    this.typed();
    this.show(this.#exists);
  }

  /**
   * Shows the changes of others; the cursor, the selection and the visible part stay in place. The text of a document that was
   * deleted stays too, and the next input creates the document again with all of it.
   */
  show(exists: boolean): void {
    this.#exists = exists;
    if (this.#isComposing && exists) return;
    this.#seen = this.#text.toJSON();
    const { value, selectionStart, selectionEnd, selectionDirection, scrollTop } = this.#area;
    const text = this.#seen.replaceAll(/\r\n?/g, "\n"); // as text areas have it
    if (!exists || text === value) return;
    this.#area.value = text;
    const hunks = hunksBetween(value, text);
    const [start, end] = [selectionStart, selectionEnd].map((at) => movedPosition(at, hunks));
    this.#area.setSelectionRange(start!, end!, selectionDirection);
    this.#area.scrollTop = scrollTop;
  }
}

/**
 * The changes of one input, after which `head` is before the cursor and `tail` after it. Typing and deleting end at the cursor, which
 * tells a typed letter from an equal one beside it. Other inputs, such as a correction of spelling, can change many places.
 */
function typedHunks(before: string, head: string, tail: string): readonly Hunk[] {
  const to = before.length - tail.length;
  const from = Math.min(to, head.length);
  const isAtCursor = before.endsWith(tail) && before.startsWith(head.slice(0, from));
  if (!isAtCursor) return hunksBetween(before, head + tail);
  return [{ from, to, insert: head.slice(from) }];
}

/** Moves a hunk past the changes that others made while a word was being composed. It removes nothing that they inserted. */
function rebased(hunk: Hunk, others: readonly Hunk[]): Hunk[] {
  const parts: Hunk[] = [];
  let { from, insert } = hunk;
  let shift = 0;
  for (const other of others) {
    if (other.from > hunk.to) break;
    if (other.from > from) {
      parts.push({ from: from + shift, to: other.from + shift, insert });
      insert = "";
    }
    from = Math.max(from, other.to);
    shift += growthOf(other);
  }
  return [...parts, { from: from + shift, to: Math.max(from, hunk.to) + shift, insert }];
}

/** Where a position is after the hunks. */
export function movedPosition(position: number, hunks: readonly Hunk[]): number {
  let shift = 0;
  for (const hunk of hunks) {
    const { from, to, insert } = hunk;
    if (from >= position) break;
    if (to > position) return from + shift + Math.min(position - from, insert.length);
    shift += growthOf(hunk);
  }
  return position + shift;
}
