/** Reads DAGs and fetches what is missing or damaged on this node from other members. */
import { setMaxListeners } from "node:events";
import type { CID } from "multiformats/cid";
import PQueue from "p-queue";
import { CoterieError } from "../../../core/errors.ts";
import type { PeerId } from "../../../core/ports.ts";
import type { BlockStore } from "./blocks/block-store.ts";
import type { RetentionReason } from "./blocks/index-rows.ts";
import { isUnavailable, OfflineDag } from "./dag/dag.ts";
import { freeSpaceOf } from "./copies/free-space.ts";
import { quotaAdvice } from "./limits.ts";
import type { ShareState } from "./share-state.ts";
import type { DagFetcher } from "../transfer/transfer.ts";
import type { ReadBlock } from "./dag/unixfs.ts";

export type OnlineDagDeps = {
  readonly blocks: BlockStore;
  readonly shares: Pick<ShareState, "holders">;
  readonly fetcher: DagFetcher;
};

export type OpenDagOptions = {
  readonly signal: AbortSignal;
  /** Called with the number of bytes fetched so far, whenever blocks were stored. */
  readonly onFetched?: (bytes: number) => void;
  /** Why this node keeps the DAG; `cached` by default. */
  readonly reason?: RetentionReason;
  /** Size in bytes if known. Too large a DAG is then refused before anything is fetched. */
  readonly bytes?: number | undefined;
  /** Members that are asked first, before those that report a copy of a share. */
  readonly holders?: readonly PeerId[];
};

/** A fetch that has failed, and the block store's count of damaged blocks before it. */
type FailedFetch = { readonly error: unknown; readonly damagedBlocks: number };

export class OnlineDag {
  readonly #deps: OnlineDagDeps;
  readonly #offline: OfflineDag;
  /** A root appears once for each call that completes it. */
  readonly #completing: CID[] = [];

  constructor(deps: OnlineDagDeps) {
    this.#deps = deps;
    this.#offline = new OfflineDag(deps.blocks);
  }

  /** True while `open` fetches the DAG into the block store. */
  isCompleting(root: CID): boolean {
    return this.#completing.some((each) => each.equals(root));
  }

  /** Resolves when all blocks are on this node, and returns a reader that also repairs blocks found damaged later. */
  async open(root: CID, options: OpenDagOptions): Promise<ReadBlock> {
    const { reason = "cached" } = options;
    const { blocks } = this.#deps;
    using _ = blocks.session();
    const row = blocks.root(root);
    const isNeeded = row?.reasons.some((one) => one !== "cached") === true;
    if (row?.complete === true && (reason !== "cached" || !isNeeded)) {
      await blocks.retain(root, reason); // a cached DAG is marked as used now
    }
    // a cached DAG may have been evicted meanwhile
    if (blocks.root(root)?.complete !== true) {
      const wasCached = row?.reasons.includes("cached") === true;
      this.#completing.push(root);
      await this.#complete(root, isNeeded, options).finally(() => {
        this.#completing.splice(this.#completing.indexOf(root), 1);
        // Reading a damaged copy must not keep its space after its removal.
        if (isNeeded && !wasCached) blocks.release(root, "cached");
      });
      if (reason !== "cached" && !wasCached) blocks.release(root, "cached");
    }
    return this.#repairingReader(root, options);
  }

  /**
   * As `open`, with a reader that can be used at once: it waits for blocks that are still being fetched. If some are unavailable,
   * only their reads fail.
   */
  openEarly(root: CID, options: OpenDagOptions): { read: ReadBlock; whole: Promise<ReadBlock> } {
    const { damagedBlocks } = this.#deps.blocks;
    const whole = this.open(root, options).catch((error: unknown) => {
      if (!isUnavailable(error)) throw error;
      // A holder that was dropped for a wrong block has checked it by now, and may send the others.
      const failed = error.code === "CORRUPT" ? undefined : { error, damagedBlocks };
      return this.#repairingReader(root, options, failed);
    });
    const ended = new AbortController();
    setMaxListeners(0, ended.signal);
    void Promise.allSettled([whole]).then(() => ended.abort()); // `read` reports a failure
    const read: ReadBlock = async (cid, signal) => {
      signal.throwIfAborted();
      return (
        (await this.#deps.blocks.getOnArrival(cid, ended.signal)) ?? (await whole)(cid, signal)
      );
    };
    return { read, whole };
  }

  async #complete(root: CID, isNeeded: boolean, options: OpenDagOptions): Promise<void> {
    const { bytes, reason = "cached", signal } = options;
    const { blocks } = this.#deps;
    // before looking for its blocks, which may be garbage until then; what remains of a failed fetch may be evicted
    await blocks.retain(root, "cached");
    if (!(await this.#offline.isWhole(root, signal))) {
      // the blocks of a needed DAG that are here already count as used
      if (bytes !== undefined && !isNeeded) checkFreeSpace(bytes, blocks);
      await this.#fetch(root, root, options);
    }
    await blocks.retain(root, reason, {
      whole: true,
      bytes: await this.#offline.sizeOf(root, signal),
    });
  }

  /** One fetch repairs all that is known to be lost. If it fails, only new damage is worth another, since each may take long. */
  #repairingReader(root: CID, { holders = [] }: OpenDagOptions, failed?: FailedFetch): ReadBlock {
    const { blocks } = this.#deps;
    const repairs = new PQueue({ concurrency: 1 });
    const repair = async (cid: CID, signal: AbortSignal): Promise<void> => {
      if (blocks.has(cid) || failed?.damagedBlocks === blocks.damagedBlocks) return;
      // A DAG that was evicted has no room as a whole.
      if (blocks.root(root) === undefined) return this.#fetch(cid, root, { holders, signal });
      await blocks.verifySuspects(signal);
      const { damagedBlocks } = blocks;
      await this.#fetch(root, root, { holders, signal }).catch((error: unknown) => {
        failed = { error, damagedBlocks };
      });
    };
    return async (cid, signal) => {
      const bytes = await blocks.get(cid, signal);
      if (bytes !== undefined) return bytes;
      await repairs.add(() => repair(cid, signal));
      if (failed !== undefined && !blocks.has(cid)) throw failed.error;
      return this.#offline.read(cid, signal);
    };
  }

  /** Fetches the DAG under `cid`, which is `root` or a part of it. */
  #fetch(cid: CID, root: CID, { holders = [], onFetched, signal }: OpenDagOptions): Promise<void> {
    const { fetcher, shares } = this.#deps;
    return fetcher.fetch(cid, {
      holders: [...holders, ...shares.holders(root.toString())],
      signal,
      onProgress: ({ bytes }) => onFetched?.(bytes),
    });
  }
}

/** Throws `FILES_QUOTA`. */
function checkFreeSpace(bytes: number, blocks: Pick<BlockStore, "usage">): void {
  const { free } = freeSpaceOf(blocks.usage());
  if (bytes <= free) return;
  const [size, available] = [bytes, free].map((count) => Math.floor(count / 2 ** 20));
  throw new CoterieError(
    "FILES_QUOTA",
    `the share has ${size} MiB, but only ${available} MiB of files.quota are free`,
    { hint: quotaAdvice },
  );
}
