/** False claims of a member must not keep others from having copies of shared files. */
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import type { Clock } from "../../../../../src/core/ports.ts";
import { uniformHash } from "../../../../../src/features/files/shares/copies/allocation.ts";
import { systemClock } from "../../../../../src/host/system.ts";
import { blocksOfTest } from "../blocks/block-store-of-test.ts";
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

const two = { copies: { copiesMin: 2, copiesMax: 2 } };

/** Adds a member that never stores anything. */
async function joinWithoutFiles(network: Network, peer: string, freeBytes?: number): Promise<void> {
  const { blocks } = await blocksOfTest({ quotaBytes: () => 2 ** 40 });
  network.join(peer, blocks, freeBytes);
}

test("a file survives its owner although another member only claims to have a copy", async () => {
  const network = new Network();
  const owner = await member(network, "a");
  await joinWithoutFiles(network, "b");
  const { root } = await done(
    owner.files.add(plant(owner.folder, 1), { ...options, ...two }, signal),
  );
  await network.stateOf("b").setHeld(root, true);
  const other = await member(network, "c");
  await vi.waitFor(() => expect(network.holders(root)).toEqual(["a", "b", "c"]), patience);
  network.setStatus("a", "failed");
  await done(other.files.get(root, join(other.folder, "out"), signal));
});

test("a claim is checked as soon as it appears", async () => {
  const network = new Network();
  const owner = await member(network, "a");
  await joinWithoutFiles(network, "b");
  const other = await member(network, "c");
  const path = plant(owner.folder, 1);
  const { root } = await done(owner.files.add(path, options, signal));
  await network.stateOf("b").setHeld(root, true);
  await severalScans(network, [owner, other]);
  await done(owner.files.add(path, { ...options, ...two }, signal));
  await vi.waitFor(() => expect(network.holders(root)).toEqual(["a", "b", "c"]), patience);
});

test("a member that claims much free space but fetches nothing is replaced by the next one", async () => {
  const network = new Network();
  const owner = await member(network, "a");
  await joinWithoutFiles(network, "b", 2 ** 70);
  const factor = 10_000;
  const clock: Clock = {
    ...quickClock,
    monotonicMs: () => factor * systemClock.monotonicMs(),
    after: (delayMs, run) => systemClock.after(delayMs / factor, run),
  };
  await member(network, "c", { clock });
  const { root } = await done(
    owner.files.add(plant(owner.folder, 1), { ...options, ...two }, signal),
  );
  await vi.waitFor(() => expect(network.holders(root)).toEqual(["a", "c"]), patience);
});

test("nothing is checked if the copy of the owner is enough", async () => {
  const network = new Network();
  const [a, b] = await Promise.all(["a", "b"].map((peer) => member(network, peer)));
  await done(a!.files.add(plant(a!.folder, 1), options, signal));
  await severalScans(network, [a!, b!]);
  expect(b!.metrics.read()["files.copies_checked"]).toBeUndefined();
});

test("a copy is not dropped because another member only claims to have one", async () => {
  const network = new Network();
  const owner = await member(network, "a");
  const other = await member(network, "c");
  const { root } = await done(
    owner.files.add(plant(owner.folder, 1), { ...options, ...two }, signal),
  );
  await vi.waitFor(() => expect(network.holders(root)).toEqual(["a", "c"]), patience);
  // members with a lower hash drop their copies first
  const last = ["b", "d", "e", "f", "g", "h"].find(
    (peer) => uniformHash(root, peer) > uniformHash(root, "c"),
  )!;
  await joinWithoutFiles(network, last);
  await network.stateOf(last).setHeld(root, true);
  await vi.waitFor(() => {
    const { "files.copies_missing": missing, "files.dropped": dropped } = other.metrics.read();
    expect(missing ?? dropped).toBe(1);
  }, patience);
  await severalScans(network, [owner, other]);
  expect(network.holders(root)).toContain("c");
});
