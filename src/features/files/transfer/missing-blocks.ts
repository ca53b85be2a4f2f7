/**
 * Finds the blocks of a DAG that are missing on this node, depth first. Nodes that are here are read and their links
 * followed, so an interrupted transfer continues where it was. Each node is followed once, however often it is linked.
 *
 * Memory: one hash for each node (not for each leaf), and the links that wait. At most `dagNodesAtOnceMax` nodes are open at
 * the same time, so the nodes of a wide DAG are not fetched long before its leaves.
 */
import type { CID } from "multiformats/cid";
import { bytesKey } from "../../../core/codec.ts";
import { CoterieError } from "../../../core/errors.ts";
import { type Blocks, isLeaf, orderedLinks } from "./cid.ts";
import { transferLimits } from "./limits.ts";
import { checkVerifiable, inlineBytes } from "./verify.ts";

export type LinkSelector = (cid: CID, bytes: Uint8Array) => readonly CID[];

export type MissingBlocksDeps = {
  readonly blocks: Blocks;
  /** Selects the links to follow; all by default. */
  readonly links?: LinkSelector;
  readonly signal: AbortSignal;
  /** Called when a local node has been read, after which there may be more to take, or could not be read. */
  onRead(error: unknown): void;
};

export class MissingBlocks {
  readonly #deps: MissingBlocksDeps;
  readonly #links: LinkSelector;
  /** The next block is at the end. */
  readonly #stack: CID[];
  /** Taken and not stored yet. */
  readonly #taken = new Set<string>();
  readonly #nodes = new Set<string>();
  #open = 0;

  constructor(roots: readonly CID[], deps: MissingBlocksDeps) {
    this.#deps = deps;
    this.#links = deps.links ?? orderedLinks;
    this.#stack = roots.toReversed();
  }

  get isDone(): boolean {
    return this.#stack.length === 0 && this.#taken.size === 0 && this.#open === 0;
  }

  /** The next missing block; undefined if there is none, or none before others have arrived. Throws like `orderedLinks`. */
  take(): CID | undefined {
    for (;;) {
      const cid = this.#stack.pop();
      if (cid === undefined) return undefined;
      checkVerifiable(cid);
      const key = cidMapKey(cid);
      if (isLeaf(cid)) {
        if (this.#taken.has(key) || this.#isHere(cid)) continue;
      } else {
        if (this.#nodes.has(key)) continue;
        if (this.#open >= transferLimits.dagNodesAtOnceMax) {
          this.#stack.push(cid);
          return undefined;
        }
        this.#begin(key);
        if (this.#isHere(cid)) {
          void this.#read(cid);
          continue;
        }
      }
      this.#taken.add(key);
      return cid;
    }
  }

  /** Follows the links of a verified block. Throws like `orderedLinks`. */
  received(cid: CID, bytes: Uint8Array): void {
    if (!isLeaf(cid)) this.#follow(cid, bytes);
  }

  stored(cid: CID): void {
    this.#taken.delete(cidMapKey(cid));
  }

  /**
   * Gives up a block that was taken, and with it the blocks that only it links.
   * @internal
   */
  skip(cid: CID): void {
    this.stored(cid);
    if (!isLeaf(cid)) this.#open--;
  }

  #isHere(cid: CID): boolean {
    return inlineBytes(cid) !== undefined || this.#deps.blocks.claim(cid);
  }

  #begin(key: string): void {
    if (this.#nodes.size >= transferLimits.dagNodesMax) {
      throw new CoterieError(
        "TOO_LARGE",
        `the DAG has more than ${transferLimits.dagNodesMax} nodes`,
      );
    }
    this.#nodes.add(key);
    this.#open++;
  }

  async #read(cid: CID): Promise<void> {
    const { blocks, signal, onRead } = this.#deps;
    try {
      const bytes = inlineBytes(cid) ?? (await blocks.get(cid, signal));
      if (bytes !== undefined) {
        this.#follow(cid, bytes);
      } else {
        // evicted since it was looked up
        this.#open--;
        this.#nodes.delete(cidMapKey(cid));
        this.#stack.push(cid);
      }
      onRead(undefined);
    } catch (error) {
      onRead(error);
    }
  }

  #follow(cid: CID, bytes: Uint8Array): void {
    const links = this.#links(cid, bytes);
    if (this.#stack.length + links.length > transferLimits.dagFrontierMax) {
      throw new CoterieError("TOO_LARGE", "the DAG has too many links at once");
    }
    this.#open--;
    for (const link of links.toReversed()) this.#stack.push(link);
  }
}

/** With the codec, since it decides whether the bytes have links. */
export function cidMapKey(cid: CID): string {
  return `${cid.code} ${bytesKey(cid.multihash.bytes)}`;
}
