/**
 * A second `Y.Doc` with all that a log holds or is about to get. An update changes it only by what is new, so each change passes through
 * it: the application's on their way to the log, which never gets anything twice, and the log's, which must prove valid first.
 */
import * as Y from "yjs";
import { readPlainValue } from "../../../api/plain-value.ts";
import { hasMark, markOf } from "./namespace-mark.ts";
import type { LogItemView } from "../logs/routes.ts";
import { UpdateItems } from "./update-items.ts";

export class LogMirror {
  readonly #mirror: Y.Doc;
  readonly #items: UpdateItems;
  /** The application's updates that wait, and the items that are being appended. */
  #updates: Uint8Array[] = [];
  #appending: Uint8Array[] = [];
  #marks = 0;

  constructor({ gc }: Y.Doc) {
    this.#mirror = new Y.Doc({ gc });
    this.#items = new UpdateItems(this.#mirror.clientID);
  }

  /** False while all updates wait for earlier ones, or for their other parts. */
  get hasContent(): boolean {
    return this.#mirror.store.clients.size > this.#marks;
  }

  get hasUnsent(): boolean {
    return this.#updates.length + this.#appending.length > 0;
  }

  /** Returns the mark of the log's namespace. The mirror takes it too, so that it is never queued. */
  mark(id: string): Uint8Array {
    const mark = markOf(id);
    Y.applyUpdate(this.#mirror, mark);
    this.#marks++;
    return mark;
  }

  /** A log has another namespace's mark only if that content was copied there on purpose. */
  lacksMarkOf(doc: Y.Doc, id: string): boolean {
    return hasMark(doc, id) && !hasMark(this.#mirror, id);
  }

  /** Returns what is new in the items as one update, and the positions of those that are not valid. */
  receive(items: readonly LogItemView[]): { update: Uint8Array | undefined; invalid: string[] } {
    const invalid: string[] = [];
    const update = this.#change(() => {
      for (const item of items) {
        try {
          const bytes = readPlainValue(item);
          if (!(bytes instanceof Uint8Array)) throw new TypeError("the item is text or JSON");
          const whole = this.#items.decode(bytes);
          if (whole !== undefined) Y.applyUpdate(this.#mirror, whole);
        } catch {
          invalid.push(item.position);
        }
      }
    });
    return { update, invalid };
  }

  /** Queues what is new in an update, and returns that. It includes items of the log that had waited for this update. */
  add(update: Uint8Array): Uint8Array | undefined {
    const fresh = this.#change(() => Y.applyUpdate(this.#mirror, update));
    if (fresh !== undefined) this.#updates.push(fresh);
    return fresh;
  }

  /** Returns what a document has beyond the mirror, and all its deletions. */
  lacksOf(doc: Y.Doc): Uint8Array {
    return Y.encodeStateAsUpdate(doc, Y.encodeStateVector(this.#mirror));
  }

  /** The item to append next, until `confirm` is called. All updates that wait are merged into it. */
  next(): Uint8Array | undefined {
    if (this.#appending.length === 0 && this.#updates.length > 0) {
      this.#appending = this.#items.encode(mergeAll(this.#updates));
      this.#updates = [];
    }
    return this.#appending[0];
  }

  /** Returns true if that item has completed its update. */
  confirm(): boolean {
    this.#appending.shift();
    return this.#appending.length === 0;
  }

  #change(work: () => void): Uint8Array | undefined {
    let change: Uint8Array | undefined;
    const keep = (update: Uint8Array): void => void (change = update);
    this.#mirror.on("update", keep);
    this.#mirror.transact((transaction) => {
      work();
      transaction.local = true; // Otherwise Yjs would delete redundant formatting, which the log would not learn.
    });
    this.#mirror.off("update", keep);
    return change;
  }
}

/** `Y.mergeUpdates` takes quadratic time in the number of updates, so many are merged by halves. */
function mergeAll(updates: readonly Uint8Array[]): Uint8Array {
  if (updates.length <= 16) return Y.mergeUpdates([...updates]);
  const half = updates.length >> 1;
  return Y.mergeUpdates([mergeAll(updates.slice(0, half)), mergeAll(updates.slice(half))]);
}
