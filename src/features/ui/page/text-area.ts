import type * as Y from "yjs";
import { crdtLimits } from "../../../crdt/limits.ts";
import { hunksBetween, mergeTexts, spliceBetween } from "../../../crdt/merge-text.ts";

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
    const typed = this.#area.value.replaceAll("\n", text.includes("\r\n") ? "\r\n" : "\n");
    const isShown = text === this.#seen;
    const splices = isShown ? [spliceBetween(text, typed)] : mergeTexts(this.#seen, typed, text);
    this.#seen = typed;
    this.#text.doc!.transact(() => {
      for (const { at, remove, insert } of splices) {
        this.#text.delete(at, remove);
        this.#text.insert(at, insert);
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
    const [start, end] = [selectionStart, selectionEnd].map((at) => movedPosition(at, value, text));
    this.#area.setSelectionRange(start!, end!, selectionDirection);
    this.#area.scrollTop = scrollTop;
  }
}

/** Where a position in `before` is in `after`. */
export function movedPosition(position: number, before: string, after: string): number {
  let shift = 0;
  for (const { from, to, insert } of hunksBetween(before, after, {
    steps: crdtLimits.cursorStepsMax,
  })) {
    if (from >= position) break;
    if (to > position) return from + shift + Math.min(position - from, insert.length);
    shift += insert.length - (to - from);
  }
  return position + shift;
}
