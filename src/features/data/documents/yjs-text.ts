/**
 * A document in memory: Yjs updates applied in order, and local edits on top. Yjs keeps updates that it cannot apply yet
 * and retries them with every later update. A hostile writer could make that arbitrarily expensive, and the result would
 * depend on more than the order of updates, so such leftovers are dropped here.
 */
import * as Y from "yjs";
import { CoterieError } from "../../../core/errors.ts";
import { limits } from "../../../core/limits.ts";
import {
  clientOfUpdate,
  decodeDocUpdate,
  docRoot,
  type DocStruct,
  isClientOf,
  type YjsId,
} from "../../../crdt/text.ts";
import { portions, type Splice, splitsSurrogatePair } from "../../../crdt/splices.ts";
import { decodeDeletes, type Deletes, encodeDeletes, isDeleted } from "./deletes.ts";
import { documentLimits } from "./limits.ts";
import { type Hunk, splicesOf } from "../../../crdt/diff/hunks.ts";
import type { Span } from "../../../crdt/diff/align.ts";
import { EditRecord } from "./edit-record.ts";
import { findRivals } from "./rivals.ts";
import { sharedInsertions, sharedReplacements, sharedUpdates } from "./shared-text.ts";
import { splitItemsAt } from "../../../crdt/yjs/split-items.ts";
import { type Clocks, type JournalCursor, TextJournal } from "./text-journal.ts";

/** `refused`: invalid, or an edit of another writer's text. `partly`: some of it refers to text that is missing. */
export type DocApplyResult = "applied" | "partly" | "refused";

/** What an editor has besides its state vector. The `later` parts have come since `deletes` and the vector were taken. */
export type EditorPast = {
  readonly deletes: Uint8Array;
  readonly laterClocks: Clocks;
  readonly laterDeletes: Deletes;
};

export type DocChanges = {
  /** False if the update continues from the given state vector. */
  readonly isWhole: boolean;
  readonly update: Uint8Array;
  /** State vector of the document, except for the clients in `past.laterClocks`. */
  readonly vector: Uint8Array;
  readonly past: EditorPast;
  readonly cursor: JournalCursor;
};

/** The client id between edits. Yjs prints a warning and picks a new id when an update contains text of its own client. */
const noClient = 0;

export class YjsText {
  readonly #doc = new Y.Doc();
  readonly #text = this.#doc.getText(docRoot);
  readonly journal = new TextJournal(this.#text);
  readonly record = new EditRecord();
  readonly #updates: Uint8Array[] = [];
  /** Clients with text that could not be applied. Yjs would not apply their later text either. */
  readonly #broken = new Set<number>();

  constructor() {
    this.#doc.clientID = noClient;
    this.#doc.on("update", (update: Uint8Array, origin: unknown) => {
      if (origin === "edit") this.#updates.push(update);
    });
  }

  /** UTF-16 units. */
  get length(): number {
    return this.#text.length;
  }

  toString(): string {
    // eslint-disable-next-line typescript/no-base-to-string -- Y.Text has its own
    return this.#text.toString();
  }

  /**
   * What an editor lacks that has everything up to a Yjs state vector. Without a vector, or if the editor has text or a deletion that
   * is not here any more, this is the whole document.
   */
  changesSince(known: Uint8Array | undefined, past?: EditorPast): DocChanges {
    const clocks = known && new Map([...Y.decodeStateVector(known), ...(past?.laterClocks ?? [])]);
    const deletes = past ? [...decodeDeletes(past.deletes), ...past.laterDeletes] : [];
    const isWhole =
      clocks === undefined ||
      [...clocks].some(([client, clock]) => clock > Y.getState(this.#doc.store, client)) ||
      deletes.some(
        ([client, ranges]) => !ranges.every((range) => isDeleted(this.#doc, client, range)),
      );
    const update = Y.encodeStateAsUpdate(
      this.#doc,
      isWhole ? undefined : Y.encodeStateVector(clocks),
    );
    const vector = Y.encodeStateVector(this.#doc);
    const now = {
      deletes: encodeDeletes(this.#doc),
      laterClocks: new Map(),
      laterDeletes: new Map(),
    };
    return { isWhole, update, vector, past: now, cursor: this.journal.takeCursor() };
  }

  /** Applies updates in order. Refuses those that edit the text of another client. */
  apply(
    updates: readonly { readonly client: number; readonly update: Uint8Array }[],
  ): DocApplyResult[] {
    return this.journal.transact(() =>
      updates.map(({ client, update }) => this.#applyOne(client, update)),
    );
  }

  #applyOne(client: number, update: Uint8Array): DocApplyResult {
    try {
      const decoded = decodeDocUpdate(update, client);
      for (const struct of decoded.structs) this.#splitAtRightOrigin(struct);
      this.#doc.transact((transaction) => splitItemsAt(transaction, bordersOf(decoded)));
      this.#note(client, update, decoded);
    } catch (error) {
      if (error instanceof CoterieError) return "refused";
      throw error;
    }
    const writing = clientOfUpdate(update) ?? client;
    this.journal.willWrite(writing);
    Y.applyUpdate(this.#doc, update);
    const { store } = this.#doc;
    if (store.pendingStructs === null && store.pendingDs === null) return "applied";
    if (store.pendingStructs !== null && !this.#broken.has(writing)) {
      this.#broken.add(writing);
      this.journal.onUndo(() => this.#broken.delete(writing));
    }
    store.pendingStructs = null;
    store.pendingDs = null;
    return "partly";
  }

  #note(writer: number, update: Uint8Array, decoded = decodeDocUpdate(update, writer)): void {
    this.journal.onUndo(this.record.add(writer, clientOfUpdate(update) ?? writer, decoded));
  }

  /** See `rivals.ts`. */
  findRivals(areLinesRivals: boolean): Span[] {
    return findRivals(this.#text, this.record, areLinesRivals);
  }

  /**
   * If a forged right origin precedes the origin in one run, Yjs splits off the origin after it has looked it up. The text
   * would then depend on which runs are merged, and so on how updates were batched.
   */
  #splitAtRightOrigin({ origin, rightOrigin }: DocStruct): void {
    if (origin === undefined || rightOrigin?.client !== origin.client) return;
    const { client, clock } = rightOrigin;
    if (clock > origin.clock || origin.clock >= Y.getState(this.#doc.store, client)) return;
    this.#doc.transact((transaction) =>
      Y.getItemCleanStart(transaction, Y.createID(client, clock)),
    );
  }

  /**
   * Applies splices under a client id and returns them as updates of at most `limits.valueBytesMax`. Throws
   * `BAD_REQUEST` or `TOO_LARGE` before it changes anything, and `REFUSED` when this client's text is incomplete.
   */
  edit(client: number, splices: readonly Splice[]): Uint8Array[] {
    if (this.#broken.has(client)) {
      throw new CoterieError(
        "REFUSED",
        "this node's part of the document refers to text that is missing",
        { hint: "export the document, delete it, and write it again" },
      );
    }
    this.#checkSplices(splices);
    this.#doc.clientID = client;
    for (const portion of portions(splices)) {
      this.journal.transact(() => {
        this.journal.willWrite(client);
        for (const { at, remove, insert } of portion) {
          if (remove > 0) this.#text.delete(at, remove);
          if (insert !== "") this.#text.insert(at, insert);
        }
      }, "edit");
    }
    this.#doc.clientID = noClient;
    for (const update of this.#updates) this.#note(client, update);
    return this.#updates.splice(0);
  }

  /** True until there was any text. */
  get isNew(): boolean {
    return this.#doc.store.clients.size === 0;
  }

  /**
   * Inserts the first text of a document as shared text: members who make a document of the same file before they hear of each
   * other get the text once. Throws `BAD_REQUEST` or `TOO_LARGE`.
   */
  create(text: string, client = noClient): Uint8Array[] {
    this.#checkSplices([{ at: 0, remove: 0, insert: text }]);
    const updates = sharedUpdates(text);
    this.apply(updates.map((update) => ({ client, update })));
    return updates;
  }

  /** As `create`, unless the document has begun with this text. Throws `CONFLICT` if it has another. */
  begin(client: number, text: string): Uint8Array[] {
    const updates = sharedUpdates(text);
    const isBegun = updates.length > 0 && this.#has(updates[0]!);
    if (!isBegun && this.length > 0)
      throw new CoterieError("CONFLICT", "the document has another text");
    if (text !== "" || !this.isNew) return this.#applyShared(client, updates);
    // A document exists only with an update.
    return this.edit(client, [
      { at: 0, remove: 0, insert: " " },
      { at: 0, remove: 1, insert: "" },
    ]);
  }

  /** As `edit` for ascending hunks, but it inserts shared text. Members that make one edit apart thus get its text once. */
  editShared(client: number, hunks: readonly Hunk[]): Uint8Array[] {
    this.#checkSplices(splicesOf(hunks));
    const insertions = sharedInsertions(this.#text, hunks);
    const removals = hunks.map(({ from, to }) => ({ at: from, remove: to - from, insert: "" }));
    return [...this.edit(client, removals.toReversed()), ...this.#applyShared(client, insertions)];
  }

  /** As `edit` for the ascending hunks of a file. Within the limits it inserts shared text, so that an edit made on two members applies once. */
  editCopied(client: number, hunks: readonly Hunk[]): Uint8Array[] {
    const { docSharedInsertionsMax, docSharedClientsMax } = documentLimits;
    const { length } = hunks.filter(({ insert }) => insert !== "");
    const hasRoom = this.#doc.store.clients.size < docSharedClientsMax;
    const isShared = length > 0 && length <= docSharedInsertionsMax && hasRoom;
    if (isShared) this.#checkSplices(splicesOf(hunks));
    const updates = isShared ? sharedReplacements(this.#text, hunks) : [];
    if (!isShared || updates.some((update) => update.length > limits.valueBytesMax))
      return this.edit(client, splicesOf(hunks));
    return this.#applyShared(client, updates);
  }

  /** Applies what `editShared` has returned in another copy. Returns false if this one lacks text that they refer to, or has their text. */
  applyReplayed(client: number, updates: readonly Uint8Array[]): boolean {
    const inserted = new Set<number | undefined>();
    const has = (owner: number, end: number): boolean =>
      inserted.has(owner) || end <= Y.getState(this.#doc.store, owner);
    const fit = updates.every((update) => {
      const { structs, deletes } = decodeDocUpdate(update, client);
      const ids = structs.flatMap(({ origin, rightOrigin }) =>
        [origin ?? [], rightOrigin ?? []].flat(),
      );
      const ends = [...deletes].flatMap(([owner, ranges]) =>
        ranges.map(({ clock, length }) => ({ client: owner, clock: clock + length - 1 })),
      );
      const fits =
        !this.#has(update) && [...ids, ...ends].every((id) => has(id.client, id.clock + 1));
      inserted.add(clientOfUpdate(update));
      return fits;
    });
    if (fit) this.#applyShared(client, updates);
    return fit;
  }

  #applyShared(client: number, updates: readonly Uint8Array[]): Uint8Array[] {
    const missing = updates.filter((update) => !this.#has(update));
    if (missing.length > 0) this.apply(missing.map((update) => ({ client, update })));
    return missing;
  }

  #has(shared: Uint8Array): boolean {
    return this.#doc.store.clients.has(clientOfUpdate(shared)!);
  }

  /**
   * Applies an update that an editor made under a client id of this node. Throws `BAD_FORMAT` when other members would refuse
   * it, `CONFLICT` when it does not continue this client's text or refers to text that is missing.
   */
  applyOwn(docClient: number, bytes: Uint8Array): void {
    const client = clientOfUpdate(bytes) ?? docClient;
    if (!isClientOf(client, docClient)) throw doesNotFit();
    const { structs, deletes } = decodeDocUpdate(bytes, docClient);
    const { store } = this.#doc;
    const has = (owner: number, end: number): boolean =>
      end <= Y.getState(store, owner) || owner === client;
    const first = structs[0]?.clock ?? Y.getState(store, client);
    const ids = structs.flatMap(({ origin, rightOrigin }) => [origin, rightOrigin]);
    const fits =
      first === Y.getState(store, client) &&
      ids.every((id) => id === undefined || has(id.client, id.clock + 1)) &&
      [...deletes].every(([owner, ranges]) =>
        ranges.every(({ clock, length }) => has(owner, clock + length)),
      );
    if (!fits) throw doesNotFit();
    this.apply([{ client: docClient, update: bytes }]);
  }

  #checkSplices(splices: readonly Splice[]): void {
    let { length } = this;
    const cuts: number[] = [];
    /** Positions outside these two convert at once, so that ascending and descending splices take linear time. */
    let [firstChange, lastChange] = [Infinity, 0];
    for (const [index, { at, remove, insert }] of splices.entries()) {
      if (at + remove > length) {
        throw badSplice(`ends at ${at + remove}, beyond the document's end at ${length}`);
      }
      if (!insert.isWellFormed()) throw badSplice("inserts half a surrogate pair");
      for (const end of [at, at + remove]) {
        let cut: number | undefined = end;
        if (end >= lastChange) cut -= length - this.length;
        else if (end >= firstChange) cut = positionBefore(splices, index, end);
        if (cut !== undefined) cuts.push(cut);
      }
      firstChange = Math.min(firstChange, at);
      lastChange = Math.max(lastChange, at + remove) + insert.length - remove;
      length += insert.length - remove;
    }
    if (this.#splitsCharacter(cuts)) throw badSplice("splits a surrogate pair");
    if (length > documentLimits.docUnitsMax) {
      throw new CoterieError(
        "TOO_LARGE",
        `a document must be at most ${documentLimits.docUnitsMax} UTF-16 units; this one would have ${length}`,
      );
    }
  }

  /** Looks at the runs of the text in place: putting a long text together takes milliseconds. */
  #splitsCharacter(cuts: readonly number[]): boolean {
    const ascending = cuts.toSorted((a, b) => a - b).values();
    let cut = ascending.next().value;
    let from = 0;
    // eslint-disable-next-line no-underscore-dangle -- the only way to the runs without copying them
    for (let item = this.#text._start; item !== null && cut !== undefined; item = item.right) {
      if (item.deleted || !(item.content instanceof Y.ContentString)) continue;
      const to = from + item.length;
      // a run is well-formed, so that no character reaches beyond it
      while (cut !== undefined && cut < to) {
        if (splitsSurrogatePair(item.content.str, cut - from)) return true;
        cut = ascending.next().value;
      }
      from = to;
    }
    return false;
  }
}

/** Returns the ids at which an update makes items begin. */
function bordersOf({ structs, deletes }: ReturnType<typeof decodeDocUpdate>): YjsId[] {
  const neighbours = structs.flatMap(({ rightOrigin }) => rightOrigin ?? []);
  const ends = [...deletes].flatMap(([client, ranges]) => {
    return ranges.flatMap(({ clock, length }) => [
      { client, clock },
      { client, clock: clock + length },
    ]);
  });
  return [...neighbours, ...ends];
}

function doesNotFit(): CoterieError {
  return new CoterieError("CONFLICT", "the update does not build on the document as it is here", {
    hint: "get the current state into a new Yjs document with its client id, and make the edit there",
  });
}

function badSplice(why: string): CoterieError {
  return new CoterieError("BAD_REQUEST", `an edit ${why}`, {
    hint: "positions count UTF-16 units from 0, in the text after earlier edits",
  });
}

/**
 * Converts a position in the text after the first `count` splices to one in the text before them. Undefined for one in or
 * beside inserted text. Throws `BAD_REQUEST` if it splits a character there.
 */
function positionBefore(
  splices: readonly Splice[],
  count: number,
  position: number,
): number | undefined {
  let before = position;
  for (let index = count - 1; index >= 0; index--) {
    const { at, remove, insert } = splices[index]!;
    if (before < at) continue;
    const within = before - at;
    if (within <= insert.length) {
      if (splitsSurrogatePair(insert, within)) throw badSplice("splits a surrogate pair");
      return undefined;
    }
    before += remove - insert.length;
  }
  return before;
}
