/** Reads parts of a DAG, and fetches only their blocks. These stay cached under the root until the quota needs the space. */
import { setMaxListeners } from "node:events";
import type { CID } from "multiformats/cid";
import type { Hasher } from "../../../core/ports.ts";
import { isOnlyCached } from "./blocks/block-index.ts";
import { OfflineDag } from "./dag/dag.ts";
import { freeSpaceOf } from "./copies/free-space.ts";
import { fileLimits } from "./limits.ts";
import type { OnlineDagDeps } from "./online-dag.ts";
import { type FileNode, type FileRange, leavesIn, type ReadBlock, readFile } from "./dag/unixfs.ts";

type PartialDagDeps = OnlineDagDeps & { readonly hasher: Hasher };

/** A part of a file. Its blocks may still be on their way, and are not collected until it is released. */
type Window = {
  readonly offset: number;
  readonly length: number;
  readonly fetched: Promise<void>;
  readonly read: ReadBlock;
  release(): void;
};

export class PartialDag {
  readonly root: CID;
  readonly #deps: PartialDagDeps;
  readonly #offline: OfflineDag;

  private constructor(deps: PartialDagDeps, root: CID) {
    this.root = root;
    this.#deps = deps;
    this.#offline = new OfflineDag(deps.blocks);
  }

  static async open(deps: PartialDagDeps, root: CID): Promise<PartialDag> {
    const { reasons = [] } = deps.blocks.root(root) ?? {};
    if (reasons.every((reason) => reason === "cached")) await deps.blocks.retain(root, "cached");
    return new PartialDag(deps, root);
  }

  readonly read: ReadBlock = async (cid, signal) => {
    const bytes = await this.#deps.blocks.get(cid, signal);
    if (bytes !== undefined) return bytes;
    using _ = this.#deps.blocks.session();
    await this.fetch([cid], signal);
    return await this.#offline.read(cid, signal);
  };

  /** Those that are missing, in one transfer. */
  async fetch(cids: readonly CID[], signal: AbortSignal): Promise<void> {
    const { blocks, fetcher, shares } = this.#deps;
    const only = cids.filter((cid) => !blocks.has(cid));
    if (only.length === 0) return;
    const holders = shares.holders(this.root.toString());
    let fetched = 0;
    try {
      await fetcher.fetch(this.root, {
        only,
        holders,
        signal,
        onProgress: ({ bytes }) => (fetched = bytes),
      });
    } finally {
      blocks.addCachedBytes(this.root, fetched);
    }
  }

  /** Each window is fetched while the one before is read. They start small, since a player that seeks drops most requests early. */
  async *readFile(
    file: FileNode,
    outer: AbortSignal,
    range: FileRange = {},
  ): AsyncGenerator<Uint8Array> {
    const { offset = 0, length = file.size - offset } = range;
    const ended = new AbortController();
    const signal = AbortSignal.any([outer, ended.signal]);
    const { first, max } = fileLimits.readAheadBytes;
    const roomBytes = Math.max(first, Math.floor(freeSpaceOf(this.#deps.blocks.usage()).free / 8));
    const after = (last?: Window): Window => {
      const from = last === undefined ? offset : last.offset + last.length;
      const size = Math.min(
        last === undefined ? first : 2 * last.length,
        max,
        roomBytes,
        offset + length - from,
      );
      return this.#window(file, { offset: from, length: size }, last?.fetched, signal);
    };
    const windows = [after()];
    try {
      for (let now = windows[0]!; now.length > 0; now = windows[0]!) {
        windows.push(after(now));
        yield* readFile(now.read, file, signal, {
          ...range,
          offset: now.offset,
          length: now.length,
        });
        await now.fetched;
        windows.shift()!.release();
      }
    } finally {
      ended.abort();
      for (const window of windows) window.release();
    }
  }

  /** Records it if all blocks of a cached DAG have arrived. */
  async noteIfWhole(signal: AbortSignal): Promise<void> {
    const { root } = this;
    const isPartial = (): boolean => {
      const row = this.#deps.blocks.root(root);
      return row?.complete === false && isOnlyCached(row);
    };
    if (!isPartial() || !(await this.#offline.isWhole(root, signal))) return;
    const bytes = await this.#offline.sizeOf(root, signal);
    if (isPartial()) await this.#deps.blocks.retain(root, "cached", { whole: true, bytes });
  }

  #window(
    file: FileNode,
    range: Pick<Window, "offset" | "length">,
    before: Promise<void> | undefined,
    signal: AbortSignal,
  ): Window {
    const { blocks, hasher } = this.#deps;
    const settled = new AbortController();
    setMaxListeners(0, settled.signal);
    let session: Disposable | undefined;
    const fetch = async (): Promise<void> => {
      await before;
      const leaves = range.length === 0 ? [] : await leavesIn(this.read, file, signal, range);
      if (leaves.every((cid) => blocks.has(cid))) return;
      signal.throwIfAborted();
      session = blocks.session();
      await this.fetch(leaves, signal);
    };
    const fetched = fetch();
    void Promise.allSettled([fetched]).then(() => settled.abort()); // `read` reports a failure
    const read: ReadBlock = async (cid) =>
      (await blocks.getOnArrival(cid, settled.signal, hasher)) ??
      fetched.then(() => this.read(cid, signal));
    return { ...range, fetched, read, release: () => session?.[Symbol.dispose]() };
  }
}
