/** Files that a member keeps because it was told to. */
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { parseRootCid } from "../../../../src/features/files/transfer/cid.ts";
import { leaf, node } from "../../../../harness/shares/fixture.ts";
import { done, member, options, patience, plant, signal } from "./member-of-test.ts";
import { Network } from "../../../../harness/shares/memory-network.ts";

test("pinning protects unreferenced blocks from concurrent GC", async () => {
  const { blocks, files } = await member(new Network(), "a");
  const leaves = [leaf(1), leaf(2)];
  const root = node(leaves);
  const session = blocks.session();
  await blocks.putMany([...leaves, root]);
  const retain = blocks.retain.bind(blocks);
  const collect = vi.spyOn(blocks, "collect");
  vi.spyOn(blocks, "retain").mockImplementation(async (cid, reason, facts) => {
    if (facts?.whole === true) {
      session[Symbol.dispose]();
      await blocks.collect(signal);
    }
    return retain(cid, reason, facts);
  });
  await done(files.pin(root.cid.toString(), signal));
  expect(collect).toHaveBeenCalled();
  expect([root, ...leaves].map(({ cid }) => blocks.has(cid))).toEqual([true, true, true]);
});

test("what is evicted from the cache just when it is pinned comes again", async () => {
  const network = new Network();
  const [a, b] = [await member(network, "a"), await member(network, "b", { isReplicating: false })];
  const { root } = await done(a.files.add(plant(a.folder, 1), options, signal));
  await done(b.files.get(root, join(b.folder, "cached"), signal));
  const retain = b.blocks.retain.bind(b.blocks);
  const evicting = vi.spyOn(b.blocks, "retain").mockImplementationOnce(async (cid, reason) => {
    b.blocks.release(cid, "cached");
    await b.blocks.collect(signal);
    return retain(cid, reason);
  });
  await done(b.files.pin(root, signal));
  expect(evicting).toHaveBeenCalled();
  expect(b.blocks.root(parseRootCid(root))?.complete).toBe(true);
  expect((await done(b.files.verify(signal))).incomplete).toEqual([]);
});

test("what was pinned and is not any more leaves nothing behind", async () => {
  const network = new Network();
  const [a, b] = [await member(network, "a"), await member(network, "b", { isReplicating: false })];
  const copies = { copiesMin: 1, copiesMax: 2 };
  const { root } = await done(a.files.add(plant(a.folder, 5), { ...options, copies }, signal));
  await done(b.files.pin(root, signal));
  await b.files.unpin(root);
  await vi.waitFor(async () => {
    await done(b.files.collect(signal));
    expect(b.files.usage().liveBytes).toBe(0);
  }, patience);
});
