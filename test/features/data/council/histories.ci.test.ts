import { expect, test } from "vitest";
import { runHistory } from "./histories.ts";
import { runLeaseHistory } from "./leases/lease-histories.ts";
import { runLife } from "./lives.ts";
import { plantedBugs } from "./machines.ts";
import { seedsFrom } from "../../../support/counts.ts";
import { slowTest } from "../../../../harness/suite.ts";

test("histories are linearizable while machines fail, voters are replaced and deleted registers forgotten", async () => {
  const total = { voterChanges: 0, collections: 0 };
  for (let seed = 1; seed <= 4; seed++) {
    const { collections, operations, problem, voterChanges } = await runHistory({ seed });
    expect(problem, `seed ${seed}`).toBeUndefined();
    const done = operations.filter(({ outcome }) => outcome === "ok").length;
    expect(done).toBeGreaterThan(operations.length / 4);
    total.voterChanges += voterChanges;
    total.collections += collections;
  }
  expect(Math.min(total.voterChanges, total.collections)).toBeGreaterThan(0);
});

test("no two programs run under one lease while clocks jump and machines stop", async () => {
  for (let seed = 1; seed <= 4; seed++) {
    const { lost, problem, runs } = await runLeaseHistory(seed);
    expect(problem, `seed ${seed}`).toBeUndefined();
    expect(runs).toBeGreaterThan(lost);
  }
});

test("through its whole life, a council decides exactly if a majority is intact, and says so", async () => {
  const events = new Set<string>();
  for (let seed = 1; seed <= 8; seed++) {
    const { happened, problem } = await runLife(seed);
    expect(problem, `seed ${seed}`).toBeUndefined();
    for (const event of Object.keys(happened)) events.add(event);
  }
  const expected = [
    "remounted",
    "restored",
    "overwritten",
    "change refused",
    "recovered",
    "ended quietly",
  ];
  expect([...events]).toEqual(expect.arrayContaining(expected));
});

slowTest.each(seedsFrom("COUNCIL", 4, 9))(
  "a further history of each kind is right (seed %i)",
  async (seed) => {
    expect((await runHistory({ seed })).problem, "register").toBeUndefined();
    expect((await runLeaseHistory(seed)).problem, "lease").toBeUndefined();
    expect((await runLife(seed)).problem, "life").toBeUndefined();
  },
);

slowTest("a life shows a voter that votes after a restore", async () => {
  for (let seed = 1; seed <= 100; seed++) {
    const { problem } = await runLife(seed, "voter restored from a backup");
    if (problem?.endsWith("reads without a majority")) return;
  }
  expect.fail("no life shows it");
});

slowTest.each(plantedBugs)("a planted bug is found: %s", async (bug) => {
  const isLease = bug === "lease that trusts the wall clock";
  for (let seed = 1; seed <= 200; seed++) {
    const run = isLease ? runLeaseHistory(seed, bug) : runHistory({ seed, bug, voters: 3 });
    if ((await run).problem !== undefined) return;
  }
  expect.fail("no history shows it");
});
