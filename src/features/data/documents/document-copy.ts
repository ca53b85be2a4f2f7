/**
 * An editor's copy of the daemon's document, with the edits that the daemon lacks. A copy writes under one client id.
 *
 * The daemon withdraws that id when it restarts, sleeps or is rolled back. A new copy then repeats the unsent edits: each deletion by its
 * ids, and each insertion directly after the nearest unit that both documents have, even a deleted one. It cannot reuse the origins of
 * an insertion, since Yjs orders concurrent insertions by client id, and the user has already seen one order.
 *
 * After a rollback, the daemon lacks text that another member may bring back later. The new copy does not repeat that text. But it deletes
 * a part of it on its return if the user has deleted that part, or if the copy has repeated it because its request was not answered.
 */
import * as Y from "yjs";
import type { Hunk } from "../../../crdt/diff/hunks.ts";
import { addInsertion, applyEdits, editsOf, type IdEdit } from "../../../crdt/yjs/id-edits.ts";
import {
  hasInsertion,
  itemsOf,
  RangeIndex,
  readUpdate,
  type Run,
  runOf,
  textOfRuns,
} from "../../../crdt/yjs/text-runs.ts";
import { UpdateQueue } from "./update-queue.ts";

/** As in `crdt/text.ts`, which needs Node. */
const docRoot = "text";
/** No text has this client id. */
export const noClient = 0;

export type RemoteChange = {
  readonly client: number;
  readonly isWhole: boolean;
  readonly update: Uint8Array;
  /** Changes when the document is deleted. */
  readonly epoch: string;
};

/** A run of a copy, and what a whole document of the daemon has under its ids. */
type ComparedRun = {
  readonly run: Run;
  readonly status: "shared" | "unsent" | "missing" | "different";
  readonly hasUnsentDeletion: boolean;
};

export type Comparison = {
  /** `continued`: the copy can stay. `same`: its edits can be repeated. `other`: the document was deleted, and its ids mean nothing. */
  readonly document: "continued" | "same" | "other";
  readonly runs: readonly ComparedRun[];
};

export class DocumentCopy {
  readonly client: number;
  readonly queue: UpdateQueue;
  readonly text: Y.Text;
  /** Deleted text is kept, since a merge needs what the user has deleted. */
  readonly #doc = new Y.Doc({ gc: false });
  readonly #epoch: string;
  /** Runs that the daemon lacks, and that must be deleted if they return. */
  #unwanted: Run[] = [];

  constructor({ client, update, epoch }: RemoteChange) {
    this.client = client;
    this.queue = new UpdateQueue(client);
    this.text = this.#doc.getText(docRoot);
    this.#epoch = epoch;
    Y.applyUpdate(this.#doc, update);
    this.#doc.on("update", (edit, _origin, _doc, transaction) => {
      if (transaction.local) this.queue.push(edit, transaction);
    });
  }

  /** True until there was any text. */
  get isNew(): boolean {
    return this.#doc.store.clients.size === 0;
  }

  /** Takes ascending hunks. */
  edit(hunks: readonly Hunk[]): void {
    applyEdits(this.text, this.client, editsOf(this.text, hunks));
  }

  /** False if the change uses ids of this copy for other text. Yjs would skip that text, and apply later edits to the wrong one. */
  accepts({ update, epoch }: RemoteChange): boolean {
    return epoch === this.#epoch && !this.queue.clashesWith(update);
  }

  apply(update: Uint8Array): void {
    Y.applyUpdate(this.#doc, update);
  }

  /** True if a run has returned that must be deleted. */
  get hasUnwanted(): boolean {
    return this.#unwanted.some((run) => this.#has(run));
  }

  deleteUnwanted(): void {
    if (!this.hasUnwanted) return;
    const present = new RangeIndex(itemsOf(this.text).map(runOf));
    const parts = present.cut(this.#unwanted);
    this.#unwanted = parts.filter((part) => !this.#has(part));
    const edits = parts.filter((part) => hasInsertion(present, part)).map((remove) => ({ remove }));
    applyEdits(this.text, this.client, edits);
  }

  #has({ client, clock }: Run): boolean {
    return clock < Y.getState(this.#doc.store, client);
  }

  /** Compares the copy with a whole document, and removes from the queue what has arrived there. */
  compareWith(whole: RemoteChange): Comparison {
    const theirs = new RangeIndex(readUpdate(whole.update).inserted);
    this.queue.removeArrived(theirs);
    const { inserted, deleted } = this.queue.read();
    const statusOf = (run: Run): ComparedRun["status"] => {
      if (inserted.find(run) !== undefined) return "unsent";
      if (theirs.find(run) === undefined) return "missing";
      return hasInsertion(theirs, run) ? "shared" : "different";
    };
    const runs = theirs.cut(inserted.cut(deleted.cut(itemsOf(this.text).map(runOf)))).map((run) => {
      return { run, status: statusOf(run), hasUnsentDeletion: deleted.find(run) !== undefined };
    });
    return { document: this.#relationTo(whole, new Set(runs.map(({ status }) => status))), runs };
  }

  #relationTo(whole: RemoteChange, found: Set<ComparedRun["status"]>): Comparison["document"] {
    if (found.has("different")) return "other";
    if (!found.has("missing"))
      return whole.client === this.client && this.accepts(whole) ? "continued" : "same";
    return whole.epoch === this.#epoch ? "same" : "other";
  }

  /** Repeats the unsent edits of an earlier copy in this new one. Returns the text that the earlier copy had, with the ids that it has here. */
  repeatEdits(earlier: DocumentCopy, { runs }: Comparison): Run[] {
    const edits: IdEdit[] = [];
    const renamed: Run[] = [];
    const unwanted = [...earlier.#unwanted];
    let after: Y.ID | null = null;
    let clock = Y.getState(this.#doc.store, this.client);
    for (const { run, status, hasUnsentDeletion } of runs) {
      let id = { client: noClient, clock: 0 };
      if (status === "shared") {
        id = run;
        after = Y.createID(run.client, run.clock + run.length - 1);
        if (hasUnsentDeletion) edits.push({ remove: run });
      } else if (status === "missing") {
        if (hasUnsentDeletion) unwanted.push(run);
      } else {
        const wasSent = earlier.queue.wasSent(run);
        if (wasSent) unwanted.push(run);
        // Others can delete only what was sent. Any other deletion of these ids meant the text of an editor with the same client id.
        if (hasUnsentDeletion || (wasSent && run.isDeleted)) continue;
        id = { client: this.client, clock };
        clock += run.length;
        addInsertion(edits, after, run.text);
      }
      if (!run.isDeleted) renamed.push({ ...run, client: id.client, clock: id.clock });
    }
    applyEdits(this.text, this.client, edits);
    // This copy gives the further ids of its own client to new text.
    this.#unwanted = unwanted.filter(({ client }) => client !== this.client);
    this.deleteUnwanted();
    return renamed;
  }
}

/** Returns the base of a three-way merge. It includes what others wrote since the unsent edits began, which a merge would insert again. */
export function textWithoutUnsent({ runs }: Comparison): string {
  const kept = runs.filter(({ run, status, hasUnsentDeletion }) => {
    return status !== "unsent" && (!run.isDeleted || hasUnsentDeletion);
  });
  return textOfRuns(kept.map(({ run }) => run));
}
