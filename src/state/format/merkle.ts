/**
 * Binary Merkle tree over the entry hashes of a batch. The number of leaves determines its shape: a tree of n > 1 leaves is
 * split at the largest power of two below n (RFC 6962, section 2.1). Leaves and inner nodes are hashed with different tags,
 * so that neither can be mistaken for the other.
 *
 * A pruned tree contains only some of the leaves. Every largest subtree without any of them is replaced by its hash. The
 * hashes are listed in pre-order, without positions, because these follow from the number of leaves and the set of leaves
 * that are present.
 */
import { badFormat, concatBytes } from "../../core/codec.ts";
import { domainTag, sha256 } from "../../core/identity.ts";
import { hashBytes } from "../../core/ids.ts";

const nodeTag = domainTag("coterie/node");

/** Reused for every node, since hashing takes most of the time of a batch. */
const nodeMessage = concatBytes(nodeTag, new Uint8Array(2 * hashBytes));

function nodeHash(left: Uint8Array, right: Uint8Array): Uint8Array {
  nodeMessage.set(left, nodeTag.length);
  nodeMessage.set(right, nodeTag.length + hashBytes);
  return sha256(nodeMessage);
}

function splitPoint(count: number): number {
  let half = 1;
  while (half * 2 < count) half *= 2;
  return half;
}

/** A set of leaf indexes, one bit each, least significant bit first. */
export class LeafSet {
  readonly bits: Uint8Array;
  readonly count: number;

  constructor(count: number, bits: Uint8Array = new Uint8Array(Math.ceil(count / 8))) {
    this.count = count;
    this.bits = bits;
  }

  static all(count: number): LeafSet {
    const set = new LeafSet(count);
    for (let index = 0; index < count; index++) set.add(index);
    return set;
  }

  /** Throws `BAD_FORMAT` if bits beyond the count are set. */
  static decode(count: number, bytes: Uint8Array): LeafSet {
    const set = new LeafSet(count, new Uint8Array(bytes)); // a Buffer's slice() is no copy
    if (count % 8 !== 0 && bytes[bytes.length - 1]! >> (count % 8) !== 0) {
      badFormat("leaf set names leaves that are not there");
    }
    return set;
  }

  has(index: number): boolean {
    return (this.bits[index >> 3]! & (1 << (index & 7))) !== 0;
  }

  add(index: number): void {
    this.bits[index >> 3]! |= 1 << (index & 7);
  }

  remove(index: number): void {
    this.bits[index >> 3]! &= ~(1 << (index & 7));
  }

  hasAny(from: number, count: number): boolean {
    for (let index = from; index < from + count; index++) if (this.has(index)) return true;
    return false;
  }

  get size(): number {
    let size = 0;
    for (let index = 0; index < this.count; index++) if (this.has(index)) size++;
    return size;
  }

  *[Symbol.iterator](): Generator<number> {
    for (let index = 0; index < this.count; index++) if (this.has(index)) yield index;
  }
}

type TreeNode = { readonly hash: Uint8Array; readonly children?: readonly [TreeNode, TreeNode] };

/** A tree of which only some leaves are known, see above. */
export class PrunedTree {
  readonly count: number;
  readonly #root: TreeNode;

  private constructor(count: number, root: TreeNode) {
    this.count = count;
    this.#root = root;
  }

  /**
   * Builds a tree from its known leaves and the hashes of the other subtrees. `leafAt` returns the hash of a known leaf,
   * `nextHash` the next subtree hash in pre-order.
   */
  static build(
    known: LeafSet,
    leafAt: (index: number) => Uint8Array,
    nextHash: () => Uint8Array,
  ): PrunedTree {
    const grow = (from: number, count: number): TreeNode => {
      if (!known.hasAny(from, count)) return { hash: nextHash() };
      if (count === 1) return { hash: leafAt(from) };
      const half = splitPoint(count);
      const left = grow(from, half);
      const right = grow(from + half, count - half);
      return { hash: nodeHash(left.hash, right.hash), children: [left, right] };
    };
    return new PrunedTree(known.count, grow(0, known.count));
  }

  get root(): Uint8Array {
    return this.#root.hash;
  }

  /** Returns the subtree hashes for a tree with only the leaves in `known`, which must be known here. */
  prune(known: LeafSet): Uint8Array[] {
    const hashes: Uint8Array[] = [];
    const walk = (node: TreeNode, from: number, count: number): void => {
      if (!known.hasAny(from, count)) {
        hashes.push(node.hash);
      } else if (count > 1 && node.children !== undefined) {
        const half = splitPoint(count);
        walk(node.children[0], from, half);
        walk(node.children[1], from + half, count - half);
      }
    };
    walk(this.#root, 0, this.count);
    return hashes;
  }

  /** Returns the hash of a leaf; undefined if it is not known. */
  leaf(index: number): Uint8Array | undefined {
    let node = this.#root;
    let from = 0;
    let count = this.count;
    while (count > 1) {
      if (node.children === undefined) return undefined;
      const half = splitPoint(count);
      if (index < from + half) {
        node = node.children[0];
        count = half;
      } else {
        node = node.children[1];
        from += half;
        count -= half;
      }
    }
    return node.hash;
  }
}
