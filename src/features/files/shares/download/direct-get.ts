/**
 * `share get` on a node that keeps no copy. Only the DAG's inner blocks are cached in the block store. Its leaves, which are the
 * content of the files, go from other members straight into a partial target.
 */
import { setMaxListeners } from "node:events";
import { statfs } from "node:fs/promises";
import { resolve } from "node:path";
import type { CID } from "multiformats/cid";
import { CoterieError, quotePath } from "../../../../core/errors.ts";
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
import { PartialTarget } from "./partial-target.ts";
import type { SameFiles } from "./same-files.ts";
import type { FetchLeaves } from "./wanted-leaves.ts";

type DirectGetDeps = OnlineDagDeps & {
  readonly candidates: Pick<AllocationCandidates, "self">;
  readonly clock: Clock;
  readonly hasher: Hasher;
};

type DirectGetOptions = ExtractOptions & { readonly sameFiles: SameFiles };

/** As `extract`, but a failure leaves what has arrived beside the path, and the next call continues with it. */
export async function getDirectly(
  deps: DirectGetDeps,
  root: CID,
  path: string,
  options: DirectGetOptions,
): Promise<void> {
  const target = resolve(path);
  const asCoded = (error: unknown): CoterieError => pathError("write", target, error, "BAD_FILE");
  const partial = await PartialTarget.open(target, deps.candidates.self, options.signal).catch(
    (error: unknown) => {
      throw asCoded(error);
    },
  );
  const session = deps.blocks.session();
  try {
    // Another download may have created it while this one waited.
    if (options.checkReplaced === undefined) await checkPathFree(target);
    await download(deps, root, { partial, target }, options);
    partial.hasContent = false;
  } catch (error) {
    throw partial.hasContent ? withPartialHint(asCoded(error), partial) : asCoded(error);
  } finally {
    session[Symbol.dispose]();
    await partial.close();
  }
}

async function download(
  deps: DirectGetDeps,
  root: CID,
  { partial, target }: { readonly partial: PartialTarget; readonly target: string },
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

function withPartialHint(cause: CoterieError, { directory }: PartialTarget): CoterieError {
  const kept = `the next get to this path continues from ${quotePath(directory)}; delete that to give up`;
  const hint = cause.hint === undefined ? kept : `${cause.hint}; ${kept}`;
  return new CoterieError(cause.code, cause.message, { cause, hint });
}
