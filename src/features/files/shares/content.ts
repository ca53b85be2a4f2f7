/** Files and folders without names, for other features, such as the inputs and results of jobs. */
import { CoterieError } from "../../../core/errors.ts";
import { refuseDataDir } from "../../../host/data-dir/guard.ts";
import type { Content, ContentStore } from "../content-store.ts";
import { addPath } from "./dag/add.ts";
import { BlockWriter } from "./blocks/block-writer.ts";
import { parseRootCid } from "../transfer/cid.ts";
import { OfflineDag } from "./dag/dag.ts";
import { extract } from "./dag/extract.ts";
import type { Shares, SharesDeps } from "./shares.ts";
import { OnlineDag } from "./online-dag.ts";

export function createContentStore(deps: SharesDeps, shares: Shares): ContentStore {
  const { blocks, hasher, random, shares: shareState } = deps;
  const online = new OnlineDag(deps);
  const offline = new OfflineDag(blocks);
  return {
    resolve: (nameOrCid) => {
      const root = shares.resolve(nameOrCid);
      const bytes = shareState.get(nameOrCid)[0]?.bytes ?? blocks.root(root)?.bytes ?? 0;
      return { cid: root.toString(), bytes };
    },
    holders: (cid) => [...shareState.holders(cid)],
    async add(
      path,
      signal,
      { followsLinks, onIgnored, onLeftOut, ...options } = {},
    ): Promise<Content> {
      using _ = blocks.session();
      const writer = new BlockWriter(blocks, hasher);
      const { cid } = await addPath(writer, path, {
        links: followsLinks ? "follow" : "skip",
        ...options,
        onLeftOut: (each, why) => {
          if (why === "ignored") onIgnored?.(each);
          else if (onLeftOut !== undefined) onLeftOut(each);
          else refuseDataDir("read", each);
        },
        skipsSpecialFiles: true,
        signal,
        onRead: () => undefined,
      });
      await writer.end();
      const bytes = await offline.sizeOf(cid, signal);
      await blocks.retain(cid, "used", { whole: true, bytes });
      return { cid: cid.toString(), bytes };
    },
    async keep({ cid, bytes }, holders, signal) {
      const tooLarge = new AbortController();
      await online.open(parseRootCid(cid), {
        reason: "used",
        holders,
        bytes,
        signal: AbortSignal.any([signal, tooLarge.signal]),
        onFetched: (fetched) => {
          if (fetched <= bytes) return;
          tooLarge.abort(new CoterieError("CORRUPT", `it has more than ${bytes} bytes`));
        },
      });
    },
    release: (cid) => blocks.release(parseRootCid(cid), "used"),
    *kept() {
      for (const { cid, reasons } of blocks.roots()) {
        if (reasons.includes("used")) yield cid.toString();
      }
    },
    async write(cid, path, { holders, onWritten = () => undefined, owner, signal }) {
      const root = parseRootCid(cid);
      await extract(await online.open(root, { holders, signal }), root, path, {
        signal,
        random,
        outsideLinks: "skip",
        restoresMetadata: true,
        owner,
        onWritten,
      });
    },
    read: (cid, signal) => shares.cat(cid, signal),
  };
}

/** Stands in for a store that may not have started. `current` returns it, or why there is none. */
export function deferredContent(current: () => ContentStore | CoterieError): ContentStore {
  const started = (): ContentStore | undefined => {
    const store = current();
    return store instanceof CoterieError ? undefined : store;
  };
  const required = (): ContentStore => {
    const store = current();
    if (store instanceof CoterieError) throw store;
    return store;
  };
  return {
    resolve: (nameOrCid) => required().resolve(nameOrCid),
    holders: (cid) => started()?.holders(cid) ?? [],
    add: async (...request) => required().add(...request),
    keep: async (...request) => required().keep(...request),
    release: (cid) => started()?.release(cid),
    kept: () => started()?.kept() ?? [],
    write: async (...request) => required().write(...request),
    read: (...request) => required().read(...request),
  };
}
