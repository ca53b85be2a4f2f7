/**
 * Keeps the cost of a change to a Yjs text independent of the text's past. Each run of each member adds a client id, so an old document
 * has very many, and plain Yjs would pay for all of them in three places:
 *
 *  - Each transaction reads every client's clock, twice. Here it sees only the clients that write in it.
 *  - An update for an editor lists every client's deletions. Here it has only the clients that have changed.
 *  - An update cannot be taken back, so one that belongs before others would need a new document. Here the latest can be undone.
 */
/* eslint-disable no-underscore-dangle -- Yjs has no other way to the list of a text's items */
import * as Y from "yjs";
import { type DeletedRange, type Deletes, deletesOf, isDeleted } from "./deletes.ts";
import { documentLimits } from "./limits.ts";

/** Yjs clocks by client id. */
export type Clocks = ReadonlyMap<number, number>;
/** A moment in the life of one Yjs document. */
export type JournalCursor = { readonly guid: string; readonly period: number };
export type RecentChanges = {
  readonly update: Uint8Array;
  /** Of the clients in the update. */
  readonly clocks: Clocks;
  readonly deletes: Deletes;
  readonly cursor: JournalCursor;
};

/** Returns false if it cannot restore the text exactly. */
type Undo = (transaction: Y.Transaction) => boolean;
/** What is undone together, and the number of stored updates that it stands for. */
type Step = { readonly updates: number; readonly undos: readonly Undo[] };

/** The clients that have changed since a cursor, with their clocks before, and the deletions that were undone. */
type Period = {
  readonly clocks: Map<number, number>;
  readonly restored: (DeletedRange & { readonly client: number })[];
};

/** An editor that is further behind is compared by its state vector. */
const periodsKept = 256;
/** The bit of `Item.info` for text that counts towards the length. */
const countableBit = 2;

/** Yjs uses `forEach` wherever it visits all clients, and `get` for everything else. */
class ClientMap extends Map<number, (Y.Item | Y.GC)[]> {
  /** While it is set, `forEach` visits only these clients. */
  visible: Set<number> | undefined;

  override forEach(visit: (structs: (Y.Item | Y.GC)[], client: number, map: this) => void): void {
    for (const client of this.visible ?? this.keys()) {
      const structs = this.get(client);
      if (structs !== undefined) visit(structs, client, this);
    }
  }

  showing<T>(clients: Iterable<number>, work: () => T): T {
    this.visible = new Set(clients);
    try {
      return work();
    } finally {
      this.visible = undefined;
    }
  }
}

export class TextJournal {
  readonly #doc: Y.Doc;
  readonly #text: Y.Text;
  readonly #clients = new ClientMap();
  #steps: Step[] = [];
  /** Of the step that has not ended yet. */
  #undos: Undo[] = [];
  /** The latest periods. Each cursor begins one. */
  #periods: Period[] = [];
  #periodCount = 0;

  /** The text's document must be empty. */
  constructor(text: Y.Text) {
    this.#text = text;
    this.#doc = text.doc!;
    this.#doc.store.clients = this.#clients;
    this.#doc.on("beforeObserverCalls", (transaction) => this.#record(transaction));
  }

  takeCursor(): JournalCursor {
    if (this.#periods.push({ clocks: new Map(), restored: [] }) > periodsKept)
      this.#periods.shift();
    return { guid: this.#doc.guid, period: this.#periodCount++ };
  }

  /** As `Y.Doc.transact`, but `work` must call `willWrite` before it inserts text. */
  transact<T>(work: () => T, origin?: string): T {
    return this.#clients.showing([], () => this.#doc.transact(work, origin));
  }

  willWrite(client: number): void {
    const visible = this.#clients.visible!;
    if (visible.has(client)) return;
    visible.add(client);
    this.#doc._transaction!.beforeState.set(client, this.#clockOf(client));
  }

  /** Calls `undo` if the current step is undone. */
  onUndo(undo: () => void): void {
    this.#undos.push(() => {
      undo();
      return true;
    });
  }

  /** Makes one step of all that has changed since the last, which is stored as so many updates. */
  endStep(updates: number): void {
    this.#steps.push({ updates, undos: this.#undos.splice(0) });
    if (this.#steps.length > documentLimits.docRecentUpdatesMax) this.#steps.shift();
  }

  /** Makes all changes so far final. */
  clear(): void {
    this.#steps = [];
    this.#undos = [];
    this.#periods = [];
  }

  /** Undoes the steps of at least so many updates, and returns their number. After undefined, the text must not be used any more. */
  rewind(updates: number): number | undefined {
    // The transaction is never cleaned up, since that would look for the items that are gone.
    const transaction = this.#clients.showing([], () => new Y.Transaction(this.#doc, null, true));
    this.#text._searchMarker = [];
    let undone = 0;
    while (undone < updates) {
      const step = this.#steps.pop();
      if (!step?.undos.toReversed().every((undo) => undo(transaction))) return undefined;
      undone += step.updates;
    }
    // Once all editors have left, no cursor ends the last period, which would grow with every rewind.
    const restored = this.#periods.at(-1)?.restored ?? [];
    if (restored.length > documentLimits.docRecentUpdatesMax) this.#periods = [];
    return undone;
  }

  /** Returns undefined if the cursor is too old or of another document, or if text or a deletion has been taken back since. */
  changesAfter({ guid, period }: JournalCursor): RecentChanges | undefined {
    const first = this.#periods.length - (this.#periodCount - period);
    if (guid !== this.#doc.guid || first < 0) return undefined;
    // The earliest clock of each client comes last, and so stays.
    const newestFirst = this.#periods.slice(first).toReversed();
    const known = new Map(newestFirst.flatMap(({ clocks }) => [...clocks]));
    if ([...known].some(([client, clock]) => clock > this.#clockOf(client))) return undefined;
    const restored = newestFirst.flatMap((each) => each.restored);
    if (!restored.every((range) => isDeleted(this.#doc, range.client, range))) return undefined;
    const { update, deletes } = this.#clients.showing(known.keys(), () => ({
      update: Y.encodeStateAsUpdate(this.#doc, Y.encodeStateVector(known)),
      deletes: deletesOf(this.#doc),
    }));
    const clocks = new Map(known.keys().map((client) => [client, this.#clockOf(client)]));
    return { update, clocks, deletes, cursor: this.takeCursor() };
  }

  #clockOf(client: number): number {
    return Y.getState(this.#doc.store, client);
  }

  /** Runs before Yjs discards the deleted text. */
  #record(transaction: Y.Transaction): void {
    const { beforeState, afterState, deleteSet } = transaction;
    // Where Yjs splits a surrogate pair, it replaces both halves for good.
    if (transaction._mergeStructs.some((item) => textOf(item)?.startsWith("\uFFFD")))
      this.#undos.push(() => false);
    for (const [client, end] of afterState) {
      const clock = beforeState.get(client) ?? 0;
      if (clock === end) continue;
      this.#noteChange(client, clock);
      this.#undos.push(this.#removal(Y.createID(client, clock)));
    }
    Y.iterateDeletedStructs(transaction, deleteSet, (item) => {
      const text = textOf(item);
      if (text !== undefined) this.#undos.push(this.#restoration(item.id, copyOf(text)));
    });
    for (const client of deleteSet.clients.keys()) this.#noteChange(client);
  }

  #noteChange(client: number, clockBefore = this.#clockOf(client)): void {
    const clocks = this.#periods.at(-1)?.clocks;
    if (clocks?.has(client) === false) clocks.set(client, clockBefore);
  }

  /** Returns what removes a client's text from this id on. */
  #removal(id: Y.ID): Undo {
    return (transaction) => {
      this.#noteChange(id.client);
      const items = this.#clients.get(id.client) as Y.Item[];
      const first = Y.getItemCleanStart(transaction, id);
      for (const { left, right, deleted, length } of items.splice(items.lastIndexOf(first))) {
        if (left === null) this.#text._start = right;
        else left.right = right;
        if (right !== null) right.left = left;
        if (!deleted) this.#text._length -= length;
      }
      if (items.length === 0) this.#clients.delete(id.client);
      return true;
    };
  }

  /** Returns what brings deleted text back. Its items may have been split or merged by then. */
  #restoration({ client, clock }: Y.ID, text: string): Undo {
    return (transaction) => {
      this.#periods.at(-1)?.restored.push({ client, clock, len: text.length });
      const lastId = Y.createID(client, clock + text.length - 1);
      Y.getItemCleanEnd(transaction, this.#doc.store, lastId);
      for (let at = 0; at < text.length;) {
        const item = Y.getItemCleanStart(transaction, Y.createID(client, clock + at));
        const part = text.slice(at, at + item.length);
        if (!part.isWellFormed()) return false;
        item.content = new Y.ContentString(part);
        item.deleted = false;
        item.info |= countableBit;
        at += part.length;
      }
      this.#text._length += text.length;
      return true;
    };
  }
}

/** V8 keeps the whole string that a slice was cut from, which may be a run of megabytes. */
function copyOf(text: string): string {
  return Buffer.from(text, "utf16le").toString("utf16le");
}

function textOf(struct: Y.AbstractStruct): string | undefined {
  const { content } = struct as Y.Item;
  return content instanceof Y.ContentString ? content.str : undefined;
}
