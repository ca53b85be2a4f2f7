import { expect, test, vi } from "vitest";
import { Handover } from "../../../../../src/features/files/shares/copies/handover.ts";
import { blocksOfTest } from "../blocks/block-store-of-test.ts";
import { MiB } from "../../../../../harness/shares/fixture.ts";
import { done, member, options, patience, plant, quickClock, signal } from "../member-of-test.ts";
import { Network } from "../../../../../harness/shares/memory-network.ts";

/** `a` and `b` have replicas of a share that wants two or three copies. */
async function trio() {
  const network = new Network();
  const join = async (name: string) => {
    const quota = { bytes: 64 * MiB };
    const disk = await blocksOfTest({ quotaBytes: () => quota.bytes, clock: quickClock });
    const parts = await member(network, name, { disk });
    const handover = new Handover(parts);
    const roundWith = (quotaBytes: number): Promise<void> => {
      quota.bytes = quotaBytes;
      network.members.get(name)!.freeBytes = 0;
      parts.proof.hurry();
      return handover.round(signal);
    };
    return { ...parts, handover, roundWith };
  };
  const [owner, a, b] = [await join("owner"), await join("a"), await join("b")];
  const share = async (seed: number): Promise<string> => {
    const path = plant(owner.folder, seed);
    const add = (copiesMin: number) =>
      done(owner.files.add(path, { ...options, copies: { copiesMin, copiesMax: 3 } }, signal));
    const { root } = await add(3);
    await expect.poll(() => network.holders(root), patience).toHaveLength(3);
    await add(2);
    return root;
  };
  return { network, join, share, owner, a, b, root: await share(1) };
}

test("of two nodes over their quota that ask each other, one keeps its copy until a third has it", async () => {
  const { network, join, a, b, root } = await trio();
  const auditing = new Set<string>();
  // Neither gets the answers to its last audit before the other has asked too.
  network.onAnswered = async (asker) => {
    if (!(asker === "a" ? a : b).proof.isDropping(root)) return;
    auditing.add(asker);
    await vi.waitUntil(() => auditing.size === 2, patience);
  };
  // Both have passed their first audit before either goes on.
  const probing = new Set<string>();
  for (const { fetcher, peer } of [a, b]) {
    vi.spyOn(fetcher, "probe").mockImplementation(async (...request) => {
      probing.add(peer);
      await vi.waitUntil(() => probing.size === 2, patience);
      return network.fetcherOf(peer).probe(...request);
    });
  }
  const dropped = (): number =>
    [a, b].filter(({ blocks }) => blocks.usage().liveBytes === 0).length;
  await Promise.all([a.roundWith(MiB), b.roundWith(MiB)]);
  expect(auditing.size).toBe(2);
  expect(dropped()).toBeLessThan(2);
  for (const node of [a, b]) await node.roundWith(MiB);
  expect(dropped()).toBe(1);
  await join("c");
  await vi.waitFor(async () => {
    for (const node of [a, b]) await node.roundWith(MiB);
    expect(network.holders(root)).toEqual(["c", "owner"]);
  }, patience);
});

test("a node drops no more than it must, and never a pin", async () => {
  const { network, share, a, root } = await trio();
  await share(20);
  await share(30);
  await done(a.files.pin(root, signal));
  await a.roundWith(5 * MiB);
  expect([...a.blocks.roots()]).toHaveLength(2);
  expect(a.handover.excess).toBeUndefined();
  await a.roundWith(0);
  expect([...a.blocks.roots()]).toHaveLength(1);
  expect(network.holders(root)).toContain("a");
  expect(a.handover.excess).toMatchObject({ stuck: [] });
});

test("a copy that fails its probe does not count, and a raised quota ends the offer", async () => {
  const { a, root } = await trio();
  vi.spyOn(a.fetcher, "probe").mockResolvedValue({ copy: "missing", detail: "", bytes: 0 });
  await a.roundWith(MiB);
  expect(a.shares.leaving(root)).toEqual(["a"]);
  await a.roundWith(64 * MiB);
  expect(a.shares.leaving(root)).toEqual([]);
});
