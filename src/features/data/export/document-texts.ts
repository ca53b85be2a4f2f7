import { keyParam } from "../../../api/router.ts";
import { feature as documents } from "../documents/index.ts";
import { withLineFeeds } from "../../../crdt/line-breaks.ts";
import { docKeyRef } from "../../../crdt/text.ts";
import { nextTimestamp } from "../../../state/hybrid-clock.ts";
import { hasBody } from "../../../state/write.ts";
import { apiOf, type FeatureContext } from "../../framework/feature.ts";
import { type OpenNamespace, openNamespace } from "../../framework/namespace-resolver.ts";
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
    const splices = [
      { at: 0, remove: base?.length ?? 0, insert: " " },
      { at: 0, remove: 1, insert: text },
    ];
    // a merge keeps concurrent edits, but removes carriage returns, and creates no empty document
    const change =
      text !== "" && text === withLineFeeds(text) ? { base: base ?? "", text } : { splices };
    const open = openNamespace(this.#context, { ns }, "restore");
    if (base) keepText(open, key, isNewer);
    await apiOf(this.#context, documents).of(open).edit(open.namespace, key, change, this.#signal);
    return true;
  }
}

/** Nothing tells a replacement from ordinary edits, so the history is told of it. */
function keepText({ state, namespace }: OpenNamespace, key: string, isNewer: IsNewer): void {
  const keyRef = docKeyRef(namespace, key);
  const entries = state.live(keyRef).filter(hasBody).toArray();
  const stamp = nextTimestamp(state.clock.last, state.nowMs());
  if (entries.some((row) => isNewer(row.range?.to ?? row.stamp)))
    state.erasures.holdReplaced(keyRef, stamp);
  state.erasures.keep(keyRef, { stamp, entries });
}
