import { expect, test } from "vitest";
import { durabilityLimits } from "../../src/durability/limits.ts";
import { strandedChanges } from "../../src/durability/stranded-changes.ts";
import { noteConfirmation } from "../../src/state/deletions/confirmations.ts";
import { lastBatchNumber } from "../../src/state/storage/batch-log.ts";
import type { Store } from "../../src/core/ports.ts";
import { stampOf } from "../../harness/state.ts";
import { Group, type Member } from "./group.ts";

/** Bob's copy has three changes of the writer Ann, and one of the former writer Eve. */
function frozenCopy() {
  const group = new Group(3);
  const [ann, bob, eve] = group.members as [Member, Member, Member];
  ann.put("a", "b", "c");
  eve.put("d");
  for (const each of [ann, eve]) each.sendTo(bob);
  const stranded = ({ writers = [ann], isSetAside = false } = {}) => {
    const policy = {
      holders: () => group.members.map(({ peer }) => peer),
      isReadyWriter: (peer: string) => writers.some((each) => each.peer === peer),
    };
    return strandedChanges({ state: bob.state, isSetAside }, policy, bob.peer);
  };
  const confirm = (upToMs: number): void => {
    const store = bob.state.signed as Store;
    const confirmation = { batchNumber: lastBatchNumber(store), stamp: stampOf(upToMs) };
    noteConfirmation(store, ann.peer, confirmation, 1);
  };
  return { group, ann, bob, eve, stranded, confirm };
}

test("a member that never wrote has nothing alone, however large its copy", () => {
  const { ann, bob, stranded } = frozenCopy();
  for (let at = 0; at <= durabilityLimits.countedBatchesMax; at++) ann.put(`key${at}`);
  ann.sendTo(bob);
  expect(stranded().items).toBe(0);
});

test("its own change counts, even if it is too far back to be counted exactly", () => {
  const { ann, bob, stranded } = frozenCopy();
  bob.put("mine");
  expect(stranded()).toMatchObject({ items: 1, isAtLeast: undefined });
  for (let at = 0; at <= durabilityLimits.countedBatchesMax; at++) ann.put(`key${at}`);
  ann.sendTo(bob);
  expect(stranded()).toMatchObject({ items: 1, isAtLeast: true });
});

test("changes that a writer was found to have do not count", () => {
  const { ann, bob, confirm, eve, stranded } = frozenCopy();
  bob.put("sent", "too");
  confirm(bob.clock.wallMs() + 60_000);
  expect(stranded().items).toBe(0);
  bob.put("unsent");
  expect(stranded({ writers: [eve, ann] }).items).toBe(1);
  expect(stranded({ writers: [eve] }).items).toBe(3);
});

test("a change that was ahead of the writer's clock was not compared, and counts", async () => {
  const { bob, confirm, group, stranded } = frozenCopy();
  bob.put("sent", "too");
  await group.run(10_000);
  bob.put("ahead");
  confirm(bob.clock.wallMs() - 5_000);
  expect(stranded().items).toBe(1);
});

test("a copy that was set aside also has the changes of former writers alone", () => {
  const { bob, stranded } = frozenCopy();
  bob.put("mine");
  expect(stranded({ isSetAside: true }).items).toBe(2);
  expect(stranded({ isSetAside: true, writers: [bob] }).items).toBe(5);
});

test("without a writer's complete copy, everything counts", () => {
  expect(frozenCopy().stranded({ writers: [] }).items).toBe(4);
});
