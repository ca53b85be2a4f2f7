/** Which copies a member confirms, in an audit and when it is asked to read one. */
import { expect, test, vi } from "vitest";
import { isNothing } from "../../../../../src/durability/amount.ts";
import { decodeLack } from "../../../../../src/durability/messages.ts";
import type { RetentionReason } from "../../../../../src/features/files/shares/blocks/index-rows.ts";
import { askToRead } from "../../../../../src/features/files/shares/copies/read-requests.ts";
import {
  encodeQuestion,
  questionsId,
} from "../../../../../src/features/files/shares/copies/share-questions.ts";
import { codedError } from "../../../../support/coded-error.ts";
import { takeViolations } from "../../../../support/violations.ts";
import { damageBlock } from "../../../../../harness/shares/damage.ts";
import { all, signal } from "../member-of-test.ts";
import { idleGroup, v1, v2 } from "./idle-group.ts";

async function holder(...reasons: RetentionReason[]) {
  const group = idleGroup();
  const [ann, bob] = [await group.join("ann"), await group.join("bob")];
  group.share("photos", [v1]);
  await ann.shares.setHeld(v1.root, true);
  await bob.hold(v1, ...reasons);
  bob.held.add(v1.root, "photos");
  const ask = group.network.askerOf("ann", "bob", signal);
  const question = encodeQuestion({ root: v1.root, bytes: 1, isUrgent: false });
  const lack = async () => decodeLack(await ask(questionsId, question));
  const confirms = async (): Promise<boolean> => isNothing(await lack());
  const read = (token = 0) => askToRead(ask, v1.root, new Uint8Array(8).fill(token));
  return { ...group, bob, lack, confirms, read };
}

const surplus = { copiesMin: 1, copiesMax: 1 };

test.each([
  ["pinned", ["current", "surplus", "earlier", "removed", "dropping"], []],
  ["shared", ["current", "earlier"], ["surplus"]],
  ["kept", ["current", "earlier"], ["surplus"]],
  ["used", [], ["surplus"]],
  ["cached", [], []],
] as const)("a %s copy is confirmed if it is: %j", async (reason, confirmedIf, declinedIf) => {
  const { bob, share, lack } = await holder(reason);
  const states = {
    current: () => share("photos", [v1]),
    surplus: () => share("photos", [v1], surplus),
    earlier: () => share("photos", [v2]),
    removed: () => share("photos", []),
    dropping: () => {
      share("photos", [v1]);
      vi.spyOn(bob.proof, "isDropping").mockReturnValueOnce(true);
    },
    incomplete: () => bob.blocks.markIncomplete(v1.cid),
  };
  const confirmed: string[] = [];
  const declined: string[] = [];
  for (const [state, enter] of Object.entries(states)) {
    enter();
    const answer = await lack();
    if (isNothing(answer)) confirmed.push(state);
    if (answer.declined) declined.push(state);
  }
  expect([confirmed, declined]).toEqual([confirmedIf, declinedIf]);
});

test("a copy that is released during the audit is not confirmed", async () => {
  const { bob, confirms } = await holder("kept", "cached");
  vi.spyOn(bob.store, "flushed").mockImplementationOnce(async () =>
    bob.blocks.release(v1.cid, "kept"),
  );
  expect(await confirms()).toBe(false);
});

test("a copy is not confirmed while a block is known to be lost", async () => {
  const { bob, confirms } = await holder("kept");
  expect(await confirms()).toBe(true);
  damageBlock(bob, v1.blocks[1]!.cid);
  await all(bob.blocks.verify(signal));
  expect(await confirms()).toBe(false);
  await bob.blocks.putMany(v1.blocks);
  expect(await confirms()).toBe(true);
});

test("a copy without its root block is not confirmed, even if its walk says so", async () => {
  const { bob, confirms } = await holder("kept");
  const loseRoot = async (): Promise<void> => {
    damageBlock(bob, v1.cid);
    await all(bob.blocks.verify(signal));
  };
  // Damage that shows only after the walk is no bug.
  vi.spyOn(bob.store, "flushed").mockImplementationOnce(loseRoot);
  await confirms();
  vi.spyOn(bob.local, "isWhole").mockResolvedValue(true);
  await codedError(confirms, "INTERNAL");
  expect(takeViolations()).toEqual(["a confirmed share is retained and on disk"]);
});

test("each request gets a read of its own, which finds newer damage", async () => {
  const { bob, read } = await holder("kept");
  expect(await read(1)).toBe("intact");
  damageBlock(bob, v1.blocks[1]!.cid);
  expect([await read(1), await read(2)]).toEqual(["intact", "failed"]);
});

test("a copy that may be evicted is not read for others", async () => {
  const { read } = await holder("cached");
  expect(await read()).toBe("failed");
});

test("an update cannot replace a version if it lacks a block that both use", async () => {
  const { bob } = await holder("kept");
  await bob.hold(v2, "kept");
  const canReplace = (): Promise<boolean> => bob.local.canReplace(v2.cid, v1.cid, signal);
  expect(await canReplace()).toBe(true);
  damageBlock(bob, v1.blocks[0]!.cid);
  await all(bob.blocks.verify(signal));
  expect(await canReplace()).toBe(false);
});

test("a copy that has lost its root block is not intact", async () => {
  const { bob } = await holder("kept");
  damageBlock(bob, v1.cid);
  expect(await bob.local.isIntact(v1.cid, signal)).toBe(false);
});
