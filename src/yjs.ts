/**
 * `coterie/yjs`: `TextBinding` binds the `Y.Text` of an editor, such as CodeMirror with `y-codemirror.next`, to a shared document.
 * `DocProvider` shares a whole `Y.Doc`.
 */
import type * as Y from "yjs";
import { checkArguments, checkMethods } from "./api/client/check-options.ts";
import { functionOptions, noOptions } from "./api/client/option-table.ts";
import { pause } from "./api/client/pause.ts";
import type { Client } from "./client/client.ts";
import { type PinnedNamespace, pinNamespace } from "./features/data/pin-namespace.ts";
import { CoterieError, toCoterieError } from "./core/errors.ts";
import { EditorCopy, textOf } from "./features/data/documents/editor-copy.ts";

export {
  DocProvider,
  type DocProviderEvents,
  type DocProviderOptions,
} from "./features/data/doc-provider/doc-provider.ts";
export type { DocWait } from "./features/data/doc-provider/doc-wait.ts";
export { createInitialContent } from "./features/data/doc-provider/initial-content.ts";

export type TextBindingOptions = {
  /** From `connect`. */
  readonly node: { readonly client: Pick<Client, "request" | "stream"> };
  readonly namespace: string;
  /** Key of the document, which is created with the first text. */
  readonly key: string;
  /**
   * Such as `doc.getText()`. What it holds already is taken for an older copy of the document, or becomes its text if there is no
   * document. It must have no other provider, such as y-indexeddb.
   */
  readonly text: Y.Text;
  /** Called when anything in the status may have changed, and after each change by others. */
  readonly onStatus?: (status: BindingStatus) => void;
};

export type BindingStatus = {
  /** Edits wait until there is a connection. */
  readonly isConnected: boolean;
  /** Why the last attempt to connect failed, or the connection was lost. After `CONFLICT`, the binding has ended. */
  readonly problem: CoterieError | undefined;
  /** True while there are edits that the daemon does not have. */
  readonly hasUnsent: boolean;
  /** False before there is any text, and after somebody has deleted the document. */
  readonly exists: boolean;
};

/** Pause before the next attempt to connect; doubles each time. */
const retryMs = { first: 250, max: 2_000 };
/** What is typed within this time is sent together. */
const collectMs = 100;

export class TextBinding {
  static {
    checkMethods(this.prototype, { destroy: noOptions(0) });
  }

  /**
   * Resolves when the text is that of the document for the first time. Rejects with `CONFLICT` if it has another provider, or if what
   * was typed until then cannot be merged.
   */
  readonly synced: Promise<void>;
  readonly #options: TextBindingOptions;
  readonly #copy: EditorCopy;
  readonly #ended = new AbortController();
  #connection = new AbortController();
  #resolveSynced = (): void => undefined;
  #rejectSynced = (_error: CoterieError): void => undefined;
  #pinned: PinnedNamespace | undefined;
  #isConnected = false;
  #problem: CoterieError | undefined;
  #sending: Promise<void> | undefined;
  #pauseMs = retryMs.first;

  constructor(options: TextBindingOptions) {
    checkArguments("TextBinding", functionOptions.TextBinding, arguments);
    this.#options = options;
    this.#copy = new EditorCopy(options.text, {
      onEdit: () => {
        this.#startSending();
        this.#report();
      },
      onOtherProvider: () => this.#giveUp(otherProvider(options.key)),
      onUnmergeable: () => this.#giveUp(unmergeable(options.key)),
    });
    this.synced = new Promise((resolve, reject) => {
      this.#resolveSynced = resolve;
      this.#rejectSynced = reject;
    });
    this.synced.catch(() => undefined); // The status reports it too.
    void this.#run();
  }

  /** True while there are edits that the daemon does not have. */
  get hasUnsent(): boolean {
    return this.#copy.hasUnsent;
  }

  /** Ends the binding. The text stays as it is; what the daemon does not have yet is not sent any more. */
  destroy(): void {
    if (this.#ended.signal.aborted) return;
    this.#ended.abort();
    this.#connection.abort();
    this.#copy.destroy();
  }

  #giveUp(problem: CoterieError): void {
    this.#problem = problem;
    this.#isConnected = false;
    this.destroy();
    this.#rejectSynced(this.#problem);
    if (this.#options.onStatus === undefined) console.error(this.#problem);
    this.#report();
  }

  async #run(): Promise<void> {
    const { signal } = this.#ended;
    while (!signal.aborted) {
      this.#connection = new AbortController();
      try {
        this.#pinned ??= await pinNamespace(this.#options.node.client, this.#target);
        await this.#create();
        await this.#follow();
      } catch (error) {
        this.#problem = isOutdated(error) ? undefined : toCoterieError(error);
      }
      this.#isConnected = false;
      await this.#sending; // it may still arrive
      if (signal.aborted) return;
      this.#report();
      await pause(this.#pauseMs, signal);
      this.#pauseMs = Math.min(this.#pauseMs * 2, retryMs.max);
    }
  }

  /** Creates the document if the editor has a text and there is none. Members who do so at the same time get the text once. */
  async #create(): Promise<void> {
    const { node, text } = this.#options;
    const initial = textOf(text);
    if (this.#copy.client !== undefined || initial === "" || this.#copy.hasForeignText) return;
    try {
      await node.client.request("GET /v1/doc/{ns}/{key}", this.#target);
    } catch (error) {
      if (toCoterieError(error).code !== "NOT_FOUND") throw error;
      if (this.#copy.hasForeignText) return; // A cache was loaded meanwhile.
      this.#copy.startFrom(initial);
      const json = { base: "", text: initial };
      await node.client.request("POST /v1/doc/{ns}/{key}/merge", { ...this.#target, json });
    }
  }

  async #follow(): Promise<void> {
    const query = this.#copy.client === undefined ? {} : { client: this.#copy.client };
    const input = { ...this.#target, query };
    for await (const change of this.#options.node.client.stream(
      "GET /v1/doc/{ns}/{key}/follow",
      input,
    )) {
      this.#connection.signal.throwIfAborted();
      this.#copy.receive({ ...change, update: Uint8Array.fromBase64(change.updateBase64) });
      this.#ended.signal.throwIfAborted();
      if (!this.#isConnected) {
        this.#isConnected = true;
        this.#problem = undefined;
        this.#resolveSynced();
      }
      this.#startSending();
      this.#report();
    }
  }

  #startSending(): void {
    if (this.#isConnected && this.#copy.hasUnsent) this.#sending ??= this.#send();
  }

  /** Sends the edits that wait, one request at a time. If that fails, the connection is opened again. */
  async #send(): Promise<void> {
    const { node } = this.#options;
    const target = {
      ...this.#target,
      signal: this.#ended.signal,
      type: "application/octet-stream",
    };
    try {
      while (this.#isConnected) {
        const next = this.#copy.nextUpdate();
        if (next === undefined) break;
        const input = { ...target, body: next.update };
        await node.client.request("POST /v1/doc/{ns}/{key}/update", input);
        next.confirm();
        this.#pauseMs = retryMs.first;
        this.#report();
        await pause(collectMs, this.#connection.signal);
      }
    } catch (error) {
      if (isOutdated(error)) this.#copy.distrust();
      this.#isConnected = false;
      this.#connection.abort(error);
    } finally {
      this.#sending = undefined;
    }
  }

  #report(): void {
    const { hasUnsent, exists } = this.#copy;
    const [isConnected, problem] = [this.#isConnected, this.#problem];
    this.#options.onStatus?.({ isConnected, problem, hasUnsent, exists });
  }

  get #target() {
    const { namespace, key } = this.#options;
    return { ns: this.#pinned?.ns ?? namespace, key, signal: this.#connection.signal };
  }
}

function otherProvider(key: string): CoterieError {
  const message = `the text of ${key} also has another provider or a cache, so TextBinding cannot tell new text from old`;
  return new CoterieError("CONFLICT", `${message}; use DocProvider instead`, {
    hint: "DocProvider of coterie/yjs works beside y-indexeddb and other providers",
  });
}

function unmergeable(key: string): CoterieError {
  const message = `${key} has changed too much to merge the unsent edits`;
  return new CoterieError(
    "CONFLICT",
    `${message}; copy this text, open the document again, and repeat them there`,
    { hint: "nothing was sent, and the editor still has its text" },
  );
}

/** True if an update was refused because the document was deleted, or another editor has used its client id. */
function isOutdated(error: unknown): boolean {
  const { code } = toCoterieError(error);
  return code === "CONFLICT" || code === "BAD_FORMAT";
}
