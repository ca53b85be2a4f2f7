/**
 * A `Y.Text` of an editor, and a copy of the daemon's document with the same text.
 *
 * The daemon accepts text only under Yjs client ids that it has given out, and others can delete the document. So the editor's own
 * `Y.Doc` is never exchanged. Each change of the editor is made in the copy at once, and each update of the daemon in the editor.
 * When the copy does not continue the daemon's document any more, a new one takes its place, and the edits that the daemon lacks
 * are merged into it, as `coterie doc edit` does.
 */
import * as Y from "yjs";
import { hunksBetween, mergeTexts } from "../../crdt/merge-text.ts";
import { portions, type Splice } from "../../crdt/splices.ts";

/** As in `crdt/text.ts`, which needs Node. */
const docRoot = "text";
/** Updates are sent together up to this size. */
const sentBytesMax = 128 * 1024;

/** Updates of the copy that the daemon has not confirmed, in order. The first `sent` are on their way. */
type UpdateQueue = { updates: Uint8Array[]; sent: number };

export type RemoteChange = {
  readonly client: number;
  readonly isWhole: boolean;
  readonly update: Uint8Array;
};

export class EditorCopy {
  readonly #text: Y.Text;
  readonly #onEdit: () => void;
  #copy: Y.Doc | undefined;
  #queue: UpdateQueue = { updates: [], sent: 0 };
  /** What the text was before the edits in the queue. */
  #base: string;

  constructor(text: Y.Text, onEdit: () => void) {
    this.#text = text;
    this.#onEdit = onEdit;
    this.#base = textOf(text);
    text.observe(this.#copyEdit);
  }

  /** The client id of the copy; undefined if there is none yet. */
  get client(): number | undefined {
    return this.#copy?.clientID;
  }

  get hasUnsent(): boolean {
    return this.#copy === undefined
      ? textOf(this.#text) !== this.#base
      : this.#queue.updates.length > 0;
  }

  /** False if the document has never had any text, or was deleted. */
  get exists(): boolean {
    return this.#copy !== undefined && !isNew(this.#copy);
  }

  /** Only later edits are merged into the first document that arrives. */
  startFrom(text: string): void {
    this.#base = text;
  }

  receive({ client, isWhole, update }: RemoteChange): void {
    if (this.#copy === undefined) this.#replace(client, update);
    else if (isWhole && !this.#isContinuedBy(client, update)) this.#replace(client, update);
    else Y.applyUpdate(this.#copy, update);
  }

  /** Makes the next whole document replace the copy. */
  distrust(): void {
    if (this.#copy !== undefined) this.#copy.clientID = 0;
  }

  /** The next edits as one update; `confirm` removes them from the queue. Undefined if there are none. */
  nextUpdate(): { readonly update: Uint8Array; confirm(): void } | undefined {
    const queue = this.#queue;
    let bytes = 0;
    const fits = (update: Uint8Array): boolean => (bytes += update.length) <= sentBytesMax;
    const end = queue.updates.findIndex((update, index) => !fits(update) && index > 0);
    const updates = queue.updates.slice(0, end < 0 ? undefined : end);
    if (updates.length === 0) return undefined;
    queue.sent = updates.length;
    return {
      update: Y.mergeUpdates(updates),
      confirm: () => {
        queue.updates.splice(0, queue.sent);
        queue.sent = 0;
      },
    };
  }

  destroy(): void {
    this.#text.unobserve(this.#copyEdit);
    this.#copy?.destroy();
  }

  readonly #copyEdit = (event: Y.YTextEvent, { origin }: Y.Transaction): void => {
    if (origin === this) return;
    if (this.#copy !== undefined) {
      if (!this.hasUnsent) this.#base = textOf(this.#copy.getText(docRoot));
      applySplices(this.#copy, splicesOf(event));
    }
    this.#onEdit();
  };

  /**
   * True if the daemon's document has all text that it had before. What was on its way when the connection broke may have
   * arrived; it is removed from the queue. Any other clock means that another editor has used this client id.
   */
  #isContinuedBy(client: number, update: Uint8Array): boolean {
    const copy = this.#copy!;
    const theirs = Y.decodeStateVector(Y.encodeStateVectorFromUpdate(update));
    const ours = Y.decodeStateVector(Y.encodeStateVector(copy));
    const isComplete = [...ours].every(([id, clock]) => {
      return id === client || clock <= (theirs.get(id) ?? 0);
    });
    if (client !== copy.clientID || !isComplete) return false;
    const { updates, sent } = this.#queue;
    const clock = theirs.get(client) ?? 0;
    const clocksFrom = (index: number): number => {
      const next = updates.slice(index).map((each) => Y.parseUpdateMeta(each).from.get(client));
      return next.find((from) => from !== undefined) ?? ours.get(client) ?? 0;
    };
    const arrived = [0, sent].find((count) => clocksFrom(count) === clock);
    if (arrived === undefined) return false;
    updates.splice(0, arrived);
    this.#queue.sent = 0;
    return true;
  }

  /** Edits that the daemon lacks are merged into its document. If that was deleted, they create it again with the whole text. */
  #replace(client: number, update: Uint8Array): void {
    const mine = textOf(this.#text);
    const copy = new Y.Doc();
    Y.applyUpdate(copy, update);
    const edited = isNew(copy) ? "" : this.#base;
    const base = this.hasUnsent ? edited : mine;
    this.#copy?.destroy();
    copy.clientID = client;
    const text = copy.getText(docRoot);
    const queue: UpdateQueue = { updates: [], sent: 0 };
    copy.on("update", (edit: Uint8Array, origin: unknown) => {
      if (origin === "edit") queue.updates.push(edit);
    });
    this.#copy = copy;
    this.#queue = queue;
    this.#base = textOf(text);
    applySplices(copy, mergeTexts(base, mine, this.#base));
    this.#write(hunksBetween(mine, textOf(text)).toReversed());
    text.observe(({ delta }, { origin }) => {
      if (origin !== "edit") this.#text.doc?.transact(() => this.#text.applyDelta(delta), this);
    });
  }

  #write(hunks: ReturnType<typeof hunksBetween>): void {
    this.#text.doc?.transact(() => {
      for (const { from, to, insert } of hunks) {
        this.#text.delete(from, to - from);
        this.#text.insert(from, insert);
      }
    }, this);
  }
}

function isNew(copy: Y.Doc): boolean {
  return copy.store.clients.size === 0;
}

/** In transactions whose updates the daemon accepts by their size. */
function applySplices(copy: Y.Doc, splices: readonly Splice[]): void {
  const text = copy.getText(docRoot);
  for (const portion of portions(splices)) {
    copy.transact(() => {
      for (const { at, remove, insert } of portion) {
        text.delete(at, remove);
        text.insert(at, insert);
      }
    }, "edit");
  }
}

/** Formatting is not shared, and an embedded object appears to others as U+FFFC, the character for that. */
function splicesOf({ delta }: Y.YTextEvent): Splice[] {
  const splices: Splice[] = [];
  let at = 0;
  for (const { retain = 0, delete: remove = 0, insert } of delta) {
    at += retain;
    const text = insert === undefined || typeof insert === "string" ? insert : "\uFFFC";
    if (remove > 0 || text !== undefined) splices.push({ at, remove, insert: text ?? "" });
    at += text?.length ?? 0;
  }
  return splices;
}

/** The text without formatting, and with U+FFFC for embedded objects. */
export function textOf(text: Y.Text): string {
  const parts = text.toDelta() as readonly { readonly insert: unknown }[];
  return parts.map(({ insert }) => (typeof insert === "string" ? insert : "\uFFFC")).join("");
}
