/** Lets another feature keep content only for as long as nothing else needs its space. */
import type { CoterieError } from "../../../core/errors.ts";
import type { BlockStore } from "./blocks/block-store.ts";
import { parseRootCid } from "../transfer/cid.ts";
import type { DagFetcher } from "../transfer/transfer.ts";

type Explainer = (cid: string) => CoterieError | undefined;

export class ContentCache {
  #blocks: BlockStore | undefined;
  #explain: Explainer | undefined;

  /** Until it has a block store, it has nothing. */
  attach(blocks: BlockStore): void {
    this.#blocks = blocks;
  }

  has(cid: string): boolean {
    return this.#blocks?.root(parseRootCid(cid))?.complete === true;
  }

  /** Content that is here stays after its release, until it is evicted. */
  async add(cid: string): Promise<void> {
    if (this.has(cid)) await this.#blocks?.retain(parseRootCid(cid), "cached");
  }

  /** Content that is kept for another reason stays. */
  remove(cid: string): void {
    this.#blocks?.release(parseRootCid(cid), "cached");
  }

  /** `explain` returns the error for content that was evicted, and undefined for any other. */
  explainEvictions(explain: Explainer): void {
    this.#explain = explain;
  }

  /** Returns a fetcher that fails at once with that error, unless a member is known to have the content. */
  explaining(fetcher: DagFetcher): DagFetcher {
    return {
      probe: (...request) => fetcher.probe(...request),
      fetch: async (root, options) => {
        const cid = root.toString();
        const error =
          options.holders.length > 0 || this.has(cid) ? undefined : this.#explain?.(cid);
        if (error !== undefined) throw error;
        return fetcher.fetch(root, options);
      },
    };
  }
}
