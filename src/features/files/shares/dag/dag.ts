/** Walks DAGs and reads them from the blocks on this node. */
import { CID } from "multiformats/cid";
import { CoterieError, type ErrorCode } from "../../../../core/errors.ts";
import type { BlockStore } from "../blocks/block-store.ts";
import { isLeaf, keyFromString, keyString, orderedLinks } from "../../transfer/cid.ts";
import { fileLimits } from "../limits.ts";
import { transferLimits } from "../../transfer/limits.ts";
import { type ReadBlock, tooDeep } from "./unixfs.ts";

export type DagBlock = { readonly cid: CID; readonly bytes: Uint8Array };

/**
 * Yields the blocks of a DAG, parents before children, in the order of the links, with their CIDs as in the links (version 0
 * or 1). Inner blocks come once for each such CID, however often they are linked, so that the walk ends soon on any DAG. Only
 * a limited number of leaves is remembered: one may come again. Throws `BAD_DAG` for a DAG that is too deep or has too many
 * inner blocks.
 */
export async function* walkDag(
  read: ReadBlock,
  root: CID,
  signal: AbortSignal,
  /** Leaves for which it returns false are neither read nor yielded. */
  wantsLeaf: (cid: CID) => boolean = () => true,
): AsyncGenerator<DagBlock> {
  const seen = new Set<string>();
  const leaves = new Set<string>();
  // binary CIDs as strings, which take the least memory
  const stack: { readonly links: readonly string[]; next: number }[] = [
    { links: [keyString(root.bytes)], next: 0 },
  ];
  for (let top = stack.at(-1); top !== undefined; top = stack.at(-1)) {
    const link = top.links[top.next++];
    if (link === undefined) {
      stack.pop();
      continue;
    }
    const cid = CID.decode(keyFromString(link));
    const known = isLeaf(cid) ? leaves : seen;
    if (known.has(link)) continue;
    if (isLeaf(cid) && leaves.size >= fileLimits.walkLeavesRemembered) leaves.clear();
    known.add(link);
    if (seen.size > transferLimits.dagNodesMax)
      throw tooMany(transferLimits.dagNodesMax, "inner blocks");
    if (isLeaf(cid) && !wantsLeaf(cid)) continue;
    const bytes = await read(cid, signal);
    yield { cid, bytes };
    if (isLeaf(cid)) continue;
    const links = new Set(orderedLinks(cid, bytes).map((linked) => keyString(linked.bytes)));
    stack.push({ links: [...links], next: 0 });
    if (stack.length > fileLimits.dagDepthMax) throw tooDeep(fileLimits.dagDepthMax);
    const held = stack.reduce((sum, level) => sum + level.links.length, 0);
    if (held > fileLimits.walkLinksHeld)
      throw tooMany(fileLimits.walkLinksHeld, "links on one path");
  }
}

function tooMany(max: number, what: string): CoterieError {
  return new CoterieError("BAD_DAG", `the DAG has more than ${max} ${what}`);
}

/** Reads DAGs without asking other members. */
export class OfflineDag {
  readonly #blocks: Pick<BlockStore, "get" | "lengthOf">;

  constructor(blocks: Pick<BlockStore, "get" | "lengthOf">) {
    this.#blocks = blocks;
  }

  /** Rejects with `NOT_FOUND` if the block is not on this node. */
  readonly read: ReadBlock = async (cid, signal) => {
    const bytes = await this.#blocks.get(cid, signal);
    if (bytes === undefined) throw missingBlockError(cid);
    return bytes;
  };

  /** True if all blocks are on this node. Leaves are looked up in the index and not read. */
  async isWhole(root: CID, signal: AbortSignal): Promise<boolean> {
    try {
      await this.sizeOf(root, signal);
      return true;
    } catch (error) {
      if (error instanceof CoterieError && error.code === "NOT_FOUND") return false;
      throw error;
    }
  }

  /** Size of all blocks in bytes. Rejects with `NOT_FOUND` if one is not on this node. */
  async sizeOf(root: CID, signal: AbortSignal): Promise<number> {
    let bytes = 0;
    const countLeaf = (cid: CID): boolean => {
      const length = this.#blocks.lengthOf(cid);
      if (length === undefined) throw missingBlockError(cid);
      bytes += length;
      return false;
    };
    for await (const block of walkDag(this.read, root, signal, countLeaf))
      bytes += block.bytes.length;
    return bytes;
  }
}

/** The codes of a fetch for which no member had a block, sent it intact, or answered. */
const unavailableCodes: readonly ErrorCode[] = [
  "NOT_FOUND",
  "CORRUPT",
  "UNREACHABLE",
  "TIMEOUT",
  "REFUSED",
  "OVERLOADED",
];

/** True if a read has failed for want of its block, so that other blocks may still be read. */
export function isUnavailable(error: unknown): error is CoterieError {
  return error instanceof CoterieError && unavailableCodes.includes(error.code);
}

function missingBlockError(cid: CID): CoterieError {
  return new CoterieError("NOT_FOUND", `block ${cid.toString()} is not on this node`, {
    hint: `find out why with: coterie share diag ${cid.toString()}`,
  });
}
