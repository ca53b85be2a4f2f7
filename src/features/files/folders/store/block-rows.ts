/** Finds blocks in the user's files and in history. The rows of hash lists and of mergeable text hold the bytes themselves. */
import { BinaryReader, BinaryWriter, decodeUtf8 } from "../../../../core/codec.ts";
import type { RangeOptions, Store } from "../../../../core/ports.ts";
import { prefixEnd } from "../../../../state/storage/tables.ts";
import {
  blocksOf,
  type Content,
  type HeldBlock,
  levelSizes,
  parseHashList,
} from "../model/content.ts";
import { folderTables } from "./json-table.ts";

/** One version that this node has or had at a path. */
type Holder = { readonly path: string; readonly id: number };
type Holding = Holder & { readonly block: HeldBlock };

/** A block that very many files share is looked for in this many. */
export const holdersMax = 8;
const offsetAt = 1 + 32;

export class BlockRows {
  readonly #store: Store;
  readonly #chunkBytes: number;

  constructor(store: Store, chunkBytes: number) {
    this.#store = store;
    this.#chunkBytes = chunkBytes;
  }

  /** Some of the versions that have the block. A hidden one only costs a download, so this read needs no proof of absence. */
  find(hash: string): Holding[] {
    return [...this.holders(hash, { limit: holdersMax, mayMiss: true })];
  }

  /** @internal The versions that have the block, the latest first. */
  *holders(
    hash: string,
    options: Pick<RangeOptions, "limit" | "mayMiss"> = {},
  ): Generator<Holding> {
    const from = prefixOf(hash).finish();
    for (const { key, value } of this.#store.range({ from, to: prefixEnd(from), ...options })) {
      const reader = new BinaryReader(key.subarray(offsetAt));
      const id = lastId - reader.u48();
      yield { id, path: decodeUtf8(reader.bytes(reader.remaining)), block: blockOf(hash, value) };
    }
  }

  /** All blocks that are recorded for a version. */
  of(holder: Holder, content: Content): HeldBlock[] {
    if (content.kind !== "file") return [];
    const levels: HeldBlock[][] = [];
    for (const size of levelSizes(content.size, this.#chunkBytes)) {
      const list = levels.at(-1)?.flatMap(({ bytes }) => (bytes ? parseHashList(bytes) : []));
      const blocks = blocksOf(list ?? [content.hash], size, this.#chunkBytes);
      const recorded = blocks.flatMap((block) => {
        const row = this.#store.get(keyOf(block.hash, holder));
        return row === undefined ? [] : { ...blockOf(block.hash, row), ...block };
      });
      levels.push(recorded);
    }
    return levels.flat();
  }

  add(holder: Holder, blocks: readonly HeldBlock[]): void {
    this.#store.transaction((tx) => {
      // lists come first and are written last, in case a chunk of the file equals one
      for (const { hash, offset, length, bytes } of blocks.toReversed()) {
        const row = new BinaryWriter().u48(offset).u32(length);
        tx.put(keyOf(hash, holder), (bytes === undefined ? row : row.bytes(bytes)).finish());
      }
    });
  }

  remove(holder: Holder, blocks: readonly HeldBlock[]): void {
    this.#store.transaction((tx) => {
      for (const { hash } of blocks) tx.remove(keyOf(hash, holder));
    });
  }
}

/** Ids are counted down from here in keys, so that the latest holders come first. */
const lastId = 2 ** 48 - 1;

const prefixOf = (hash: string): BinaryWriter =>
  new BinaryWriter().u8(folderTables.blocks).bytes(Buffer.from(hash, "hex"));

const keyOf = (hash: string, { path, id }: Holder): Uint8Array =>
  prefixOf(hash)
    .u48(lastId - id)
    .text(path)
    .finish();

function blockOf(hash: string, row: Uint8Array): HeldBlock {
  const reader = new BinaryReader(row);
  const block = { hash, offset: reader.u48(), length: reader.u32() };
  return reader.remaining === block.length
    ? { ...block, bytes: reader.bytes(block.length) }
    : block;
}
