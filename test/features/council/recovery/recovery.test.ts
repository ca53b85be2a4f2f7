/** What recoveries keep, in virtual time. */
import { expect, test } from "vitest";
import {
  choose,
  copyId,
  type Holding,
} from "../../../../src/features/council/recovery/recovery-choice.ts";
import type { OnDiscards } from "../../../../src/features/council/recovery/recovery.ts";
import { ballotOf } from "../../../../src/features/council/register.ts";
import { type Machine, Machines } from "../machines.ts";

async function startCouncil() {
  const machines = new Machines(3, 1, undefined);
  await machines.createCouncil(3);
  const [ann, bob, cy] = machines.all as [Machine, Machine, Machine];
  const put = async (key: string, value: string | null) => {
    await machines.finish(bob.council.proposer.change(key, () => value));
    await machines.pass(10_000);
  };
  const recover = async (onDiscards: OnDiscards = async () => undefined) => {
    const found = await machines.finish(ann.node.councils.salvage("main"));
    await machines.finish(ann.node.councils.recover("main", [ann.peer], found, onDiscards));
    return found;
  };
  return { machines, ann, bob, cy, put, recover };
}

test("one intact survivor of three proves its deletions, and erases nothing that it has missed", async () => {
  const { machines, ann, bob, cy, put, recover } = await startCouncil();
  ann.shutDown();
  await put("key/missed", "v");
  machines.start(ann);
  await put("key/gone", "v");
  bob.saveBackup();
  await put("key/gone", null);
  await machines.finish(bob.council.proposer.collect("key/gone"));
  expect(await machines.finish(ann.council.staleKeys("key/"))).toEqual([]);
  for (const machine of [bob, cy]) machine.shutDown();
  bob.overwrite();
  machines.start(bob);
  const before = machines.records;
  await expect(recover(() => Promise.reject(new Error("disk full")))).rejects.toThrow("disk full");
  expect(machines.records).toEqual(before);
  await recover();
  expect(await machines.finish(ann.council.keys("key/"))).toEqual(["key/missed"]);
});

test("versions rise in a recovery although the clock has gone back by years", async () => {
  const { machines, ann, bob, cy, put, recover } = await startCouncil();
  await put("key/x", "v");
  for (const machine of [bob, cy]) machine.shutDown();
  const { floor } = await recover();
  ann.shutDown();
  ann.move();
  ann.wallAheadMs = -20 * 365 * 86_400_000;
  machines.start(ann);
  expect((await recover()).floor.version).toBeGreaterThan(floor.version + 1e9);
});

function holding(council: string, version: number, value: string | null, change?: string): Holding {
  const promised = ballotOf(version, "0".repeat(16));
  const register = { version, value, changes: change === undefined ? [] : [change] };
  const state = { promised, accepted: change === undefined ? "" : promised, register, ageMs: 0 };
  return { council, voter: { peer: council, store: "" }, isIntact: true, state };
}

test.for([
  ["the later council's change", holding("b", 9, "later", "id"), undefined, "later"],
  ["a change over a mere copy", holding("b", 9, "copy", copyId), undefined, "a"],
  ["the preferred council's copy", holding("b", 9, "copy", copyId), "b", "copy"],
  ["the preferred council's deletion", holding("b", 1, null, "id"), "b", null],
  ["what only one council knows", holding("b", 9, null), "b", "a"],
] as const)("a merge keeps %s", ([, other, preferred, kept]) => {
  const rules = { complete: new Set(["a", "b"]), preferred };
  expect(choose("key/x", [holding("a", 5, "a", "id"), other], rules).kept).toBe(kept);
});

test("a floor proves a deletion only if the intact survivors have missed no decision", () => {
  const holdings = [holding("a", 9, null), { ...holding("a", 5, "v", "id"), isIntact: false }];
  const kept = (...complete: string[]) =>
    choose("key/x", holdings, { complete: new Set(complete), preferred: undefined }).kept;
  expect([kept("a"), kept()]).toEqual([null, "v"]);
});
