import type { ListPage, ListOptions } from "../../../api/route.ts";
import { mergeClasses } from "../../../state/format/entry.ts";
import { liveKeys } from "../../../state/storage/list-keys.ts";
import type { ReadEntry } from "../../../state/storage/live-entries.ts";
import { changesOfKey, followChanges } from "../../../state/change-feed.ts";
import { docKeyRef, docType } from "../../../crdt/text.ts";
import { type Problem, warning } from "../../framework/problem.ts";
import type { DataFormat } from "./data-formats.ts";
import { type DocLoad, fullDocumentFix, fullnessOf, isFilling } from "./document-load.ts";
import {
  type DocumentDeps,
  type DocumentState,
  type EditResult,
  OpenDocument,
} from "./document.ts";
import { documentLimits } from "./limits.ts";
import type { RivalLines } from "./refusals.ts";
import { ScratchDocument } from "./scratch-document.ts";
import { readDocSize } from "./updates.ts";
import type { DocEdit } from "./worker-client.ts";

export type DocumentText = {
  readonly key: string;
  readonly text: string;
  /** Of the newest entry. */
  readonly stamp: bigint;
  readonly entries: number;
  /** Entries and updates that were skipped because they are invalid or edit another writer's text. */
  readonly refused: number;
  /** Updates that were applied in part because they refer to text that is missing here. */
  readonly partly: number;
  /** @internal Only if the text was checked. */
  readonly rivals?: readonly RivalLines[];
};

export type DocumentSummary = {
  readonly key: string;
  readonly entries: number;
  /** Size of its updates, not of its text. */
  readonly bytes: number;
  readonly writers: number;
  /** Of the newest entry. */
  readonly stamp: bigint;
};

type Filling = { readonly load: DocLoad; readonly usedAtMs: number };

/**
 * The documents of a node. Those in use are kept in memory by a worker thread, within `docsInMemoryMax`,
 * `docsInMemoryBytesMax` and `docMemoryBytesMax`; the least recently used are evicted. Callers have validated namespaces and keys.
 */
export class Documents {
  readonly #deps: DocumentDeps;
  /** Least recently used first. */
  readonly #open: Map<string, OpenDocument>;
  /** The documents that `status` warns of, by their names for users. */
  readonly #filling: Map<string, Filling>;

  constructor(
    deps: DocumentDeps,
    open = new Map<string, OpenDocument>(),
    filling = new Map<string, Filling>(),
  ) {
    this.#filling = filling;
    this.#deps = deps;
    this.#open = open;
  }

  /** Those of another state, which share the thread and the limits. */
  of({ state, node, shownAs }: Pick<DocumentDeps, "state" | "node" | "shownAs">): Documents {
    if (state === this.#deps.state) return this;
    const storeName = `@${state.storeId.toHex()}`;
    return new Documents(
      { ...this.#deps, state, node, storeName, shownAs },
      this.#open,
      this.#filling,
    );
  }

  /** Undefined when it does not exist. Throws `TOO_LARGE` or `TIMEOUT` when the document exceeds the limits. */
  async get(
    namespace: string,
    key: string,
    check?: DataFormat | "text",
  ): Promise<DocumentText | undefined> {
    const document = this.#document(namespace, key);
    const format = check === "text" ? undefined : check;
    const { log, ...found } = await (check ? document.readChecked(format) : document.read());
    if (!log.exists) return undefined;
    const { stamp, entries } = log;
    const { refused, partly } = document.workerDocument.problems;
    return { key, ...found, stamp, entries, refused: log.refused + refused, partly };
  }

  /** @internal Returns the text that erased entries of a document had. Throws as `get`. */
  async textOf(namespace: string, key: string, entries: readonly ReadEntry[]): Promise<string> {
    await using copy = this.scratch(namespace, key);
    return await copy.add(entries);
  }

  /** @internal Returns an empty document that is only in memory. */
  scratch(namespace: string, key: string): ScratchDocument {
    return new ScratchDocument(this.#deps, docKeyRef(namespace, key));
  }

  /** In key order, without their texts. */
  async list(
    namespace: string,
    { limit, prefix, after: start }: ListOptions,
    signal?: AbortSignal,
  ): Promise<ListPage<DocumentSummary>> {
    const { state, clock } = this.#deps;
    const space = { namespace, class: mergeClasses.appendOnly, type: docType };
    const items: DocumentSummary[] = [];
    let after = start;
    for (;;) {
      signal?.throwIfAborted();
      // a new iterator for each key, because others may write while its updates are read
      const [key] = liveKeys(state.reader(namespace, docType), space, { prefix, after });
      if (key === undefined) return { items, next: undefined };
      if (items.length >= limit) return { items, next: after };
      const { exists, ...size } = await readDocSize(state, clock, namespace, key);
      if (exists) items.push({ key, ...size });
      after = key;
    }
  }

  /**
   * Applies an edit and resolves once it is on disk. Creates the document if it does not exist. Throws `BAD_REQUEST` for
   * a position beyond the end, `CONFLICT` for a Yjs update that does not build on the document as it is here.
   */
  edit(namespace: string, key: string, edit: DocEdit, signal?: AbortSignal): Promise<EditResult> {
    return this.#document(namespace, key).edit(edit, signal);
  }

  /**
   * The document as one Yjs update, or only what is not in the state vector `known`, and a client id for an editor; it keeps its
   * `client` from an earlier call.
   */
  state(
    namespace: string,
    key: string,
    client?: number,
    known?: Uint8Array,
  ): Promise<DocumentState> {
    return this.#document(namespace, key).state(client, known);
  }

  /** Yields the whole document, then what changes. */
  async *follow(
    namespace: string,
    key: string,
    client: number | undefined,
    signal: AbortSignal,
  ): AsyncGenerator<DocumentState, void> {
    const query = changesOfKey(docKeyRef(namespace, key));
    const pages = followChanges(this.#deps, this.#deps.state.revision(), query, signal);
    let last = await this.state(namespace, key, client);
    yield last;
    for await (const { changes } of pages) {
      if (changes.length === 0) continue;
      last = await this.#document(namespace, key).state(last.client, last);
      yield last;
    }
  }

  /** Resolves with the timestamp of the deletion. Rejects with `CHANGED` if the document has another etag than `ifMatch`. */
  async delete(namespace: string, key: string, ifMatch?: string): Promise<bigint> {
    const stamp = await this.#document(namespace, key).delete(ifMatch);
    this.#filling.delete(this.#shownName(namespace, key));
    return stamp;
  }

  /**
   * @internal Replaces a document by a fresh copy (fresh-copy.ts). Resolves with its timestamp, or with undefined if there is no deleted
   * text. Throws `NOT_FOUND`, `TOO_LARGE`, or `CONFLICT` while edits arrive.
   */
  async refresh(namespace: string, key: string, signal?: AbortSignal): Promise<bigint | undefined> {
    const stamp = await this.#document(namespace, key).refresh(signal);
    if (stamp !== undefined) this.#filling.delete(this.#shownName(namespace, key));
    return stamp;
  }

  /** Warns of the documents that are filling up, among those that this node has used lately. */
  problems(): Problem[] {
    const sinceMs = this.#deps.clock.wallMs() - documentLimits.docWarningMs;
    const used = [...this.#filling].filter(([, { usedAtMs }]) => usedAtMs > sinceMs);
    return used.map(([name, { load }]) => {
      const percent = Math.min(100, Math.floor(100 * fullnessOf(load)));
      const message = `document ${name} is ${percent}% full, and its ${load.entries} entries of past edits make it slow to open`;
      return warning("DOCUMENT_FILLING", message, fullDocumentFix);
    });
  }

  async stop(): Promise<void> {
    for (const document of this.#open.values()) await document.compactNow();
    await this.#deps.thread.stop();
  }

  #document(namespace: string, key: string): OpenDocument {
    const name = `${this.#deps.storeName ?? namespace}\0${key}`;
    const onLoad = (load: DocLoad): void => this.#onLoad(namespace, key, load);
    const document = this.#open.get(name) ?? new OpenDocument(this.#deps, namespace, key, onLoad);
    if (!this.#open.delete(name)) this.#evictUnused(documentLimits.docsInMemoryMax - 1);
    this.#open.set(name, document);
    return document;
  }

  #shownName(namespace: string, key: string): string {
    return `${JSON.stringify(key)} in ${this.#deps.shownAs ?? namespace}`;
  }

  #onLoad(namespace: string, key: string, load: DocLoad): void {
    const name = this.#shownName(namespace, key);
    if (isFilling(load)) this.#filling.set(name, { load, usedAtMs: this.#deps.clock.wallMs() });
    else this.#filling.delete(name);
    this.#evictUnused(documentLimits.docsInMemoryMax);
  }

  #evictUnused(documentsMax: number): void {
    let bytes = 0;
    let memoryBytes = 0;
    for (const { load } of this.#open.values()) {
      bytes += load.bytes;
      memoryBytes += load.memoryBytes;
    }
    for (const [name, document] of this.#open) {
      const fits =
        this.#open.size <= documentsMax &&
        bytes <= documentLimits.docsInMemoryBytesMax &&
        memoryBytes <= documentLimits.docMemoryBytesMax;
      if (fits) return;
      if (!document.isIdle) continue;
      bytes -= document.load.bytes;
      memoryBytes -= document.load.memoryBytes;
      this.#open.delete(name);
      document.drop().catch(() => undefined); // the thread has ended, and the document with it
    }
  }
}
