/** Copies that are on their way, damaged or not a replica, which must not be mistaken for finished ones. */
import { expect, test, vi } from "vitest";
import { decodeLack } from "../../../../../src/durability/messages.ts";
import { CopyRepair } from "../../../../../src/features/files/shares/copies/copy-repair.ts";
import {
  askToRead,
  ReadRequests,
} from "../../../../../src/features/files/shares/copies/read-requests.ts";
import { encodeQuestion } from "../../../../../src/features/files/shares/copies/share-questions.ts";
import { Succession } from "../../../../../src/features/files/shares/copies/succession.ts";
import { damageBlock } from "../../../../../harness/shares/damage.ts";
import { all, patience, severalScans, signal } from "../member-of-test.ts";
import { idleGroup, v1, v2 } from "./idle-group.ts";

/** Ann has shared `photos`, and Bob has no copy yet. */
async function pair() {
  const group = idleGroup();
  const [ann, bob] = [await group.join("ann"), await group.join("bob")];
  await ann.hold(v1, "shared");
  group.share("photos", [v1]);
  return { ...group, ann, bob };
}

test("a running fetch keeps its blocks when its copy is no longer needed", async () => {
  const { bob, network, share } = await pair();
  const transfer = Promise.withResolvers<void>();
  const onTransferred = vi.fn(() => transfer.promise);
  network.onTransferred = onTransferred;
  bob.replicator.start();
  await vi.waitUntil(() => onTransferred.mock.calls.length > 0, patience);
  share("photos", [v1], { copiesMin: 1 });
  await severalScans(network, [bob], 2);
  const during = bob.reasonsOf(v1);
  transfer.resolve();
  expect(during).toBe("kept");
});

test("a failed fetch is remembered until its share is removed", async () => {
  const { bob, network, share } = await pair();
  network.onTransferred = () => Promise.reject(new Error("link down"));
  bob.replicator.start();
  await vi.waitUntil(() => bob.replicator.failedFetches.length > 0, patience);
  await severalScans(network, [bob], 2);
  expect(bob.replicator.failedFetches).toHaveLength(1);
  share("photos", []);
  await severalScans(network, [bob], 2);
  expect(bob.replicator.failedFetches).toEqual([]);
});

test("a surplus copy that a job uses does not become a replica", async () => {
  const { bob, share } = await pair();
  share("photos", [v1], { copiesMin: 1, copiesMax: 1 });
  await bob.hold(v1, "used");
  const retain = vi.spyOn(bob.blocks, "retain");
  await bob.replicator.releaseUnneeded();
  expect(bob.held.has(v1.root)).toBe(true);
  expect(retain).not.toHaveBeenCalled();
});

test("removing a pin whose content is not here makes no replica", async () => {
  const { bob } = await pair();
  await bob.pins.add(v1.root, null);
  bob.blocks.release(v1.cid, "pinned");
  await bob.files.unpin(v1.root);
  expect(bob.reasonsOf(v1)).toBe("");
});

test.each([
  ["is current, though the scan has missed it", "kept", v1, true],
  ["is only cached", "cached", v2, false],
] as const)("a copy that %s is no earlier version", async (_fact, reason, current, isHeld) => {
  const { bob, share } = await pair();
  await bob.hold(v1, reason);
  bob.held.add(v1.root, "photos");
  share("photos", [current]);
  const succession = new Succession(bob, () => undefined);
  await succession.review(new Map(), signal);
  await succession.report();
  expect([bob.shares.earlier(), bob.held.has(v1.root)]).toEqual([[], isHeld]);
});

test("a copy whose root block is known to be lost is not intact", async () => {
  const { ann } = await pair();
  damageBlock(ann, v1.cid);
  await all(ann.blocks.verify(signal));
  expect(await ann.local.isIntact(v1.cid, signal)).toBe(false);
});

test("only the blocks that an update adds are read before it replaces a version", async () => {
  const { ann } = await pair();
  await ann.hold(v2, "shared");
  const isIntact = vi.spyOn(ann.blocks, "isIntact");
  expect(await ann.local.canReplace(v2.cid, v1.cid, signal)).toBe(true);
  expect(isIntact).toHaveBeenCalledTimes(2);
});

test("a member that stops fails the reads that it is asked for", async () => {
  const { ann } = await pair();
  const reads = new ReadRequests(ann);
  await reads.stop();
  const ask = (_id: string, question: Uint8Array) => reads.answer("bob", question);
  expect(await askToRead(ask, v1.root, new Uint8Array(8))).toBe("failed");
});

test("a member hurries a missing copy only if it is shared and the question is urgent", async () => {
  const { bob } = await pair();
  const hurry = vi.spyOn(bob.replicator, "hurry").mockReturnValue();
  const hurried: number[] = [];
  for (const [{ root }, isUrgent] of [
    [v1, false],
    [v2, true],
    [v1, true],
  ] as const) {
    const question = encodeQuestion({ root, bytes: 1, isUrgent });
    expect(decodeLack(await bob.data.answerer.answer("ann", question, signal)).items).toBe(1);
    hurried.push(hurry.mock.calls.length);
  }
  expect(hurried).toEqual([0, 0, 1]);
});

test.each(["copy", "block"])("a damaged %s ends the claim that all are whole", async (damaged) => {
  const { ann } = await pair();
  const repair = new CopyRepair({ ...ann, concurrent: () => 0, recordedWholeAt: 1 });
  await repair.stop();
  expect(repair.wholeAt).toBe(1);
  if (damaged === "copy") repair.add(v1.cid);
  else damageBlock(ann, v1.cid);
  await all(ann.blocks.verify(signal));
  expect(repair.wholeAt).toBeUndefined();
});

test("a member says that it is still reading, instead of keeping the asker waiting", async () => {
  const { ann, network } = await pair();
  const read = Promise.withResolvers<boolean>();
  vi.spyOn(ann.local, "isIntact").mockReturnValue(read.promise);
  let result: string | undefined;
  const asked = askToRead(network.askerOf("bob", "ann", signal), v1.root, new Uint8Array(8));
  void asked.then((answer) => (result = answer));
  await vi.waitUntil(() => result, patience).finally(() => read.resolve(true));
  expect(result).toBe("reading");
});

test("a member declines a surplus copy that a job uses, even if it is damaged", async () => {
  const { bob, share } = await pair();
  share("photos", [v1], { copiesMin: 1, copiesMax: 1 });
  await bob.hold(v1, "used");
  bob.blocks.markIncomplete(v1.cid);
  const question = encodeQuestion({ root: v1.root, bytes: 1, isUrgent: false });
  expect(decodeLack(await bob.data.answerer.answer("ann", question, signal)).declined).toBe(1);
});
