/**
 * The daemon's side of the worker thread that keeps documents in memory: its requests and answers, and what is known
 * here of each document there.
 */
import { equals } from "uint8arrays/equals";
import { concatBytes } from "../../../core/codec.ts";
import { CoterieError } from "../../../core/errors.ts";
import type { Metrics } from "../../../core/ports.ts";
import { entryUrl } from "../../../host/process/entry-url.ts";
import { WorkerThread } from "../../../host/process/worker-thread.ts";
import { docClientId, type DocPiece } from "../../../crdt/text.ts";
import type { DataFormat } from "./data-formats.ts";
import { documentLimits } from "./limits.ts";
import type { Copy } from "./merge-copy.ts";
import type { RivalLines } from "./refusals.ts";
import type { DocUpdates } from "./updates.ts";
import type { Splice } from "../../../crdt/splices.ts";
import type { JournalCursor, RecentChanges } from "./text-journal.ts";
import type { DocApplyResult, DocChanges, EditorPast } from "./yjs-text.ts";

/** The thread starts with its first request. */
export function createDocWorker(): WorkerThread {
  return new WorkerThread({
    entry: entryUrl("worker", import.meta.url),
    heapMiBMax: documentLimits.docHeapMiBMax,
    youngMiBMax: documentLimits.docYoungMiBMax,
    requestMsMax: documentLimits.docStepMsMax,
    waitingMax: documentLimits.docStepsWaitingMax,
  });
}

/** An update in the thread's copy. */
type AppliedUpdate = Pick<DocPiece, "writer" | "update"> & { readonly outcome: DocApplyResult };

/**
 * A document in the worker thread. The thread's copy consists of the live updates in order, then edits made here that
 * the store does not show yet. If the store's updates differ, because a member's entries arrived late or a checkpoint
 * replaced entries, the copy undoes its own back to the first difference.
 */
export class WorkerDocument {
  readonly #thread: WorkerThread;
  readonly #metrics: Metrics;
  readonly #doc: string;
  readonly #key: string;
  #generation = -1;
  /** The copy's last updates, and the number of those before them. */
  #applied: AppliedUpdate[] = [];
  #skipped = 0;
  /** False while the content of the thread's copy is uncertain, as after a failed request. */
  #isKnown = false;
  #outcomes = { applied: 0, refused: 0, partly: 0 };

  constructor(thread: WorkerThread, metrics: Metrics, namespace: string, key: string) {
    this.#thread = thread;
    this.#metrics = metrics;
    this.#doc = `${namespace}\0${key}`;
    this.#key = key;
  }

  /** Numbers of updates that were refused, and of those that were applied in part. */
  get problems(): { readonly refused: number; readonly partly: number } {
    return this.#outcomes;
  }

  /** Brings the thread's copy up to date with the store. Returns false if that needs more than the recent updates. */
  async sync({ pieces, skipped }: Pick<DocUpdates, "pieces" | "skipped">): Promise<boolean> {
    const isKnown = this.#isKnown && this.#generation === this.#thread.generation;
    this.#isKnown = false;
    if (!isKnown || !(await this.#rewindTo(pieces, skipped))) {
      if (skipped > 0) return false;
      await this.#reset();
    }
    const firstRecent = pieces.length - documentLimits.docRecentUpdatesMax;
    const old = pieces.slice(this.#applied.length, Math.max(0, firstRecent));
    for (const page of applyBatches(old)) await this.#apply(page, false);
    for (const page of applyBatches(pieces.slice(this.#applied.length)))
      await this.#apply(page, true);
    this.#isKnown = true;
    return true;
  }

  /** Forgets which were the copy's first updates, so many in all. */
  trim(skipped: number): void {
    this.#applied = this.#applied.slice(skipped - this.#skipped);
    this.#skipped = skipped;
  }

  async text(): Promise<string> {
    const { text } = await this.#ask({ kind: "text", doc: this.#doc });
    return text;
  }

  async rivals(format: DataFormat | undefined): Promise<readonly RivalLines[]> {
    const { rivals } = await this.#ask({ kind: "rivals", doc: this.#doc, format });
    return rivals;
  }

  /** Returns what an editor lacks that has `last`, which is an earlier result or a state vector. */
  async changesSince(last: DocChanges | Uint8Array | undefined): Promise<DocChanges> {
    const doc = this.#doc;
    if (last === undefined || last instanceof Uint8Array)
      return this.#ask({ kind: "state", doc, known: last });
    const { vector, past, cursor } = last;
    const { recent } = await this.#ask({ kind: "recent", doc, cursor });
    if (recent === undefined) return this.#ask({ kind: "state", doc, known: vector, past });
    const { clocks, deletes, ...rest } = recent;
    const laterClocks = new Map([...past.laterClocks, ...clocks]);
    const laterDeletes = new Map([...past.laterDeletes, ...deletes]);
    return { ...rest, isWhole: false, vector, past: { ...past, laterClocks, laterDeletes } };
  }

  /** Applies edits to the copy and returns their updates, which the caller writes to the store. */
  async edit(
    client: number,
    edits: readonly DocEdit[],
    { exists, writer }: Pick<DocUpdates, "exists" | "writer">,
  ): Promise<DocAnswers["edit"]> {
    this.#isKnown = false;
    const answer = await this.#ask({ kind: "edit", doc: this.#doc, client, exists, edits });
    for (const update of answer.updates)
      this.#note({ writer, update: new Uint8Array(update), outcome: "applied" });
    this.#isKnown = true;
    return answer;
  }

  async drop(): Promise<void> {
    this.#isKnown = false;
    await this.#ask({ kind: "forget", doc: this.#doc });
  }

  /** Undoes updates until the rest are the first of `pieces`. Returns false if the copy must be rebuilt instead. */
  async #rewindTo(pieces: readonly DocPiece[], skipped: number): Promise<boolean> {
    if (skipped !== this.#skipped) return false;
    const applied = this.#applied;
    const first = applied.findIndex((update, index) => !isSameUpdate(update, pieces[index]));
    if (first < 0) return true;
    if (first + skipped === 0) return false;
    const updates = applied.length - first;
    const { undone = Infinity } = await this.#ask({ kind: "rewind", doc: this.#doc, updates });
    if (undone > applied.length) return false;
    for (const { outcome } of applied.splice(-undone)) this.#outcomes[outcome]--;
    return true;
  }

  async #reset(): Promise<void> {
    this.#applied = [];
    this.#skipped = 0;
    this.#outcomes = { applied: 0, refused: 0, partly: 0 };
    this.#generation = this.#thread.generation;
    this.#metrics.count("doc.rebuilds");
    await this.#ask({ kind: "create", doc: this.#doc });
  }

  async #apply(page: readonly DocPiece[], areRecent: boolean): Promise<void> {
    // Views of one buffer reach the thread much faster than many buffers.
    const packed = concatBytes(...page.map(({ update }) => update));
    let at = 0;
    const updates = page.map(({ writer, update: { length } }) => {
      return {
        client: docClientId(writer, this.#key),
        update: packed.subarray(at, (at += length)),
      };
    });
    const { outcomes } = await this.#ask({ kind: "apply", doc: this.#doc, areRecent, updates });
    for (const [index, { writer, update }] of page.entries())
      this.#note({ writer, update, outcome: outcomes[index]! });
  }

  #note(update: AppliedUpdate): void {
    this.#applied.push(update);
    this.#outcomes[update.outcome]++;
  }

  /** Throws `OVERLOADED` when the thread was restarted since the last `sync`, which lost its copy. */
  async #ask<Request extends DocRequest>(request: Request): Promise<DocAnswers[Request["kind"]]> {
    if (request.kind !== "forget" && this.#generation !== this.#thread.generation) {
      throw new CoterieError("OVERLOADED", "the document was evicted from memory meanwhile", {
        hint: "try again",
      });
    }
    const merges = request.kind === "edit" && request.edits.some((edit) => "base" in edit);
    const { docWholeMsMax, docStepMsMax } = documentLimits;
    const msMax =
      merges || request.kind === "state" || request.kind === "rivals"
        ? docWholeMsMax
        : docStepMsMax;
    return (await this.#thread.ask(request, [], msMax)) as DocAnswers[Request["kind"]];
  }
}

function isSameUpdate(a: AppliedUpdate, b: DocPiece | undefined): boolean {
  return b !== undefined && equals(a.update, b.update) && equals(a.writer, b.writer);
}

/** Batches of limited size, so that other documents are served in between. */
function* applyBatches(pieces: readonly DocPiece[]): Generator<DocPiece[]> {
  const { docStepBytesMax, docRecentUpdatesMax } = documentLimits;
  let page: DocPiece[] = [];
  let bytes = 0;
  for (const piece of pieces) {
    page.push(piece);
    bytes += piece.update.length;
    if (bytes < docStepBytesMax && page.length < docRecentUpdatesMax) continue;
    yield page;
    page = [];
    bytes = 0;
  }
  if (page.length > 0) yield page;
}

/**
 * Splices, an edited copy `text` of the earlier text `base`, or a Yjs update made by an editor. An undo begins with a `first`
 * text, and inserts shared text. `restores` becomes the origin of its last update. It writes `replayed` instead of merging, if those fit.
 */
export type DocEdit =
  | { readonly splices: readonly Splice[] }
  | (Copy & { readonly replayed?: readonly Uint8Array[] | undefined })
  | { readonly first: string; readonly restores: Uint8Array }
  | { readonly update: Uint8Array };

export type DocRequest =
  | { readonly kind: "create"; readonly doc: string }
  | {
      readonly kind: "apply";
      readonly doc: string;
      readonly areRecent: boolean;
      readonly updates: readonly { readonly client: number; readonly update: Uint8Array }[];
    }
  | { readonly kind: "text"; readonly doc: string }
  | { readonly kind: "rivals"; readonly doc: string; readonly format: DataFormat | undefined }
  | { readonly kind: "rewind"; readonly doc: string; readonly updates: number }
  | {
      readonly kind: "state";
      readonly doc: string;
      readonly known: Uint8Array | undefined;
      readonly past?: EditorPast;
    }
  | { readonly kind: "recent"; readonly doc: string; readonly cursor: JournalCursor }
  | {
      readonly kind: "edit";
      readonly doc: string;
      readonly client: number;
      /** False when the document was never written, or was deleted. */
      readonly exists: boolean;
      readonly edits: readonly DocEdit[];
    }
  | { readonly kind: "join"; readonly runs: readonly Uint8Array[][] }
  | { readonly kind: "forget"; readonly doc: string };

/** The document's length after an edit, and its text after a merge; or the error that refused the edit. */
export type EditOutcome =
  | { readonly length: number; readonly text: string | undefined }
  | { readonly code: string; readonly message: string; readonly hint: string | undefined };

export type DocAnswers = {
  readonly apply: { readonly outcomes: readonly DocApplyResult[] };
  readonly create: Record<string, never>;
  readonly rewind: { readonly undone: number | undefined };
  readonly text: { readonly text: string };
  readonly rivals: { readonly rivals: readonly RivalLines[] };
  readonly state: DocChanges;
  readonly recent: { readonly recent: RecentChanges | undefined };
  readonly edit: {
    readonly updates: readonly Uint8Array[];
    readonly outcomes: readonly EditOutcome[];
  };
  readonly join: { readonly updates: readonly Uint8Array[] };
  readonly forget: Record<string, never>;
};
