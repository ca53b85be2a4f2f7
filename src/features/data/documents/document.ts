/**
 * A document in use. Its operations run one at a time, and edits that wait are written together. An edit begins only when
 * the one before it is on disk: otherwise a failed write would leave a gap in this writer's Yjs clock, and no member could
 * ever apply the edits after it.
 */
import { CoterieError, isErrorCode, toCoterieError } from "../../../core/errors.ts";
import { ifMatching } from "../key-etag.ts";
import type { WorkerThread } from "../../../host/process/worker-thread.ts";
import {
  docAppend,
  docCheckpoint,
  docClientId,
  docClientsMax,
  docDelete,
  docKeyRef,
  isClientOf,
} from "../../../crdt/text.ts";
import { withOrigin } from "../../../state/format/extensions.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { Coverage } from "./coverage.ts";
import type { DataFormat } from "./data-formats.ts";
import { type DocLoad, fullDocumentFix, fullnessOf } from "./document-load.ts";
import { DocumentLog } from "./document-log.ts";
import { freshCopyWrites } from "./fresh-copy.ts";
import { documentLimits } from "./limits.ts";
import type { RivalLines } from "./refusals.ts";
import { type DocUpdates, planCheckpoints } from "./updates.ts";
import type { DocChanges } from "./yjs-text.ts";
import {
  type DocAnswers,
  type DocEdit,
  type EditOutcome,
  WorkerDocument,
} from "./worker-client.ts";
import { deleteInSlices } from "../delete-in-slices.ts";

export type DocumentDeps = Pick<
  FeatureContext,
  "state" | "clock" | "random" | "metrics" | "log"
> & {
  readonly node: Pick<FeatureContext["node"], "write" | "onChange">;
  readonly thread: WorkerThread;
  /** For a private namespace: all of these have the same name in their states. */
  readonly storeName?: string;
  /** The namespace as users know it, if that differs. */
  readonly shownAs?: string | undefined;
};

export type DocumentState = DocChanges & { readonly client: number; readonly epoch: string };
type DocumentSnapshot = {
  readonly log: DocUpdates;
  readonly text: string;
  readonly rivals?: readonly RivalLines[];
};
export type EditResult = {
  /** Of the document, in UTF-16 units. */
  readonly length: number;
  /** The document's text after a merge; undefined for other edits. */
  readonly text: string | undefined;
  /** Of the entry written; undefined when nothing changed. */
  readonly stamp: bigint | undefined;
};

type PendingEdit = {
  readonly edit: DocEdit;
  readonly signal: AbortSignal | undefined;
  readonly resolve: (result: EditResult) => void;
  readonly reject: (reason: unknown) => void;
};

/** A write is repeated when another member deletes the document meanwhile. */
const writeAttemptsMax = 3;

/** It is an outcome, since a thrown `TOO_LARGE` would also pause the reads. */
const full: EditOutcome = {
  code: "TOO_LARGE",
  message: "this document is full, since it keeps all the edits that were ever made",
  hint: fullDocumentFix,
};

export class OpenDocument {
  readonly workerDocument: WorkerDocument;
  readonly #deps: DocumentDeps;
  readonly #namespace: string;
  readonly #key: string;
  readonly #onLoad: (load: DocLoad) => void;
  /** Settles after the last operation in the queue. */
  #last: Promise<unknown> = Promise.resolve();
  #operations = 0;
  #log: DocumentLog | undefined;
  #load: DocLoad = { entries: 0, bytes: 0, memoryBytes: 0 };
  #reading: Promise<DocumentSnapshot> | undefined;
  #waiting: PendingEdit[] = [];
  #pausedUntilMs = 0;
  /** Number of the last client id that an editor got. */
  #editor: number | undefined;
  /** Set while a compaction waits for a pause in the edits. */
  #cancelIdleTimer: (() => void) | undefined;

  /** `onLoad` is called after each read of the store, before the thread gets the updates. */
  constructor(deps: DocumentDeps, namespace: string, key: string, onLoad: (load: DocLoad) => void) {
    this.#onLoad = onLoad;
    this.#deps = deps;
    this.#namespace = namespace;
    this.#key = key;
    this.workerDocument = new WorkerDocument(
      deps.thread,
      deps.metrics,
      deps.storeName ?? namespace,
      key,
    );
  }

  get isIdle(): boolean {
    return this.#operations === 0;
  }

  get load(): DocLoad {
    return this.#load;
  }

  /** Concurrent readers share one read. */
  read(): Promise<DocumentSnapshot> {
    this.#reading ??= this.#enqueue(async () => {
      this.#reading = undefined;
      const log = await this.#synced();
      return { log, text: await this.workerDocument.text() };
    });
    return this.#reading;
  }

  /** As `read`, with the lines in which rival edits have met. */
  readChecked(format: DataFormat | undefined): Promise<DocumentSnapshot> {
    return this.#enqueue(async () => {
      const log = await this.#synced();
      const text = await this.workerDocument.text();
      return { log, text, rivals: await this.workerDocument.rivals(format) };
    });
  }

  /**
   * What an editor lacks that has `known`, an earlier result or a state vector, and a client id for it to write under: `kept` if it
   * is one, otherwise the next. Two editors with one id would use its clocks twice.
   */
  state(kept?: number, known?: DocumentState | Uint8Array): Promise<DocumentState> {
    return this.#enqueue(async () => {
      const { writer, epoch } = await this.#synced();
      const docClient = docClientId(writer, this.#key);
      const isValid = kept !== undefined && kept !== docClient && isClientOf(kept, docClient);
      const client = isValid ? kept : docClient + this.#nextEditor();
      // After a deletion, the ids that the editor knows are used for other text.
      const isStale = known !== undefined && "epoch" in known && known.epoch !== epoch.toString(16);
      return {
        client,
        epoch: epoch.toString(16),
        ...(await this.workerDocument.changesSince(isStale ? undefined : known)),
      };
    });
  }

  /** A number from 1. The first one is random, since editors may have ids from before this document was opened. */
  #nextEditor(): number {
    const editorsMax = docClientsMax - 1;
    const last = this.#editor ?? Math.floor(this.#deps.random.float() * editorsMax);
    this.#editor = (last % editorsMax) + 1;
    return this.#editor;
  }

  edit(edit: DocEdit, signal: AbortSignal | undefined): Promise<EditResult> {
    if (this.#waiting.length >= documentLimits.docEditsWaitingMax) {
      const message = "too many edits of this document are waiting";
      return Promise.reject(new CoterieError("OVERLOADED", message, { hint: "try again" }));
    }
    return new Promise((resolve, reject) => {
      this.#waiting.push({ edit, signal, resolve, reject });
      if (this.#waiting.length === 1) void this.#enqueue(() => this.#writeWaiting());
    });
  }

  delete(ifMatch?: string): Promise<bigint> {
    return this.#enqueue(() => {
      const deletion = ifMatching(this.#deps.state, ifMatch, docDelete(this.#key));
      const coverage = new Coverage();
      const make: typeof deletion.make = (live, at) => {
        const [entry, { origin }] = [deletion.make(live, at), coverage];
        return entry && origin ? withOrigin(entry, origin) : entry;
      };
      const place = { ...this.#deps, namespace: this.#namespace };
      return deleteInSlices(place, { ...deletion, make }, undefined, (row) => coverage.add(row));
    });
  }

  /** Replaces the document by a fresh copy. Resolves with its timestamp, or with undefined if there is no deleted text. */
  refresh(signal?: AbortSignal): Promise<bigint | undefined> {
    // A refusal leaves the queue as a value, since a thrown `TOO_LARGE` would also pause the reads.
    const copied = this.#enqueue(async () => {
      const log = await this.#synced();
      return Promise.allSettled([this.#writeCopy(log, signal)]);
    });
    return copied.then(([result]) =>
      result.status === "fulfilled" ? result.value : Promise.reject(result.reason),
    );
  }

  async #writeCopy(log: DocUpdates, signal: AbortSignal | undefined): Promise<bigint | undefined> {
    if (!log.exists) throw new CoterieError("NOT_FOUND", "there is no such document");
    const text = await this.workerDocument.text();
    const original = { namespace: this.#namespace, key: this.#key, epoch: log.epoch, text };
    const writes = await freshCopyWrites(this.#deps, original);
    if (writes.length === 0) return undefined;
    // The copy would name edits that its text lacks.
    const now = await this.#readLog();
    if (
      this.workerDocument.problems.partly > 0 ||
      now.bytes !== log.bytes ||
      now.stamp !== log.stamp
    ) {
      throw new CoterieError("CONFLICT", "edits of this document are still arriving", {
        hint: "run coterie sync, and try again",
      });
    }
    return this.#deps.node.write(this.#namespace, writes, signal, { atomic: true });
  }

  /** Runs the compaction that waits for a pause, if there is one. Never rejects. */
  async compactNow(): Promise<void> {
    if (this.#cancelIdleTimer === undefined) return;
    this.#cancelIdleTimer();
    this.#cancelIdleTimer = undefined;
    await this.#enqueue(async () => {
      await this.#compact(await this.#readLog(), documentLimits.docIdleItemsKept);
    }).catch((error: unknown) => this.#onCompactionError(error));
  }

  async drop(): Promise<void> {
    await Promise.all([this.#enqueue(() => this.workerDocument.drop()), this.compactNow()]);
  }

  #enqueue<T>(work: () => Promise<T>): Promise<T> {
    this.#operations++;
    const done = this.#last.then(work).catch((error: unknown) => {
      this.#pauseIfTooCostly(error);
      throw error;
    });
    const over = (): void => void this.#operations--;
    this.#last = done.then(over, over);
    return done;
  }

  /** A document that exceeds the limits of the worker thread is unavailable for `docRestMs`. */
  #pauseIfTooCostly(error: unknown): void {
    const { code } = toCoterieError(error);
    if (code !== "TIMEOUT" && code !== "TOO_LARGE") return;
    this.#deps.metrics.count("doc.too_costly");
    this.#pausedUntilMs = this.#deps.clock.monotonicMs() + documentLimits.docRestMs;
  }

  async #synced(): Promise<DocUpdates> {
    if (this.#deps.clock.monotonicMs() < this.#pausedUntilMs) {
      throw new CoterieError("TOO_LARGE", "this document needs too much time or memory", {
        hint: "see who wrote to it: coterie explain KEY",
      });
    }
    const log = await this.#readLog();
    if (!(await this.workerDocument.sync(log))) {
      this.#log = undefined;
      return this.#synced();
    }
    this.workerDocument.trim(this.#log!.trim());
    return log;
  }

  async #readLog(): Promise<DocUpdates> {
    const { state, clock } = this.#deps;
    this.#log = await (this.#log?.update() ??
      DocumentLog.open(state, clock, docKeyRef(this.#namespace, this.#key)));
    state.author.runWriter.checkClock(clock);
    const log = this.#log.view(state.author.runWriter.bytes);
    this.#load = { entries: log.entries, bytes: log.bytes, memoryBytes: log.memoryBytes };
    this.#onLoad(this.#load);
    return log;
  }

  /** Never rejects: errors go to the callers of `edit`. */
  async #writeWaiting(): Promise<void> {
    // An undo is written alone, since its updates name what they restore.
    const undoAt = this.#waiting.findIndex((each) => "restores" in each.edit);
    const waiting = this.#waiting.splice(0, undoAt < 0 ? Infinity : Math.max(undoAt, 1));
    if (this.#waiting.length > 0) void this.#enqueue(() => this.#writeWaiting());
    const edits = waiting.filter(({ signal, reject }) => {
      if (signal?.aborted === true) reject(signal.reason);
      return signal?.aborted !== true;
    });
    try {
      const { log, stamp, outcomes } = await this.#write(edits.map(({ edit }) => edit));
      for (const [index, outcome] of outcomes.entries()) settleEdit(edits[index]!, outcome, stamp);
      if (stamp !== undefined && log.entries >= documentLimits.docItemsKept)
        this.#compactWhenIdle();
      await this.#compact(log, documentLimits.docItemsKept);
    } catch (error) {
      for (const { reject } of edits) reject(error);
      this.#pauseIfTooCostly(error);
    }
  }

  async #write(
    edits: readonly DocEdit[],
    attempt = 1,
  ): Promise<{
    log: DocUpdates;
    stamp: bigint | undefined;
    outcomes: DocAnswers["edit"]["outcomes"];
  }> {
    const { node } = this.#deps;
    const log = await this.#synced();
    if (fullnessOf(log) >= 1) return { log, stamp: undefined, outcomes: edits.map(() => full) };
    const basis = { epoch: log.epoch, writer: log.writer };
    const client = docClientId(basis.writer, this.#key);
    const { updates, outcomes } = await this.workerDocument.edit(client, edits, log);
    if (updates.length === 0) return { log, stamp: undefined, outcomes };
    let isStale = false;
    const stale = (): void => void (isStale = true);
    const [edit] = edits;
    const origin = edit && "restores" in edit ? edit.restores : undefined;
    const items = updates.map((update, at) =>
      docAppend(
        this.#key,
        basis,
        update,
        stale,
        at === updates.length - 1 ? origin : origin?.subarray(0, 0),
      ),
    );
    const stamp = await node.write(this.#namespace, items);
    if (!isStale) return { log, stamp, outcomes };
    if (attempt < writeAttemptsMax) return this.#write(edits, attempt + 1);
    throw new CoterieError("OVERLOADED", "other members keep deleting this document", {
      hint: "try again",
    });
  }

  #compactWhenIdle(): void {
    const { clock } = this.#deps;
    this.#cancelIdleTimer?.();
    this.#cancelIdleTimer = clock.after(documentLimits.docIdleMs, () => void this.compactNow());
  }

  /** Replaces many entries of this writer by checkpoints. Only logs errors: a checkpoint saves space, nothing else. */
  async #compact(log: DocUpdates, itemsKept: number): Promise<void> {
    const { node, thread } = this.#deps;
    const basis = { epoch: log.epoch, writer: log.writer };
    try {
      const plans = planCheckpoints(log.own, log.pieces, basis.writer, itemsKept);
      if (plans.length === 0) return;
      const runs = plans.flatMap((plan) => plan.runs);
      const bytes = runs.map((run) => run.map(({ update }) => update));
      const answer = await thread.ask({ kind: "join", runs: bytes });
      const joined = (answer as DocAnswers["join"]).updates.values();
      for (const { range, runs: parts } of plans) {
        const pieces = parts.map(([first]) => ({ ...first!, update: joined.next().value! }));
        // one at a time, because each removes many entries from the store
        await node.write(this.#namespace, [docCheckpoint(this.#key, basis, range, pieces)]);
        this.#deps.metrics.count("doc.checkpoints");
      }
    } catch (error) {
      this.#onCompactionError(error);
    }
  }

  #onCompactionError(error: unknown): void {
    const { code, message } = toCoterieError(error);
    this.#deps.log.warn("could not compact a document", { code, reason: message });
  }
}

function settleEdit(waiting: PendingEdit, outcome: EditOutcome, stamp: bigint | undefined): void {
  if ("length" in outcome) {
    waiting.resolve({ ...outcome, stamp });
    return;
  }
  const { code, message, hint } = outcome;
  const options = hint === undefined ? {} : { hint };
  waiting.reject(new CoterieError(isErrorCode(code) ? code : "INTERNAL", message, options));
}
