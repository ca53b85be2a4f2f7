/** The block store where rows are missing: not written yet, removed with a lost block, or lost themselves. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { afterEach, expect, test, vi } from "vitest";
import { BlockIndex } from "../../../../../src/features/files/shares/blocks/block-index.ts";
import { keyFromCid } from "../../../../../src/features/files/transfer/cid.ts";
import { PackFiles } from "../../../../../src/features/files/shares/blocks/pack-files.ts";
import { PackLog } from "../../../../../src/features/files/shares/blocks/pack-log.ts";
import { memoryStore } from "../../../../../harness/memory-store.ts";
import { damageBlock, hasIntactBlock } from "../../../../../harness/shares/damage.ts";
import { KiB, leaf, node } from "../../../../../harness/shares/fixture.ts";
import { blocksOfTest } from "./block-store-of-test.ts";

const { signal } = new AbortController();
const [a, b] = [leaf(1), leaf(2)] as const;
const failure = new Error("input/output error");

afterEach(() => void vi.restoreAllMocks());

test("collection goes on after a lost block was released", async () => {
  const disk = await blocksOfTest({ store: memoryStore() });
  const { blocks } = disk;
  const [session, empty] = [blocks.session(), node([], Uint8Array.of(1))];
  await blocks.putMany([empty, a]);
  await blocks.retain(empty.cid, "pinned");
  damageBlock(disk, empty.cid);
  expect(await blocks.isIntact(empty.cid)).toBe(false);
  blocks.release(empty.cid, "pinned");
  session[Symbol.dispose]();
  await blocks.collect(signal);
  expect(blocks.usage().liveBytes).toBe(0);
});

test("a link that was never counted takes no reference away", () => {
  const index = new BlockIndex(memoryStore());
  const [parent, stored, absent] = [node([a, b]), a, b].map(({ cid }) => keyFromCid(cid));
  const place = { pack: 1, at: 0, length: 1 };
  index.commit([
    { key: parent!, links: [], place, epoch: 0 },
    { key: stored!, links: [], place: { ...place, at: 100 }, epoch: 1 },
  ]);
  expect(index.collect([{ key: parent!, place, links: [stored!, absent!] }], 1)).toEqual([parent]);
  expect([...index.blocks()]).toMatchObject([{ key: stored, refs: 0 }]);
});

test("a complete pack without any row is not empty", async () => {
  const opens = vi.spyOn(PackLog, "open");
  const disk = await blocksOfTest({ store: memoryStore(), packBytes: KiB });
  const packs = (await opens.mock.results[0]!.value) as PackLog;
  await disk.blocks.collect(signal);
  disk.blocks.session();
  for (const block of [a, b]) await disk.blocks.putMany([block]);
  await packs.removeEmptyPacks();
  await disk.blocks.commit();
  expect(hasIntactBlock(disk, a.cid)).toBe(true);
});

test("failed flushes spare the blocks that have rows, and take only one more pack", async () => {
  const disk = await blocksOfTest({ store: memoryStore() });
  const { blocks, folder } = disk;
  await blocks.retain(a.cid, "pinned");
  await blocks.putMany([a]);
  await blocks.collect(signal);
  blocks.claim(a.cid);
  const sync = vi.spyOn(PackFiles.prototype, "sync").mockRejectedValue(failure);
  for (let tries = 0; tries < 3; tries++) await expect(blocks.flush()).rejects.toBe(failure);
  sync.mockRestore();
  await blocks.putMany([b]);
  await blocks.retain(b.cid, "pinned");
  expect([a, b].map(({ cid }) => hasIntactBlock(disk, cid))).toEqual([true, true]);
  expect(readdirSync(join(folder, "blocks"))).toHaveLength(2);
});

test("a repair that keeps failing writes its blocks to the same pack again", async () => {
  const { blocks, folder } = await blocksOfTest({ store: memoryStore() });
  await blocks.collect(signal);
  blocks.session();
  await blocks.putMany([a]);
  vi.spyOn(PackFiles.prototype, "sync").mockRejectedValue(failure);
  for (let tries = 0; tries < 3; tries++) await expect(blocks.flush()).rejects.toBe(failure);
  expect(readdirSync(join(folder, "blocks"))).toHaveLength(2);
});

test("a needed block is examined only once", async () => {
  const { blocks, store } = await blocksOfTest({ store: memoryStore() });
  const parent = node([a]);
  await blocks.retain(parent.cid, "pinned");
  await blocks.putMany([a, parent]);
  await blocks.collect(signal);
  expect(blocks.has(a.cid)).toBe(true);
  expect(new BlockIndex(store).candidates(Infinity, undefined, 10).keys).toEqual([]);
});
