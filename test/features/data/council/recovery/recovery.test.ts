/** What recoveries keep, in virtual time. */
import { expect, test, vi } from "vitest";
import type { Council } from "../../../../../src/features/data/council/council.ts";
import {
  choose,
  copyId,
  type Holding,
} from "../../../../../src/features/data/council/recovery/recovery-choice.ts";
import {
  type OnDiscards,
  salvage,
} from "../../../../../src/features/data/council/recovery/recovery.ts";
import { ballotOf } from "../../../../../src/features/data/council/register.ts";
import type { Voter } from "../../../../../src/features/data/council/voters.ts";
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
  expect(ann.localVoters.voterIn(ann.council.id)!.keys("key/")).toEqual([]);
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

const restored = (one: Holding): Holding => ({ ...one, isIntact: false });

test.for<[string, Holding[], string | null, discarded: string[]]>([
  ["the same value", [holding("a", 5, "v", "id"), holding("a", 5, "v", "id")], "v", []],
  ["a later value", [holding("a", 5, "v", "id"), holding("a", 6, "w", "id")], "w", ["v"]],
  ["a later deletion", [holding("a", 5, "v", "id"), holding("a", 6, null, "id")], null, ["v"]],
  ["an earlier deletion", [holding("a", 5, "v", "id"), holding("a", 4, null, "id")], "v", []],
  ["an empty value", [holding("a", 5, "", "id"), holding("a", 6, null, "id")], null, [""]],
  ["an intact value and a floor", [holding("a", 5, "v", "id"), holding("a", 9, null)], "v", []],
  ["a low floor", [restored(holding("a", 5, "v", "id")), holding("a", 4, null)], "v", []],
  [
    "a restored floor",
    [restored(holding("a", 5, "v", "id")), restored(holding("a", 9, null))],
    "v",
    [],
  ],
  ["a tie of two councils", [holding("a", 5, "v", "id"), holding("b", 5, "w", "id")], "w", ["v"]],
  ["a higher version", [holding("a", 6, "v", "id"), holding("b", 5, "w", "id")], "v", ["w"]],
])("survivors with %s give one choice in any order", ([, holdings, kept, discarded]) => {
  const rules = { complete: new Set(["a", "b"]), preferred: undefined };
  for (const order of [holdings, holdings.toReversed()]) {
    const choice = choose("key/x", order, rules);
    expect(choice.kept).toBe(kept);
    expect(choice.discards.map(({ value }) => value)).toEqual(discarded);
    expect(choice.isDisputed).toBe(order.some(({ state }) => state.register.value !== kept));
  }
});

test("one lease with the fencing tokens of two recoveries is not disputed", () => {
  const holdings = ["a", "b"].map((id, fence) => holding(id, 5, `{"fence":${fence}}`, copyId));
  const rules = { complete: new Set<string>(), preferred: undefined };
  expect(choose("lease/x", holdings, rules)).toMatchObject({ isDisputed: false, discards: [] });
});

test.for([
  ["one voter of two is intact", "ab", "", "a", false],
  ["one voter of three is intact", "abc", "", "a", true],
  ["only the new voters are intact", "ab", "cde", "ab", true],
  ["only the old voters are intact", "cde", "ab", "ab", true],
] as const)(
  "a recovery knows whether it may be stale: %s",
  async ([, now, before, intact, mayBeStale]) => {
    const group = (names: string) => Array.from(names, (peer) => ({ peer, store: peer }));
    const council = {
      id: "id",
      voters: { epoch: 1, voters: group(now), ...(before && { replaced: group(before) }) },
      // The others were restored: they no longer vote, but can be read.
      status: async ([voter]: Voter[]) => [
        { error: intact.includes(voter!.peer) ? undefined : "" },
      ],
      links: {
        ask: async (_: string, kind: string) =>
          kind === "list" ? [] : holding("id", 1, null).state,
      },
    };
    expect(await salvage([council as unknown as Council], 0)).toMatchObject({ mayBeStale });
  },
);

test("a council that has a majority, or regains it during a recovery, is not replaced", async () => {
  const { machines, ann, bob, cy, recover } = await startCouncil();
  const { councils } = ann.node;
  const before = machines.records;
  await expect(recover()).rejects.toThrow("still has a majority");
  for (const machine of [bob, cy]) machine.shutDown();
  const found = await machines.finish(councils.salvage("main"));
  {
    using read = vi.spyOn(ann.council.proposer, "read");
    read.mockRejectedValue(new Error("no proof of a loss"));
    await expect(recover()).rejects.toThrow("no proof of a loss");
  }
  machines.start(bob);
  const recovery = councils.recover("main", [ann.peer], found, async () => undefined);
  await expect(machines.finish(recovery)).rejects.toThrow("still has a majority");
  expect(machines.records).toEqual(before);
});

test("a recovery does not overwrite another admin's, and two at once can be merged", async () => {
  const { machines, ann, bob, cy, put, recover } = await startCouncil();
  await put("key/x", "v");
  for (const machine of [bob, cy]) machine.shutDown();
  const found = await machines.finish(ann.node.councils.salvage("main"));
  const again = () => ann.node.councils.recover("main", [ann.peer], found, async () => undefined);
  await recover(() => Promise.reject(new Error("nothing is discarded")));
  const before = machines.records;
  await expect(machines.finish(again())).rejects.toThrow("has just replaced");
  expect(machines.records).toEqual(before);
  machines.publish(ann, { record: { ...before[0]!, id: "0".repeat(32) }, seen: [] });
  expect(machines.records).toHaveLength(2);
  await recover();
  expect(machines.records).toHaveLength(1);
  expect((await machines.finish(ann.council.proposer.read("key/x"))).register.value).toBe("v");
});
