import { equals } from "uint8arrays/equals";
import { expect, test } from "vitest";
import { BufferPool, releasePooled } from "../../../../src/features/files/transfer/buffer-pool.ts";
import {
  type FileNode,
  type ReadBlock,
  readFile,
} from "../../../../src/features/files/shares/dag/unixfs.ts";
import { leaf, MiB } from "../../../../harness/shares/fixture.ts";
import { signal } from "../shares/dag/unixfs-fixture.ts";
import { blocksOfTest } from "../shares/blocks/block-store-of-test.ts";

test("an arriving block is not copied, and its buffer is reused only after its last reader", async () => {
  const { blocks } = await blocksOfTest();
  const { cid, bytes } = leaf(1, MiB);
  const part = { cid, size: MiB };
  const file: FileNode = {
    kind: "file",
    data: new Uint8Array(),
    parts: [part, part],
    size: 2 * MiB,
  };
  const arrivals = file.parts.map(() => blocks.getOnArrival(cid, signal));
  const read: ReadBlock = async () => (await arrivals.shift()) ?? new Uint8Array();
  const pool = new BufferPool();
  const received = pool.take(MiB);
  received.set(bytes);
  await blocks.putMany([{ cid, bytes: received }]);
  releasePooled(received);
  for await (const piece of readFile(read, file, signal, { frees: true })) {
    pool.take(MiB).fill(0);
    expect(piece.buffer === received.buffer).toBe(true);
    expect(equals(piece, bytes)).toBe(true);
  }
  expect(pool.take(MiB).buffer === received.buffer).toBe(true);
});
