/** On a full disk, a pack is truncated while its blocks are moved. */
import { cpSync, readdirSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { CoterieError } from "../../../../../src/core/errors.ts";
import type { Store } from "../../../../../src/core/ports.ts";
import { PackFiles } from "../../../../../src/features/files/shares/blocks/pack-files.ts";
import { PackLog } from "../../../../../src/features/files/shares/blocks/pack-log.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";
import { closeBlocks, KiB, leaf, MiB, openBlocks } from "../../../../../harness/shares/fixture.ts";
import { blocksOfTest } from "./block-store-of-test.ts";

/** Collects what a power failure would leave just before and just after each truncation. */
function recordImages(folder: string, store: Store): string[] {
  const images: string[] = [];
  const flushedSizes = new Map<number, number>();
  let flushedStore = temporaryFolder();
  const takeImage = (): void => {
    const image = temporaryFolder();
    const packs = join(image, "blocks");
    cpSync(flushedStore, join(image, "store"), { recursive: true });
    cpSync(join(folder, "blocks"), packs, { recursive: true });
    for (const name of readdirSync(packs))
      truncateSync(join(packs, name), flushedSizes.get(Number.parseInt(name, 16)) ?? 0);
    images.push(image);
  };
  const flushed = store.flushed.bind(store);
  vi.spyOn(store, "flushed").mockImplementation(async () => {
    await flushed();
    flushedStore = temporaryFolder();
    cpSync(join(folder, "store"), flushedStore, { recursive: true });
  });
  const files = PackFiles.prototype;
  const { sync, truncate } = Object.getOwnPropertyDescriptors(files);
  vi.spyOn(files, "sync").mockImplementation(async function (this: PackFiles) {
    const { id, size } = this.active!;
    await sync.value!.call(this);
    flushedSizes.set(id, size);
  });
  vi.spyOn(files, "truncate").mockImplementation(async function (this: PackFiles, id, size) {
    takeImage();
    await truncate.value!.call(this, id, size);
    flushedSizes.set(id, size);
    takeImage();
  });
  return images;
}

test("a power failure while a pack is emptied loses no block, and leaks no space", async () => {
  const { signal } = new AbortController();
  const { blocks, folder, store } = await blocksOfTest({ packBytes: 32 * MiB });
  onTestFinished(() => void vi.restoreAllMocks());
  const images = recordImages(folder, store);
  const diskFull = new CoterieError("STORE_FULL", "no room for a copy");
  vi.spyOn(PackLog.prototype, "moveLiveBlocks").mockImplementation(() => Promise.reject(diskFull));
  const all = Array.from({ length: 12 }, (_, seed) => leaf(seed, 256 * KiB));
  const kept = all.filter((_, index) => index % 3 !== 0);
  for (const { cid } of kept) await blocks.retain(cid, "pinned");
  await blocks.putMany(all);
  await blocks.collect(signal);
  vi.restoreAllMocks();

  expect(images.length).toBe(4);
  for (const image of images) {
    const after = await openBlocks(image);
    onTestFinished(() => closeBlocks(after));
    await after.blocks.collect(signal);
    for (const { cid, bytes } of kept)
      expect(Buffer.from((await after.blocks.get(cid)) ?? []).equals(bytes)).toBe(true);
    expect(after.blocks.usage().diskBytes).toBe(blocks.usage().liveBytes);
  }
});
