/** Each way to give up a copy, while the one that would remain has damage that nobody has noticed. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { parseRootCid } from "../../../../../src/features/files/transfer/cid.ts";
import { Handover } from "../../../../../src/features/files/shares/copies/handover.ts";
import { blocksOfTest } from "../blocks/block-store-of-test.ts";
import { damageBlock } from "../../../../../harness/shares/damage.ts";
import { leaf, MiB } from "../../../../../harness/shares/fixture.ts";
import {
  done,
  member,
  options,
  patience,
  plant,
  quickClock,
  severalScans,
  signal,
} from "../member-of-test.ts";
import { Network } from "../../../../../harness/shares/memory-network.ts";

/** Ann has shared `photos` in one or two copies, and Bob has a replica. */
async function pair() {
  const network = new Network();
  const quota = { bytes: 64 * MiB };
  const disk = await blocksOfTest({ quotaBytes: () => quota.bytes, clock: quickClock });
  const ann = await member(network, "ann");
  const bob = await member(network, "bob", { disk });
  const path = plant(ann.folder, 1);
  const share = async (copiesMin: number, copiesMax: number, from = path): Promise<string> => {
    const given = { ...options, name: "photos", replace: true, copies: { copiesMin, copiesMax } };
    return (await done(ann.files.add(from, given, signal))).root;
  };
  const root = await share(2, 2);
  await expect.poll(() => network.holders(root), patience).toContain("bob");
  await share(1, 2);
  const bobKeeps = async (): Promise<boolean> => {
    await severalScans(network, [bob], 2);
    await bob.replicator.releaseUnneeded();
    return bob.blocks.root(parseRootCid(root)) !== undefined;
  };
  return { network, quota, ann, bob, path, root, share, bobKeeps };
}

const ways: Record<string, (group: Awaited<ReturnType<typeof pair>>) => Promise<unknown>> = {
  "a surplus copy": ({ share }) => share(1, 1),
  "a copy over the quota": ({ bob, quota }) => {
    quota.bytes = MiB;
    return new Handover(bob).round(signal);
  },
  "an unpinned copy": async ({ bob, root }) => {
    await done(bob.files.pin("photos", signal));
    bob.blocks.release(parseRootCid(root), "kept");
    await bob.files.unpin("photos");
  },
  "an earlier version": ({ path, share }) => {
    writeFileSync(join(path, "new"), "one more");
    return share(1, 1);
  },
};

test.each(Object.keys(ways))(
  "%s stays until the other holder has repaired its own",
  async (way) => {
    const group = await pair();
    const { ann, bob, bobKeeps } = group;
    // Ann has served this block, so her cache still has it.
    damageBlock(ann, leaf(3).cid);
    await ways[way]!(group);
    expect(await bobKeeps()).toBe(true);
    const damaged = [{ isHere: false, isDamaged: true }];
    await expect.poll(() => ann.files.status("photos"), patience).toMatchObject(damaged);
    expect(await ann.files.list()).toMatchObject(damaged);

    await ann.blocks.putMany([leaf(3)]);
    bob.proof.hurry();
    await ways[way]!(group);
    await expect.poll(bobKeeps, patience).toBe(false);
  },
);

test.each(["ann", "bob"] as const)(
  "%s keeps a version whose update reuses a damaged block there",
  async (name) => {
    const group = await pair();
    const { network, ann, root, share, bobKeeps } = group;
    const update = plant(ann.folder, 20);
    await group[name].content.add(update, signal);
    await group[name].blocks.retain(leaf(21).cid, "pinned");
    damageBlock(group[name], leaf(21).cid);
    if (name === "ann") {
      await expect(share(2, 2, update)).rejects.toMatchObject({ code: "CORRUPT" });
      expect(await ann.files.status("photos")).toMatchObject([{ root, isHere: true }]);
    }
    const next = await share(2, 2, update);
    await expect.poll(() => network.holders(next), patience).toContain("bob");
    expect(await bobKeeps()).toBe(name === "bob");
  },
);

test("an update is checked by reading only what has changed", async () => {
  const { ann, path, share } = await pair();
  const isIntact = vi.spyOn(ann.blocks, "isIntact");
  writeFileSync(join(path, "new"), "one more");
  await share(2, 2);
  expect(isIntact).toHaveBeenCalledTimes(2);
});

test("a slow holder reads once for many questions, and a pin made meanwhile keeps the copy", async () => {
  const { network, ann, bob, root } = await pair();
  const read = Promise.withResolvers<boolean>();
  const isIntact = vi.spyOn(ann.local, "isIntact").mockReturnValueOnce(read.promise);
  let answers = 0;
  network.onAnswered = async (_asker, dataSet) => {
    if (dataSet !== "share-reads" || ++answers !== 2) return;
    await done(bob.files.pin(root, signal));
    read.resolve(true);
    throw new Error("the answer is lost");
  };
  expect(await bob.proof.dropReplica(root)).toBe(false);
  expect([answers, isIntact.mock.calls.length]).toEqual([3, 1]);

  await bob.files.unpin(root);
  damageBlock(ann, parseRootCid(root));
  bob.proof.hurry();
  expect(await bob.proof.dropReplica(root)).toBe(false);
});
