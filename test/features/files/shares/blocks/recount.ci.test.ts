/** The references that a lost inner block leaves behind. */
import { join } from "node:path";
import { afterEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { Prng } from "../../../../../sim/engine/prng.ts";
import type { Store } from "../../../../../src/core/ports.ts";
import { BlockIndex } from "../../../../../src/features/files/shares/blocks/block-index.ts";
import { keyFromCid, linkedKeys } from "../../../../../src/features/files/transfer/cid.ts";
import { rowKey, rowKinds } from "../../../../../src/features/files/shares/blocks/index-rows.ts";
import { PackFiles } from "../../../../../src/features/files/shares/blocks/pack-files.ts";
import { PackLog } from "../../../../../src/features/files/shares/blocks/pack-log.ts";
import { recount } from "../../../../../src/features/files/shares/blocks/recount.ts";
import { createMetrics } from "../../../../../src/host/observability/metrics.ts";
import { memoryStore } from "../../../../../harness/memory-store.ts";
import { silentLog } from "../../../../../harness/silent-log.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";
import { damageBlock, miscount } from "../../../../../harness/shares/damage.ts";
import { type Block, KiB, leaf, MiB, node } from "../../../../../harness/shares/fixture.ts";
import { blocksOfTest } from "./block-store-of-test.ts";

const { signal } = new AbortController();
const patience = { timeout: 10_000 };
const keyOf = ({ cid }: Block): Uint8Array => keyFromCid(cid);
const [a, b, c] = [leaf(1, 100 * KiB), leaf(2), leaf(3)] as const;
const inner = node([a]);
const directory = node([inner, b]);
const root = node([directory]);
const other = node([b, c]);
const links = new Map([
  [inner, [a]],
  [directory, [inner, b]],
  [root, [directory]],
  [other, [b, c]],
]);
const everything = [a, b, c, ...links.keys()];

afterEach(() => void vi.restoreAllMocks());

describe("the blocks under a lost directory", () => {
  /** `root` and `other` are pinned. */
  async function damaged(lost: readonly Block[], quotaBytes = 2 ** 40) {
    const disk = await blocksOfTest({ store: memoryStore(), quotaBytes: () => quotaBytes });
    const { blocks } = disk;
    for (const { cid } of [root, other]) await blocks.retain(cid, "pinned");
    await blocks.putMany(everything);
    await blocks.collect(signal);
    for (const { cid } of lost) damageBlock(disk, cid);
    await Array.fromAsync(blocks.verify(signal));
    const here = (): Block[] => [a, b, c].filter(({ cid }) => blocks.has(cid));
    const untilHere = (wanted: readonly Block[]): Promise<unknown> =>
      vi.waitUntil(() => here().length === wanted.length, patience);
    return { ...disk, here, untilHere, index: new BlockIndex(disk.store) };
  }

  test.each([
    ["the root", [root]],
    ["a directory", [directory]],
    ["a directory and a block under it", [directory, inner]],
  ])("go by themselves with their share, if %s is lost", async (_what, lost) => {
    const { blocks, index, untilHere } = await damaged(lost);
    blocks.release(root.cid, "pinned");
    await untilHere([b, c]);
    blocks.release(other.cid, "pinned");
    await vi.waitUntil(() => blocks.usage().liveBytes === 0, patience);
    expect([[...index.blocks()], index.isMiscounted]).toEqual([[], false]);
  });

  test("go if the collector is the first to meet the damage", async () => {
    const disk = await damaged([]);
    damageBlock(disk, directory.cid);
    disk.blocks.release(root.cid, "pinned");
    await disk.untilHere([b, c]);
  });

  test("stay while their share does, and are counted once after its repair", async () => {
    const { blocks, here } = await damaged([directory, inner]);
    for (const repaired of [directory, inner]) {
      await blocks.collect(signal);
      expect(here().length).toBe(3);
      await blocks.putMany([repaired]);
    }
    await blocks.commit();
    blocks.release(root.cid, "pinned");
    await vi.waitUntil(() => here().length === 2, patience);
  });

  test("stay if the directory has lost its row", async () => {
    const { blocks, here, store } = await damaged([other]);
    // A recount is due after this, and must not be repeated for ever.
    blocks.release(other.cid, "pinned");
    store.transaction((tx) => tx.remove(rowKey(rowKinds.blocks, keyOf(directory))));
    await blocks.collect(signal);
    expect(here().length).toBe(3);
  });

  test("wait for another damaged share, without a recount at every collection", async () => {
    const { blocks, here, index, untilHere } = await damaged([directory, other]);
    blocks.release(root.cid, "pinned");
    await blocks.collect(signal);
    expect([here().length, index.isMiscounted]).toEqual([3, true]);
    await blocks.putMany([other]);
    await blocks.commit();
    blocks.session()[Symbol.dispose]();
    await untilHere([b, c]);
  });

  test("do not wait for a download, a pin of one block, or a copy that is being fetched", async () => {
    const { blocks, here } = await damaged([directory, other, c]);
    await blocks.retain(other.cid, "cached");
    await blocks.retain(c.cid, "pinned");
    await blocks.retain(node([leaf(4)]).cid, "kept");
    for (const { cid } of [root, other]) blocks.release(cid, "pinned");
    await blocks.collect(signal);
    expect(here().length).toBe(0);
  });

  test("make room for a write that needs it", async () => {
    const { blocks } = await damaged([directory], MiB);
    blocks.release(root.cid, "pinned");
    await expect(blocks.putMany([leaf(5, MiB - 50 * KiB)])).resolves.toBeUndefined();
  });

  test("that an earlier release has left go with the next full collection", async () => {
    const disk = await damaged([]);
    miscount(disk, inner.cid, 1);
    disk.blocks.release(root.cid, "pinned");
    await disk.blocks.collect(signal);
    expect(disk.here().length).toBe(2);
  });

  test("need no recount if only a file was lost, or nothing was ever stored", async () => {
    const { blocks, untilHere } = await damaged([a]);
    const pages = vi.spyOn(BlockIndex.prototype, "correctCounts");
    const unknown = node([leaf(4)]);
    await blocks.retain(unknown.cid, "kept");
    blocks.release(unknown.cid, "kept");
    for (const { cid } of [root, other]) blocks.release(cid, "pinned");
    await untilHere([]);
    await blocks.close();
    expect(pages).not.toHaveBeenCalled();
  });
});

/** Packs without a collector. After each transaction, where a crash could come, no count may be below the true one. */
async function checkedPacks() {
  vi.spyOn(PackFiles.prototype, "sync").mockResolvedValue();
  const inMemory = memoryStore();
  const index = new BlockIndex(inMemory);
  const excessOf = (block: Block): number => {
    const parents = [...links].filter(
      ([parent, children]) => children.includes(block) && index.block(keyOf(parent))?.linked,
    );
    const refs = parents.length + Number(index.root(keyOf(block)) !== undefined);
    return (index.block(keyOf(block))?.refs ?? 0) - refs;
  };
  const seen = { leastExcess: 0 };
  const store: Store = {
    ...inMemory,
    transaction: (work) => {
      const result = inMemory.transaction(work);
      seen.leastExcess = Math.min(seen.leastExcess, ...everything.map(excessOf));
      return result;
    },
  };
  const deps = { store, log: silentLog, metrics: createMetrics(), packBytes: () => 2 ** 30 };
  const packs = await PackLog.open({ ...deps, folder: join(temporaryFolder(), "blocks") });
  onTestFinished(() => packs.close());
  const write = async (block: Block): Promise<void> => {
    const key = keyOf(block);
    await packs.append([
      { key, bytes: block.bytes, links: linkedKeys(key, block.bytes), epoch: 1 },
    ]);
  };
  const lose = async (block: Block): Promise<void> => {
    const place = packs.find(keyOf(block));
    if (place !== undefined) await packs.markMissing(keyOf(block), place);
  };
  const retain = (block: Block, isRetained: boolean): void =>
    packs.index.updateRoot(keyOf(block), () => ({
      reasons: isRetained ? ["pinned"] : [],
      complete: true,
      usedAt: 0,
      bytes: 0,
    }));
  return { packs, store, seen, excessOf, write, lose, retain };
}

test("no count is ever too low, whatever happens during a recount, and a finished one is exact", async () => {
  const { packs, seen, excessOf, write, lose, retain } = await checkedPacks();
  const prng = new Prng(1);
  const change = async (): Promise<void> => {
    const block = prng.pick([...links.keys()]);
    const move = async (from = packs.find(keyOf(block))): Promise<void> =>
      from && packs.moveBlock(keyOf(block), from);
    await prng.pick<() => unknown>([
      () => write(block),
      () => write(block),
      () => move(),
      () => packs.touch(keyOf(block), 1),
      () => lose(block),
      () => packs.commit(),
      () => retain(block, prng.chance(0.3)),
    ])();
  };
  const outcomes = { exact: 0, due: 0 };
  for (let round = 0; round < 400; round++) {
    for (let left = prng.below(6); left > 0; left--) await change();
    await recount(packs, async () => {
      for (let left = prng.below(3); left > 0; left--) await change();
    });
    expect(seen.leastExcess).toBe(0);
    const { isMiscounted } = packs.index;
    if (!isMiscounted) expect(everything.map(excessOf).join("")).toBe("0000000");
    outcomes[isMiscounted ? "due" : "exact"]++;
  }
  expect(Math.min(outcomes.exact, outcomes.due)).toBeGreaterThan(10);
});

test("a count that is too low is raised, even while none may be lowered", async () => {
  const { packs, store, excessOf, write, lose, retain } = await checkedPacks();
  for (const block of everything) await write(block);
  retain(root, true);
  await lose(directory);
  miscount({ store }, c.cid, -1);
  await recount(packs, async () => undefined);
  expect(everything.map(excessOf).join("")).toBe("0000000");
});

test("a lost block that is released during a recount leaves no row", async () => {
  const { packs, write, lose, retain } = await checkedPacks();
  await write(inner);
  retain(inner, true);
  await lose(inner);
  await recount(packs, async () => retain(inner, false));
  expect([...packs.index.blocks()]).toEqual([]);
});

test("a recount that is interrupted is due again", async () => {
  const { packs, write, lose } = await checkedPacks();
  for (const block of everything) await write(block);
  await lose(directory);
  vi.spyOn(packs.index, "correctCounts").mockImplementation(() => {
    throw new Error("killed");
  });
  await expect(recount(packs, async () => undefined)).rejects.toThrow("killed");
  expect(packs.index.isMiscounted).toBe(true);
});
