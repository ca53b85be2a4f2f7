/** The kernel gives up pages that it could not write, and reports that only once. */
import { cpSync, readdirSync, truncateSync, writeFileSync } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";
import {
  closeBlocks,
  KiB,
  leaf,
  MiB,
  node,
  openBlocks,
} from "../../../../../harness/shares/fixture.ts";
import { blocksOfTest } from "./block-store-of-test.ts";

const failure = Object.assign(new Error("input/output error"), { code: "EIO" });

async function spyOnFlushes() {
  const file = await open(import.meta.filename);
  const flush = vi.spyOn(Object.getPrototypeOf(file) as FileHandle, "datasync");
  await file.close();
  onTestFinished(() => flush.mockRestore());
  return flush;
}

test.each([1, 2, 3, 4])(
  "flushed blocks are on disk, though %i flushes failed before",
  async (count) => {
    const { blocks, folder } = await blocksOfTest({ packBytes: 100 * KiB });
    const below = Array.from({ length: 30 }, (_, seed) => leaf(seed, 10 * KiB));
    const root = node(below);
    await blocks.retain(root.cid, "pinned");
    await blocks.putMany(below.slice(0, 5));
    const lost = readdirSync(join(folder, "blocks"));
    const flush = await spyOnFlushes();
    for (let left = count; left > 0; left--) flush.mockRejectedValueOnce(failure);
    const isFlushed = (): Promise<boolean> =>
      blocks.flush().then(
        () => true,
        () => false,
      );
    let areFlushed = [false];
    for (let tries = 0; tries <= count && areFlushed.includes(false); tries++) {
      areFlushed = await Promise.all([isFlushed(), isFlushed()]); // only one of two is told
    }
    expect(areFlushed).not.toContain(false);
    await blocks.putMany([...below.slice(5), root]);
    await blocks.flush();

    const image = temporaryFolder();
    cpSync(folder, image, { recursive: true });
    for (const name of lost) truncateSync(join(image, "blocks", name), 0);
    const afterPowerFailure = await openBlocks(image);
    onTestFinished(() => closeBlocks(afterPowerFailure));
    for (const { cid, bytes } of [...below, root]) {
      expect(Buffer.from((await afterPowerFailure.blocks.get(cid)) ?? []).equals(bytes)).toBe(true);
    }
    await blocks.collect(new AbortController().signal);
    const { diskBytes, liveBytes } = blocks.usage();
    expect(diskBytes).toBe(liveBytes);
  },
);

test("a pack is flushed while it fills, without delaying writes or losing a failure", async () => {
  const { blocks, folder } = await blocksOfTest({ packBytes: 32 * MiB });
  blocks.session();
  const slow = Promise.withResolvers<void>();
  const flush = (await spyOnFlushes()).mockReturnValueOnce(slow.promise);
  const leaves = Array.from({ length: 10 }, (_, seed) => leaf(seed, MiB));
  for (const block of leaves) await blocks.putMany([block]);
  expect(flush).toHaveBeenCalled();
  slow.reject(failure);
  await blocks.flush();
  writeFileSync(join(folder, "blocks", "00000001.pack"), "");
  for (const { cid } of leaves) expect((await blocks.get(cid))?.length).toBe(MiB);
});

test("earlier packs stay whole though a file cannot be closed after a failed flush", async () => {
  const { blocks } = await blocksOfTest({ packBytes: 100 * KiB });
  const below = Array.from({ length: 40 }, (_, seed) => leaf(seed, 10 * KiB));
  const root = node(below);
  await blocks.retain(root.cid, "pinned");
  await blocks.putMany([...below, root]);
  await blocks.flush();
  const flush = await spyOnFlushes();
  flush.mockImplementationOnce(async function fail(this: FileHandle) {
    const close = this.close.bind(this);
    this.close = () => close().then(() => Promise.reject(failure));
    throw failure;
  });
  for (let seed = 100; seed < 130; seed++) {
    await blocks.putMany([leaf(seed, 10 * KiB)]);
    await blocks.flush();
  }
  for (const { cid, bytes } of below) {
    expect(Buffer.from((await blocks.get(cid)) ?? []).equals(bytes)).toBe(true);
  }
});

test("a flush during the repair of another one does not take the error that belongs to the repair", async () => {
  const { blocks } = await blocksOfTest({ packBytes: 100_000 * KiB });
  await blocks.putMany(Array.from({ length: 200 }, (_, seed) => leaf(seed, 10 * KiB)));
  const flush = await spyOnFlushes();
  const second = Promise.withResolvers<void>();
  flush.mockImplementationOnce(async () => {
    setImmediate(() => second.resolve(blocks.flush())); // while the blocks are being copied
    throw failure;
  });
  flush.mockRejectedValueOnce(failure);
  const outcomes = await Promise.allSettled([blocks.flush(), second.promise]);
  expect(outcomes.map(({ status }) => status)).toEqual(["rejected", "fulfilled"]);
});

test("no pin is acknowledged and no pack deleted before the index is on disk", async () => {
  const { blocks, folder, store } = await blocksOfTest({ packBytes: 100 * KiB });
  const block = leaf(1, 200 * KiB);
  const flushed = vi.spyOn(store, "flushed").mockRejectedValue(failure);
  await expect(blocks.retain(block.cid, "pinned")).rejects.toBe(failure);
  await blocks.putMany([block]);
  blocks.release(block.cid, "pinned");
  await expect(blocks.collect(new AbortController().signal)).rejects.toBe(failure);
  expect(readdirSync(join(folder, "blocks"))).toContain("00000001.pack");
  flushed.mockRestore();
});
