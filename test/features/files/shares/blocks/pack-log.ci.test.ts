/** What must survive when blocks are collected, and packs are continued, truncated or removed. */
import { readdirSync, rmSync, statSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { afterEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { keyFromCid, linkedKeys } from "../../../../../src/features/files/transfer/cid.ts";
import { GarbageCollector } from "../../../../../src/features/files/shares/blocks/garbage-collector.ts";
import type { RetentionReason } from "../../../../../src/features/files/shares/blocks/index-rows.ts";
import { recordBytes } from "../../../../../src/features/files/shares/blocks/pack-files.ts";
import { PackLog } from "../../../../../src/features/files/shares/blocks/pack-log.ts";
import { fileLimits } from "../../../../../src/features/files/shares/limits.ts";
import { createMetrics } from "../../../../../src/host/observability/metrics.ts";
import { systemClock } from "../../../../../src/host/system.ts";
import { codedError } from "../../../../support/coded-error.ts";
import { memoryStore } from "../../../../../harness/memory-store.ts";
import { silentLog } from "../../../../../harness/silent-log.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";
import { takeViolations } from "../../../../support/violations.ts";
import { damageBlock, hasIntactBlock, miscount } from "../../../../../harness/shares/damage.ts";
import { type Block, KiB, leaf, node } from "../../../../../harness/shares/fixture.ts";

const { signal } = new AbortController();
const record = recordBytes(KiB);
const keyOf = ({ cid }: Block): Uint8Array => keyFromCid(cid);
const [a, b, c, d, e] = [leaf(1), leaf(2), leaf(3), leaf(4), leaf(5)] as const;

const usualLimits = { ...fileLimits };
afterEach(() => {
  Object.assign(fileLimits, usualLimits);
  vi.restoreAllMocks();
});

/** Packs of four leaves, which are moved two at a time. Nothing runs in the background. */
async function openPacks(disk = { folder: temporaryFolder(), store: memoryStore() }) {
  Object.assign(fileLimits, { collectBytes: 2 * record });
  const folder = join(disk.folder, "blocks");
  const deps = { ...disk, folder, log: silentLog, metrics: createMetrics(), clock: systemClock };
  const packs = await PackLog.open({ ...deps, packBytes: () => 4 * record });
  let closed: Promise<void> | undefined;
  const close = (): Promise<void> => (closed ??= packs.close());
  onTestFinished(close);
  const collector = new GarbageCollector({
    ...deps,
    packs,
    oldestSession: () => 2,
    quotaBytes: () => Infinity,
    onRemoved() {},
  });
  const write = (blocks: readonly Block[], epoch = 1): Promise<void> =>
    packs.append(
      blocks.map((block) => {
        const key = keyOf(block);
        return { key, bytes: block.bytes, links: linkedKeys(key, block.bytes), epoch };
      }),
    );
  const retain = (block: Block, ...reasons: RetentionReason[]): void =>
    packs.index.updateRoot(keyOf(block), () => ({ reasons, complete: true, usedAt: 0, bytes: 0 }));
  const intact = (blocks: readonly Block[]): boolean[] =>
    blocks.map(({ cid }) => hasIntactBlock(disk, cid));
  const sizes = (): number[] =>
    readdirSync(folder).map((name) => statSync(join(folder, name)).size / record);
  const firstPack = join(folder, "00000001.pack");
  return { disk, packs, collector, write, retain, intact, sizes, firstPack, close };
}

describe("the collector", () => {
  const parent = node([a]);

  test.each(["writes it again", "links it"])(
    "spares garbage if a session %s while it is examined",
    async (use) => {
      const { packs, collector, write, intact } = await openPacks();
      await write([a, parent]);
      const read = packs.read.bind(packs);
      const reads = vi.spyOn(packs, "read").mockImplementationOnce(async (key) => {
        if (use === "links it") await write([node([parent])], 2);
        else packs.touch(keyOf(parent), 2);
        return read(key);
      });
      await collector.collectAll(signal);
      expect(reads).toHaveBeenCalled();
      expect(intact([a, parent])).toEqual([true, true]);
    },
  );

  test("removes a damaged inner block, and not the pin that it linked", async () => {
    const { disk, collector, write, retain, intact, packs } = await openPacks();
    await write([a, parent]);
    retain(a, "pinned");
    await packs.commit();
    damageBlock(disk, parent.cid);
    await collector.collectAll(signal);
    expect(packs.index.block(keyOf(parent))).toBeUndefined();
    expect(intact([a])).toEqual([true]);
  });

  test("spares a root whose references were miscounted, recounts them, and goes on", async () => {
    const { disk, packs, collector, write, retain, intact } = await openPacks();
    await write([a, parent, b]);
    for (const root of [a, parent]) retain(root, "pinned");
    await packs.commit();
    miscount(disk, a.cid, -2);
    await collector.collectAll(signal);
    expect(intact([a, parent, b])).toEqual([true, true, false]);
    expect(packs.index.block(keyOf(a))?.refs).toBe(2);
  });

  test("does not evict a pin that is listed as only cached", async () => {
    const { packs, collector, retain } = await openPacks();
    retain(a, "pinned", "cached");
    vi.spyOn(packs.index, "oldestCached").mockReturnValueOnce(keyOf(a));
    await codedError(() => collector.evictAll(signal), "INTERNAL");
    expect(takeViolations()).toEqual(["an evicted root is only cached"]);
    expect(packs.index.root(keyOf(a))?.reasons).toContain("pinned");
  });
});

describe("a complete pack", () => {
  /** The first pack has one collected block, and then three without rows. */
  async function unindexed() {
    const opened = await openPacks();
    await opened.write([a]);
    await opened.packs.commit();
    const place = opened.packs.find(keyOf(a));
    opened.packs.index.collect([{ key: keyOf(a), place, links: [] }], 2);
    await opened.write([b, c, d]);
    await opened.write([e]);
    return opened;
  }

  test("stays while its blocks await their rows, and after that", async () => {
    const { packs, intact } = await unindexed();
    await packs.removeEmptyPacks();
    await packs.commit();
    await packs.removeEmptyPacks();
    expect(intact([a, b, c, d])).toEqual([false, true, true, true]);
  });

  test("stays even if it is taken for empty before its rows are written", async () => {
    const { packs, sizes } = await unindexed();
    vi.spyOn(packs, "sealedPacks").mockReturnValueOnce([{ id: 1, size: 4 * record, live: 0 }]);
    await codedError(() => packs.removeEmptyPacks(), "INTERNAL");
    expect(takeViolations()).toEqual(["a removed pack has no block that awaits its row"]);
    expect(sizes()).toEqual([4, 1]);
  });
});

describe("emptying a pack from its end", () => {
  async function full() {
    const opened = await openPacks();
    await opened.write([a, b, c, d]);
    await opened.write([e]);
    await opened.packs.commit();
    return opened;
  }

  test("moves the live blocks, and no others", async () => {
    const { packs, intact, sizes } = await full();
    for (const key of [b, c, d].map(keyOf))
      packs.index.collect([{ key, place: packs.find(key), links: [] }], 2);
    await packs.emptyFromEnd(1);
    expect([sizes(), intact([a, e])]).toEqual([
      [0, 2],
      [true, true],
    ]);
  });

  test.each(["before", "during"])("cuts nothing off if a block is damaged %s it", async (when) => {
    const { disk, packs, sizes } = await full();
    if (when === "before") damageBlock(disk, d.cid);
    const append = packs.append.bind(packs);
    vi.spyOn(packs, "append").mockImplementationOnce((...request) => {
      damageBlock(disk, a.cid);
      return append(...request);
    });
    await packs.emptyFromEnd(1);
    expect(sizes()).toEqual(when === "before" ? [4, 1] : [2, 3]);
  });

  test("stops if the blocks were not moved", async () => {
    const { packs, intact } = await full();
    vi.spyOn(packs, "append").mockResolvedValue();
    await codedError(() => packs.emptyFromEnd(1), "INTERNAL");
    expect(takeViolations()).toEqual(["no needed block is cut off a pack"]);
    expect(intact([a, b, c, d])).toEqual([true, true, true, true]);
  });
});

describe("a start", () => {
  test.each([
    ["whole", () => undefined, [true, true, true], [3]],
    ["too short", (path: string) => truncateSync(path, record), [true, false, true], [1, 1]],
    ["missing", (path: string) => rmSync(path), [false, false, true], [1]],
  ])("writes over no lost block if the last pack is %s", async (_state, harm, onDisk, records) => {
    const first = await openPacks();
    await first.write([a, b]);
    await first.close();
    harm(first.firstPack);
    const { packs, write, sizes } = await openPacks(first.disk);
    await write([c]);
    expect(packs.findOnDisk(keyOf(c))).toBeUndefined();
    await packs.commit();
    expect([a, b, c].map((block) => packs.findOnDisk(keyOf(block)) !== undefined)).toEqual(onDisk);
    expect(sizes()).toEqual(records);
  });

  test("without an index pins what nothing links, and nothing else", async () => {
    const first = await openPacks();
    const parent = node([a, b]);
    await first.write([a, parent, c]);
    await first.packs.sync();
    const { packs } = await openPacks({ ...first.disk, store: memoryStore() });
    expect([...packs.index.roots()].map(({ key }) => key)).toEqual([c, parent].map(keyOf));
  });
});

test("a committed block counts as on disk while its pack is sealed or closed", async () => {
  const { packs, write, sizes, close } = await openPacks();
  await write([a, b, c, d]);
  await packs.commit();
  const seen = new Set<boolean>();
  const watch = async (block: Block, work: Promise<void>): Promise<void> => {
    const ended = work.then(() => true);
    do seen.add(packs.findOnDisk(keyOf(block)) !== undefined);
    while (!(await Promise.race([ended, nextTurn(false)])));
  };
  await watch(a, write([e]));
  await packs.commit();
  expect(sizes()).toEqual([4, 1]);
  await watch(e, close());
  expect([...seen]).toEqual([true]);
});
