/**
 * `share get` on a node that keeps no copy. Only the DAG's inner blocks are cached in the block store. Its leaves, which are the
 * content of the files, go from other members straight into a partial target. A node with a copy uses a partial target too.
 */
import { setMaxListeners } from "node:events";
import { statfs } from "node:fs/promises";
import { resolve } from "node:path";
import type { CID } from "multiformats/cid";
import { CoterieError } from "../../../../core/errors.ts";
import type { Clock, Hasher } from "../../../../core/ports.ts";
import { freeBytesOn, pathError } from "../../../../host/files.ts";
import { isLeaf, orderedLinks } from "../../transfer/cid.ts";
import { SpaceBudget } from "../dag/disk-writes.ts";
import { checkPathFree, type ExtractOptions, extractThrough } from "../dag/extract.ts";
import type { ReadBlock } from "../dag/unixfs.ts";
import type { AllocationCandidates } from "../copies/allocation.ts";
import type { OnlineDagDeps } from "../online-dag.ts";
import { PartialDag } from "../partial-dag.ts";
import { Download } from "./download.ts";
import { withPartialHint } from "./partial-name.ts";
import { PartialTarget } from "./partial-target.ts";
import type { SameFiles } from "./same-files.ts";
import type { FetchLeaves } from "./wanted-leaves.ts";

type DirectGetDeps = OnlineDagDeps & {
  readonly candidates: Pick<AllocationCandidates, "self">;
  readonly clock: Clock;
  readonly hasher: Hasher;
};

type DirectGetOptions = ExtractOptions & { readonly sameFiles: SameFiles };

type Paths = { readonly partial: PartialTarget; readonly target: string };

/** As `extract`, but a failure leaves what has arrived beside the path, and the next call continues with it. */
export async function getDirectly(
  deps: DirectGetDeps,
  root: CID,
  path: string,
  options: DirectGetOptions,
): Promise<void> {
  using _ = deps.blocks.session();
  await throughPartial(deps.candidates.self, path, options, (paths) =>
    download(deps, root, paths, options),
  );
}

/** As `extract`, but through the directory of a download, so that the next get finds and removes what a crash has left. */
export function getThroughStore(
  deps: Pick<DirectGetDeps, "candidates">,
  { read, root }: { readonly read: ReadBlock; readonly root: CID },
  path: string,
  options: ExtractOptions,
): Promise<void> {
  // A direct download keeps its own directory, which may have files that no member has any more.
  return throughPartial(
    `${deps.candidates.self}/store`,
    path,
    options,
    async ({ partial, target }) => {
      await partial.removeUnclaimed();
      partial.hasContent = false;
      await extractThrough(read, root, { temporary: partial.path, target }, options);
    },
  );
}

async function throughPartial(
  writer: string,
  path: string,
  { checkReplaced, signal }: ExtractOptions,
  write: (paths: Paths) => Promise<void>,
): Promise<void> {
  const target = resolve(path);
  const asCoded = (error: unknown): CoterieError => pathError("write", target, error, "BAD_FILE");
  const partial = await PartialTarget.open(target, writer, signal).catch((error: unknown) => {
    throw asCoded(error);
  });
  try {
    // Another download may have created it while this one waited.
    if (checkReplaced === undefined) await checkPathFree(target);
    await write({ partial, target });
    partial.hasContent = false;
  } catch (error) {
    throw partial.hasContent ? withPartialHint(asCoded(error), partial.directory) : asCoded(error);
  } finally {
    await partial.close();
  }
}

async function download(
  deps: DirectGetDeps,
  root: CID,
  { partial, target }: Paths,
  options: DirectGetOptions,
): Promise<void> {
  const { fetcher, shares } = deps;
  const ended = new AbortController();
  const signal = AbortSignal.any([options.signal, ended.signal]);
  const space = new SpaceBudget(freeBytesOn(await statfs(partial.directory)));
  const { read, fetched } = await openInnerBlocks(deps, root, signal);
  const fetch: FetchLeaves = (only, into) => {
    const holders = shares.holders(root.toString());
    return fetcher.fetch(root, { only, into, holders, signal, onProgress: () => undefined });
  };
  const replaced = options.checkReplaced && target;
  const filler = new Download({
    ...deps,
    ...options,
    partial,
    space,
    read,
    fetch,
    replaced,
    signal,
  });
  try {
    await extractThrough(read, root, { temporary: partial.path, target }, { ...options, filler });
  } finally {
    ended.abort();
    await Promise.allSettled([fetched, filler.stopped()]);
  }
}

/** Fetches all blocks but the leaves. The reader can be used at once: it waits for those that are on their way. */
async function openInnerBlocks(
  deps: DirectGetDeps,
  root: CID,
  signal: AbortSignal,
): Promise<{ read: ReadBlock; fetched: Promise<void> }> {
  const { blocks, fetcher, shares } = deps;
  const dag = await PartialDag.open(deps, root);
  let bytes = 0;
  const fetched = fetcher
    .fetch(root, {
      links: (cid, block) => orderedLinks(cid, block).filter((link) => !isLeaf(link)),
      holders: shares.holders(root.toString()),
      signal,
      onProgress: (progress) => (bytes = progress.bytes),
    })
    .finally(() => blocks.addCachedBytes(root, bytes));
  const ended = new AbortController();
  setMaxListeners(0, ended.signal);
  void Promise.allSettled([fetched]).then(() => ended.abort()); // `read` reports a failure
  const read: ReadBlock = async (cid) => {
    signal.throwIfAborted();
    const block = await blocks.getOnArrival(cid, ended.signal);
    if (block !== undefined) return block;
    await fetched.catch((error: unknown) => {
      // A holder that was dropped for a wrong block may still send the others.
      if (!(error instanceof CoterieError && error.code === "CORRUPT")) throw error;
    });
    return dag.read(cid, signal);
  };
  return { read, fetched };
}
