import { keyParam } from "../../../api/router.ts";
import { feature as documents } from "../documents/index.ts";
import { replaceText } from "../documents/replace-text.ts";
import { apiOf, type FeatureContext } from "../../framework/feature.ts";
import { openNamespace } from "../../framework/namespace-resolver.ts";
import type { Item } from "./format.ts";
import type { IsNewer } from "./item-writes.ts";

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
  async write(
    ns: string,
    { key, text }: Extract<Item, { type: "doc" }>,
    isNewer: IsNewer,
  ): Promise<boolean> {
    const base = await this.read(ns, key);
    if (base === text) return false;
    const open = openNamespace(this.#context, { ns }, "restore");
    const all = apiOf(this.#context, documents).of(open);
    await replaceText(open, all, { key, base, text, isNewer }, this.#signal);
    return true;
  }
}
