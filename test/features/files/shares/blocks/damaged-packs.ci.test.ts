/** Damage in a pack costs only its own block, and a failed read not even that. */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { BlockIndex } from "../../../../../src/features/files/shares/blocks/block-index.ts";
import { keyFromCid } from "../../../../../src/features/files/transfer/cid.ts";
import {
  encodeRecordHeader,
  recordHeaderBytes,
} from "../../../../../src/features/files/shares/blocks/pack-files.ts";
import { codedError } from "../../../../support/coded-error.ts";
import { memoryStore } from "../../../../../harness/memory-store.ts";
import { BadSectors } from "../../../../../harness/shares/bad-sectors.ts";
import { damageBlock, hasIntactBlock, recordOf } from "../../../../../harness/shares/damage.ts";
import {
  type Block,
  closeBlocks,
  KiB,
  leaf,
  MiB,
  node,
  openBlocks,
} from "../../../../../harness/shares/fixture.ts";
import { blocksOfTest } from "./block-store-of-test.ts";

const { signal } = new AbortController();
const [a, b, c] = [leaf(1, 20 * KiB), leaf(2, 20 * KiB), leaf(3, 20 * KiB)] as const;

/** One pack with these blocks, all pinned. */
async function packOf(pinned: readonly Block[]) {
  const disk = await blocksOfTest({ store: memoryStore() });
  const badSectors = new BadSectors();
  onTestFinished(() => badSectors[Symbol.dispose]());
  for (const { cid } of pinned) await disk.blocks.retain(cid, "pinned");
  await disk.blocks.putMany(pinned);
  await disk.blocks.collect(signal);
  const failReads = ({ cid }: Block, code?: string): void => {
    const record = recordOf(disk, cid)!;
    badSectors.add({ ...record, from: record.from + 8 * KiB, to: record.from + 12 * KiB }, code);
  };
  const packs = (): string[] => readdirSync(join(disk.folder, "blocks"));
  return { ...disk, badSectors, failReads, packs };
}

describe("a block whose read has failed", () => {
  test.each(["EIO", "EBADMSG"])("with %s is back once the disk works", async (code) => {
    const { badSectors, blocks, failReads } = await packOf([a, b]);
    failReads(a, code);
    blocks.release(b.cid, "pinned");
    for (let round = 0; round < 2; round++) {
      await Array.fromAsync(blocks.verify(signal));
      await blocks.collect(signal);
      expect([blocks.has(a.cid), blocks.damagedBlocks]).toEqual([false, 1]);
    }
    badSectors.clear();
    expect(await Array.fromAsync(blocks.verify(signal))).toMatchObject([{ intact: true }]);
  });

  test.each(["repaired", "released"])("keeps its pack only until it is %s", async (end) => {
    const { blocks, failReads, packs } = await packOf([a]);
    failReads(a);
    expect(await blocks.get(a.cid)).toBeUndefined();
    if (end === "repaired") await blocks.putMany([a]);
    else blocks.release(a.cid, "pinned");
    await blocks.collect(signal);
    expect(packs()).toEqual(["00000002.pack"]);
  });

  test("does not come back from a pack that was given up during its read", async () => {
    const { blocks, failReads, store } = await packOf([a]);
    failReads(a);
    await blocks.get(a.cid);
    const index = new BlockIndex(store);
    const [unreadable] = index.unreadable();
    blocks.release(a.cid, "pinned");
    await blocks.collect(signal);
    index.markReadable({ ...unreadable!, links: [] });
    expect(blocks.has(a.cid)).toBe(false);
  });

  test("for want of file descriptors is not lost", async () => {
    const { blocks, failReads } = await packOf([a]);
    failReads(a, "EMFILE");
    await codedError(() => blocks.get(a.cid), "STORE_FAILED");
    expect(blocks.has(a.cid)).toBe(true);
  });

  test("is the only one that a rebuilt index lacks", async () => {
    const { failReads, folder } = await packOf([a, b, c]);
    failReads(b);
    const rebuilt = await openBlocks(folder, { store: memoryStore() });
    onTestFinished(() => closeBlocks(rebuilt));
    expect([a, b, c].map(({ cid }) => rebuilt.blocks.has(cid))).toEqual([true, false, true]);
  });
});

test("a pack is compacted around damage that no read has met", async () => {
  const [first, second] = [leaf(4, MiB), leaf(5, MiB)] as const;
  const garbage = leaf(6, MiB);
  const disk = await packOf([first, second, a, garbage]);
  for (const { cid } of [first, second]) damageBlock(disk, cid);
  disk.blocks.release(garbage.cid, "pinned");
  await disk.blocks.collect(signal);
  expect([disk.packs(), disk.blocks.damagedBlocks]).toEqual([["00000002.pack"], 2]);
  expect(hasIntactBlock(disk, a.cid)).toBe(true);
});

describe("wrong bytes under a valid checksum", () => {
  async function withWrong(block: Block) {
    const disk = await packOf([block]);
    const { path, from, to } = recordOf(disk, block.cid)!;
    const pack = readFileSync(path);
    pack[to - 1]! ^= 1;
    const bytes = pack.subarray(from + recordHeaderBytes, to);
    encodeRecordHeader(keyFromCid(block.cid), bytes).copy(pack, from);
    writeFileSync(path, pack);
    const onDamage = vi.fn();
    disk.blocks.onDamage(onDamage);
    return { ...disk, onDamage };
  }

  test("are found by a check, and leave the cache", async () => {
    const { blocks, onDamage } = await withWrong(a);
    expect(await blocks.get(a.cid)).toBeDefined();
    expect([await blocks.isIntact(a.cid), await blocks.get(a.cid)]).toEqual([false, undefined]);
    expect(onDamage).toHaveBeenCalledOnce();
  });

  test("are never taken for links", async () => {
    const directory = node([a]);
    const { blocks } = await withWrong(directory);
    expect(await blocks.get(directory.cid)).toBeUndefined();
  });
});
