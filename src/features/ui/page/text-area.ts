import type * as Y from "yjs";
import { growthOf, type Hunk } from "../../../crdt/diff/hunks.ts";
import { type Change, hunksBetween } from "../../../crdt/diff/text-diff.ts";
import { endingsFirst, rebaseChanges } from "../../../crdt/merge-text.ts";
import { applyEdits, editsOf } from "../../../crdt/yjs/id-edits.ts";

/** The part of `HTMLTextAreaElement` that is used. */
type Area = {
  value: string;
  scrollTop: number;
  readonly selectionStart: number;
  readonly selectionEnd: number;
  readonly selectionDirection: "forward" | "backward" | "none";
  setSelectionRange(start: number, end: number, direction: "forward" | "backward" | "none"): void;
};

/** Keeps a text area and the `Y.Text` of a document the same. */
export class SharedTextArea {
  readonly #area: Area;
  readonly #text: Y.Text;
  /** The text that the area and the document had when they were last compared. */
  #seen = "";
  #isComposing = false;
  #exists = false;

  constructor(area: Area, text: Y.Text) {
    this.#area = area;
    this.#text = text;
  }

  /** Makes edits of what was typed. Call it after each input. */
  typed(): void {
    const text = this.#text.toJSON();
    const { value, selectionEnd } = this.#area;
    const [head, tail] = [value.slice(0, selectionEnd), value.slice(selectionEnd)].map((part) =>
      part.replaceAll("\n", text.includes("\r\n") ? "\r\n" : "\n"),
    );
    const seen = this.#seen;
    const splices = rebaseChanges(seen, inputChanges(seen, head!, tail!), hunksBetween(seen, text));
    this.#seen = head! + tail!;
    const doc = this.#text.doc!;
    doc.transact(() => {
      for (const pass of endingsFirst(text, splices)) {
        const hunks = pass.map(({ at, remove, insert }) => ({ from: at, to: at + remove, insert }));
        // By position, an edit of every line would take quadratic time.
        applyEdits(this.#text, doc.clientID, editsOf(this.#text, hunks.toReversed()));
      }
    });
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
 * tells a typed letter from an equal one beside it. Other inputs, such as pasting over everything, can change many places.
 */
function inputChanges(before: string, head: string, tail: string): readonly Change[] {
  const to = before.length - tail.length;
  const from = Math.min(to, head.length);
  const isAtCursor = before.endsWith(tail) && before.startsWith(head.slice(0, from));
  if (!isAtCursor) return hunksBetween(before, head + tail);
  return [{ from, to, insert: head.slice(from), isRoutine: false }];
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
