/**
 * A `Y.Text` of an editor, and a copy of the daemon's document with the same text.
 *
 * The daemon accepts text only under Yjs client ids that it has given out, and others can delete the document. So the editor's own
 * `Y.Doc` is never exchanged. Each change of the editor is made in the copy at once, and each update of the daemon in the editor.
 * When the copy does not continue the daemon's document any more, a new one takes its place and repeats the unsent edits
 * (`document-copy.ts`). They are merged as text, as in `coterie doc edit`, only if they have no position in that document: they were
 * made before it first arrived, or it has been deleted since.
 *
 * Text that another provider or a cache brings may be new, old or already shared, so it is accepted only if it equals the document.
 * Editors count CRLF as one character, so they get the text with line feeds, and the copy loses its returns at the first edit.
 */
import * as Y from "yjs";
import { CoterieError } from "../../../core/errors.ts";
import { editsOfCopy } from "../../../crdt/copy-edits.ts";
import type { Hunk } from "../../../crdt/diff/hunks.ts";
import { hunksBetween } from "../../../crdt/diff/text-diff.ts";
import { mergeTexts } from "../../../crdt/merge-text.ts";
import { DocumentCopy, noClient, type RemoteChange, textWithoutUnsent } from "./document-copy.ts";
import { findReturns, withLineFeeds } from "../../../crdt/line-breaks.ts";
import {
  hunksBetweenRuns,
  itemsOf,
  type Run,
  runOf,
  textOfRuns,
  withoutReturns,
} from "../../../crdt/yjs/text-runs.ts";
import type { UpdateRequest } from "./update-queue.ts";

export type { RemoteChange };

type EditorListeners = {
  onEdit(): void;
  /** Nothing is exchanged afterwards. */
  onOtherProvider(): void;
  /** The unsent edits cannot be merged exactly. The editor keeps its text, and there is nothing to send. */
  onUnmergeable?(): void;
};

export class EditorCopy {
  readonly #text: Y.Text;
  readonly #listeners: EditorListeners;
  #copy: DocumentCopy | undefined;
  /** True once the copy needs another client id. */
  #isDistrusted = false;
  /** What the text was before the edits that were made without a copy. */
  #base: string;
  /** True while the copy has returns that the editor lacks. */
  #hidesReturns = false;

  constructor(text: Y.Text, listeners: EditorListeners) {
    this.#text = text;
    this.#listeners = listeners;
    this.#base = textOf(text);
    text.observe(this.#copyEdit);
  }

  /** The client id of the copy; undefined if there is none yet. */
  get client(): number | undefined {
    return this.#isDistrusted ? noClient : this.#copy?.client;
  }

  get hasUnsent(): boolean {
    return this.#copy === undefined ? textOf(this.#text) !== this.#base : !this.#copy.queue.isEmpty;
  }

  /** False if the document has never had any text, or was deleted. */
  get exists(): boolean {
    return this.#copy !== undefined && !this.#copy.isNew;
  }

  /** True if the editor has text that came as a Yjs update. It is asked only until the first document arrives. */
  get hasForeignText(): boolean {
    const { clientID, store } = this.#text.doc ?? {};
    return (
      this.#text.length > 0 && [...(store?.clients.keys() ?? [])].some((id) => id !== clientID)
    );
  }

  /** Only later edits are merged into the first document that arrives. */
  startFrom(text: string): void {
    this.#base = text;
  }

  /** Throws `CONFLICT` if the whole document is needed again. */
  receive(change: RemoteChange): void {
    const copy = this.#copy;
    if (change.isWhole) this.#isDistrusted = false;
    if (copy === undefined) {
      if (change.isWhole) this.#merge(new DocumentCopy(change), this.#base);
    } else if (change.isWhole) this.#receiveWhole(copy, change);
    else if (copy.accepts(change)) this.#apply(copy, change.update);
    else {
      this.#isDistrusted = true;
      const message =
        "the document was deleted, or another editor has written under this client id";
      throw new CoterieError("CONFLICT", message);
    }
  }

  /** Call this when the daemon has refused the last update. The next whole document then brings another client id. */
  distrust(): void {
    this.#copy?.queue.onRefused();
    this.#isDistrusted = true;
  }

  /** The next edits as one update; `confirm` removes them from the queue. Undefined if there are none. */
  nextUpdate(): UpdateRequest | undefined {
    return this.#copy?.queue.nextRequest();
  }

  destroy(): void {
    this.#text.unobserve(this.#copyEdit);
  }

  readonly #copyEdit = (event: Y.YTextEvent, transaction: Y.Transaction): void => {
    if (transaction.origin === this) return;
    if (this.#copy !== undefined) {
      const hunks = hunksOf(event);
      if (hunks.length === 0) return;
      if (!transaction.local) return this.#takeForeign(hunks, transaction);
      this.#edit(this.#copy, hunks);
    }
    this.#listeners.onEdit();
  };

  /** A cache that is slower than the daemon puts its text beside the document's, so one of the two is removed from the editor. */
  #takeForeign(hunks: readonly Hunk[], transaction: Y.Transaction): void {
    const shared = this.#sharedText();
    if (textOf(this.#text) === shared) return;
    if (hunks.some(({ from, to }) => from < to) || !isSelfContained(transaction))
      return this.#listeners.onOtherProvider();
    let growth = 0;
    const added = hunks.map(({ from, insert }) => {
      const start = from + growth;
      growth += insert.length;
      return { from: start, to: start + insert.length, insert: "" };
    });
    const own = [0, ...added.map(({ to }) => to)].map((from, index) => {
      return { from, to: added[index]?.from ?? this.#text.length, insert: "" };
    });
    // Of two equal texts the second goes, so that two bindings with one provider remove the same.
    if (hunks.map(({ insert }) => insert).join("") === shared)
      return this.#write(added[0]!.from === 0 ? own : added);
    if (!this.hasUnsent) this.#write(own);
    this.#listeners.onOtherProvider();
  }

  /** The copy's text as the editor shows it. */
  #sharedText(): string {
    const text = this.#copy!.text.toJSON();
    return this.#hidesReturns ? withLineFeeds(text) : text;
  }

  #edit(copy: DocumentCopy, hunks: readonly Hunk[]): void {
    if (this.#hidesReturns && hunks.length > 0) {
      const returns = findReturns(copy.text.toJSON());
      copy.edit(returns.map(({ at, length }) => ({ from: at, to: at + length, insert: "" })));
      this.#hidesReturns = false;
    }
    copy.edit(hunks);
  }

  #receiveWhole(copy: DocumentCopy, whole: RemoteChange): void {
    const comparison = copy.compareWith(whole);
    if (comparison.document === "continued") return this.#apply(copy, whole.update);
    const next = new DocumentCopy(whole);
    if (comparison.document === "other")
      return this.#merge(next, withLineFeeds(textWithoutUnsent(comparison)));
    this.#copy = next;
    this.#write(this.#changesSince(next.repeatEdits(copy, comparison)));
  }

  /** Applies an update of the daemon to the copy, and shows the result in the editor. */
  #apply(copy: DocumentCopy, update: Uint8Array): void {
    let hunks: Hunk[] = [];
    let before: Run[] | undefined;
    const record = (event: Y.YTextEvent): void => {
      const hasReturns = this.#hidesReturns || copy.text.toJSON().includes("\r\n");
      if (hasReturns || copy.hasUnwanted) before = runsBefore(event);
      else hunks = hunksOf(event);
    };
    copy.text.observe(record);
    copy.apply(update);
    copy.text.unobserve(record);
    copy.deleteUnwanted();
    this.#write(before === undefined ? hunks : this.#changesSince(before));
  }

  /** Returns the hunks that update the editor from an earlier version of the copy. If there are any, they also hide all returns. */
  #changesSince(before: readonly Run[]): Hunk[] {
    const after = itemsOf(this.#copy!.text)
      .filter(({ deleted }) => !deleted)
      .map(runOf);
    const text = textOfRuns(after);
    if (text === textOfRuns(before)) return [];
    const shown = this.#hidesReturns ? withoutReturns(before) : before;
    this.#hidesReturns = text.includes("\r\n");
    return hunksBetweenRuns(shown, withoutReturns(after));
  }

  /** Merges what the editor has changed since `earlier` into a new copy. If the document was deleted, they create it again with the whole text. */
  #merge(copy: DocumentCopy, earlier: string): void {
    const mine = textOf(this.#text);
    const shared = withLineFeeds(copy.text.toJSON());
    const isForeign = this.#copy === undefined && this.hasForeignText;
    if (isForeign && mine !== shared) return this.#listeners.onOtherProvider();
    const base = copy.isNew ? "" : earlier;
    const merged =
      this.hasUnsent && !isForeign ? mergeTexts(base, mine, shared, { isTyped: true }) : shared;
    if (merged === undefined) {
      this.#copy = undefined;
      this.#base = base;
      return this.#listeners.onUnmergeable?.();
    }
    this.#copy = copy;
    this.#hidesReturns = shared.length < copy.text.length;
    this.#edit(copy, editsOfCopy(shared, merged));
    this.#write(hunksBetween(mine, this.#sharedText()));
  }

  /** Applies ascending hunks to the editor in one pass. */
  #write(hunks: readonly Hunk[]): void {
    if (hunks.length === 0) return;
    const delta = hunks.flatMap(({ from, to, insert }, index) => [
      { retain: from - (hunks[index - 1]?.to ?? 0) },
      { delete: to - from },
      { insert },
    ]);
    // Yjs fails to delete nothing from an empty text.
    const steps = delta.filter((step) => step.delete !== 0);
    this.#text.doc?.transact(() => this.#text.applyDelta(steps), this);
  }
}

/** True if what a transaction has added refers to nothing that the document had before. */
function isSelfContained({ doc, beforeState }: Y.Transaction): boolean {
  const { structs } = Y.decodeUpdate(Y.encodeStateAsUpdate(doc, Y.encodeStateVector(beforeState)));
  const isOld = (id: Y.ID | null): boolean =>
    id !== null && id.clock < (beforeState.get(id.client) ?? 0);
  return !structs.some(
    (each) => each instanceof Y.Item && (isOld(each.origin) || isOld(each.rightOrigin)),
  );
}

function runsBefore(event: Y.YTextEvent): Run[] {
  return itemsOf(event.target)
    .filter((item) => !event.adds(item) && (!item.deleted || event.deletes(item)))
    .map(runOf);
}

/** Formatting is not shared, and an embedded object appears to others as U+FFFC, the character for that. */
function hunksOf({ delta }: Y.YTextEvent): Hunk[] {
  const hunks: Hunk[] = [];
  let from = 0;
  for (const { retain = 0, delete: remove = 0, insert = "" } of delta) {
    const text = typeof insert === "string" ? insert : "\uFFFC";
    if (retain === 0) hunks.push({ from, to: from + remove, insert: text });
    from += retain + remove;
  }
  return hunks;
}

/** The text without formatting, and with U+FFFC for embedded objects. */
export function textOf(text: Y.Text): string {
  const parts = text.toDelta() as readonly { readonly insert: unknown }[];
  return parts.map(({ insert }) => (typeof insert === "string" ? insert : "\uFFFC")).join("");
}
