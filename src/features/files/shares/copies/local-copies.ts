/** Checks this node's own copies. A copy is *whole* if no block is known to be lost, and *intact* if all have just been read. */
import type { CID } from "multiformats/cid";
import QuickLRU from "quick-lru";
import { createYielder } from "../../../../core/concurrency.ts";
import { CoterieError, toCoterieError } from "../../../../core/errors.ts";
import type { Clock } from "../../../../core/ports.ts";
import type { BlockStore } from "../blocks/block-store.ts";
import { isLeaf, keyString } from "../../transfer/cid.ts";
import { OfflineDag, walkDag } from "../dag/dag.ts";
import { fileLimits } from "../limits.ts";
import type { ReadBlock } from "../dag/unixfs.ts";
import { isWholeOnDisk } from "../dag/whole-on-disk.ts";

type LocalCopiesDeps = { readonly blocks: BlockStore; readonly clock: Clock };

/** Valid until the block store finds more damage, or the root is fetched again. */
type Walk = { readonly version: string; readonly isWhole: Promise<boolean> };

const noBytes = new Uint8Array(0);

export function damagedCopyError(root: CID): CoterieError {
  return new CoterieError("CORRUPT", `this node's copy of ${root.toString()} is damaged`, {
    hint: "run the command again to repair it",
  });
}

export class LocalCopies {
  readonly #deps: LocalCopiesDeps;
  readonly #walks = new QuickLRU<string, Walk>({ maxSize: fileLimits.copyResultsMax });
  readonly #stopped = new AbortController();

  constructor(deps: LocalCopiesDeps) {
    this.#deps = deps;
  }

  /** A root stays marked as complete when a read finds a damaged block. A long walk outlives its caller, and serves the next. */
  isWhole(cid: CID): Promise<boolean> {
    const { blocks } = this.#deps;
    const root = cid.toString();
    const version = `${blocks.damagedBlocks} ${blocks.root(cid)?.usedAt}`;
    const last = this.#walks.get(root);
    if (last?.version === version) return last.isWhole;
    const isWhole = isWholeOnDisk(this.#deps, cid, this.#stopped.signal);
    this.#walks.set(root, { version, isWhole });
    const forget = (): boolean => this.#walks.delete(root);
    isWhole.then((is) => is || forget(), forget); // a read may repair it
    return isWhole;
  }

  /** Reads every block from its pack. Damaged ones leave the index, so that they can be fetched again. */
  isIntact(root: CID, signal: AbortSignal): Promise<boolean> {
    return this.#verify(root, new Set(), signal);
  }

  /**
   * As `isIntact`, before an earlier version is dropped for this root. The blocks that both use are
   * stored once and stay, so only the changes are read.
   */
  async canReplace(root: CID, earlier: CID, signal: AbortSignal): Promise<boolean> {
    const common = new Set<string>();
    await this.#visit(earlier, signal, async (cid) => {
      if (common.size < fileLimits.commonBlocksMax) common.add(keyString(cid.bytes));
    });
    return this.#verify(root, common, signal);
  }

  stop(): void {
    this.#stopped.abort();
  }

  async #verify(root: CID, skipped: ReadonlySet<string>, signal: AbortSignal): Promise<boolean> {
    const { blocks } = this.#deps;
    await blocks.commit();
    let isIntact = true;
    await this.#visit(root, signal, async (cid) => {
      const isSkipped = skipped.has(keyString(cid.bytes)) && blocks.lengthOnDisk(cid) !== undefined;
      if (!isSkipped && !(await blocks.isIntact(cid))) isIntact = false;
    });
    return isIntact && (await isWholeOnDisk(this.#deps, root, signal));
  }

  /** Visits the blocks under a root one at a time, up to the first inner block that is missing. */
  async #visit(root: CID, signal: AbortSignal, visit: (cid: CID) => Promise<void>): Promise<void> {
    const breathe = createYielder(this.#deps.clock);
    const offline = new OfflineDag(this.#deps.blocks);
    const readInner: ReadBlock = async (cid) => (isLeaf(cid) ? noBytes : offline.read(cid, signal));
    try {
      for await (const { cid } of walkDag(readInner, root, signal)) {
        await breathe();
        signal.throwIfAborted();
        await visit(cid);
      }
    } catch (error) {
      if (toCoterieError(error).code !== "NOT_FOUND") throw error;
    }
  }
}
