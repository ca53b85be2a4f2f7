/** A document that is only in the worker thread's memory. An undo reads erased edits in one, and rehearses their restoration in another. */
import { comparePieces, type DocPiece } from "../../../crdt/text.ts";
import type { ReadEntry } from "../../../state/storage/live-entries.ts";
import type { KeyRef } from "../../../state/storage/tables.ts";
import type { DocumentDeps } from "./document.ts";
import { readUpdateRow } from "./updates.ts";
import { type DocEdit, WorkerDocument } from "./worker-client.ts";

/** Shared text and deletions name no writer, so any client id will do. */
const nobody = { client: 16, writer: new Uint8Array(0) };

export class ScratchDocument implements AsyncDisposable {
  readonly #copy: WorkerDocument;
  #pieces: DocPiece[] | undefined;

  constructor({ thread, metrics, random }: DocumentDeps, keyRef: KeyRef) {
    this.#copy = new WorkerDocument(
      thread,
      metrics,
      `erased ${random.bytes(8).toHex()}`,
      keyRef.key,
    );
  }

  /** Resolves with the text of all entries so far. */
  async add(entries: readonly ReadEntry[]): Promise<string> {
    const added = entries.flatMap((row) => readUpdateRow(row).found ?? []);
    this.#pieces = [...(this.#pieces ?? []), ...added].toSorted(comparePieces);
    await this.#copy.sync({ pieces: this.#pieces, skipped: 0 });
    return this.#copy.text();
  }

  /** Resolves with the updates of an edit that inserts only shared text, or with undefined if it was refused. */
  async rehearse(edit: DocEdit): Promise<readonly Uint8Array[] | undefined> {
    if (this.#pieces === undefined) await this.add([]);
    const { updates, outcomes } = await this.#copy.edit(nobody.client, [edit], {
      exists: true,
      writer: nobody.writer,
    });
    return "length" in outcomes[0]! ? updates : undefined;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#copy.drop();
  }
}
