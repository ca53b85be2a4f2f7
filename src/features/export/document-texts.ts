import { keyParam } from "../../api/router.ts";
import { feature as documents } from "../documents/index.ts";
import { withLineFeeds } from "../../crdt/line-breaks.ts";
import { apiOf, type FeatureContext } from "../feature.ts";
import { openNamespace } from "../namespace-resolver.ts";

/** Whole texts of documents. All edits of a node must pass through one copy of a document, or they would use its Yjs clock twice. */
export class DocumentTexts {
  readonly #context: FeatureContext;
  readonly #signal: AbortSignal;

  constructor(context: FeatureContext, signal: AbortSignal) {
    this.#context = context;
    this.#signal = signal;
  }

  /** Undefined if there is no such document. */
  async read(ns: string, key: string): Promise<string | undefined> {
    const open = openNamespace(this.#context, { ns });
    return (await apiOf(this.#context, documents).of(open).get(open.namespace, keyParam({ key })))
      ?.text;
  }

  /** Resolves with false if the document has this text already. */
  async write(ns: string, key: string, text: string): Promise<boolean> {
    const base = await this.read(ns, key);
    if (base === text) return false;
    const splices = [
      { at: 0, remove: base?.length ?? 0, insert: " " },
      { at: 0, remove: 1, insert: text },
    ];
    // a merge keeps concurrent edits, but removes carriage returns, and creates no empty document
    const change =
      text !== "" && text === withLineFeeds(text) ? { base: base ?? "", text } : { splices };
    const open = openNamespace(this.#context, { ns }, "write");
    await apiOf(this.#context, documents).of(open).edit(open.namespace, key, change, this.#signal);
    return true;
  }
}
