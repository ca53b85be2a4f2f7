/** Which update inserted and deleted which ids. A Yjs document does not keep that, and `rivals.ts` needs it. */
import { type DocUpdate, isClientOf } from "../../../crdt/text.ts";
import type { IdRange } from "../../../crdt/yjs/text-runs.ts";
import { documentLimits } from "./limits.ts";

/** One update. `writer` is the `docClientId` of its writer. */
export type Edit = { readonly writer: number; readonly isTyped: boolean };
export type EditedRange = IdRange & { readonly edit: Edit };

export class EditRecord {
  /** In the order of the updates. */
  readonly #insertions: EditedRange[] = [];
  readonly #deletions: EditedRange[] = [];
  /** Whether the last insertion came from an editor. */
  #endsTyped = false;

  /** The latest ones. What was typed in an editor is left out. */
  get insertions(): readonly EditedRange[] {
    return this.#insertions.slice(-documentLimits.docRecordedRangesMax);
  }

  get deletions(): readonly EditedRange[] {
    return this.#deletions.slice(-documentLimits.docRecordedRangesMax);
  }

  /** `client` is that of the update's text. Returns a function that takes the update back, if it is the last. */
  add(writer: number, client: number, { structs, deletes }: DocUpdate): () => void {
    const endedTyped = this.#endsTyped;
    const edit = { writer, isTyped: client !== writer && isClientOf(client, writer) };
    if (structs.length > 0) this.#endsTyped = edit.isTyped;
    for (const { clock, length } of edit.isTyped ? [] : structs)
      this.#insertions.push({ client, clock, length, edit });
    for (const [owner, ranges] of deletes)
      for (const { clock, length } of ranges)
        this.#deletions.push({ client: owner, clock, length, edit });
    const kept = 2 * documentLimits.docRecordedRangesMax;
    // Old ranges go in batches, and enough stay for updates that are taken back.
    for (const list of [this.#insertions, this.#deletions])
      if (list.length > 1.5 * kept) list.splice(0, list.length - kept);
    return () => {
      for (const list of [this.#insertions, this.#deletions])
        while (list.at(-1)?.edit === edit) list.pop();
      this.#endsTyped = endedTyped;
    };
  }

  /** True if several writers have edited the first text from files, and nobody has typed since. */
  get mayBeMergedBlindly(): boolean {
    const edits = [...this.insertions.slice(1), ...this.deletions].map(({ edit }) => edit);
    const writers = new Set(edits.filter(({ isTyped }) => !isTyped).map(({ writer }) => writer));
    return !this.#endsTyped && writers.size > 1;
  }
}
