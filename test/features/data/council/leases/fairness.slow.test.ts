/** Contention for one lease on real daemons. */
import { join } from "node:path";
import { setTimeout as work } from "node:timers/promises";
import { expect, test } from "vitest";
import { buildRelease, lastRelease } from "../../../../../harness/releases/build.ts";
import { connect } from "../../../../../src/index.ts";
import { namedDaemons } from "../../../../support/named-daemons.ts";

/** Returns who held the lease, in order. Each member asks again as soon as it has released it. */
async function contend(
  names: readonly string[],
  builds: Readonly<Record<string, string>>,
  forMs: number,
): Promise<string[]> {
  const { folder, run, untilPrints } = await namedDaemons(names, builds);
  await run(names[0]!, `council create main --voters ${names.slice(0, 3).join()}`);
  for (const name of names) await untilPrints(name, "--json lease ls", '"leases"');
  const holders: string[] = [];
  let isHeld = false;
  let endMs = Infinity;
  const takeTurns = async (name: string): Promise<void> => {
    const node = await connect(join(folder, name));
    const job = async (): Promise<void> => {
      expect(isHeld).toBe(false);
      isHeld = true;
      holders.push(name);
      await work(200);
      isHeld = false;
    };
    while (performance.now() < endMs) await node.withLease("db", job);
  };
  // Members that ask at the same moment reach the queue at different times, so the lease is held until all are in it.
  const queuing = names.filter((name) => !(name in builds));
  const { turns } = await (
    await connect(join(folder, names[0]!))
  ).withLease("db", async () => {
    for (const name of queuing) await run(name, "logs --set-level debug");
    const started = Promise.all(names.map(takeTurns));
    for (const name of queuing) await untilPrints(name, "logs", "/waiters/");
    endMs = performance.now() + forMs;
    return { turns: started };
  });
  await turns;
  return holders;
}

test("five members contend for a minute, and none is overtaken", { timeout: 240_000 }, async () => {
  const names = ["ann", "bob", "cat", "dan", "eve"];
  const holders = await contend(names, {}, 60_000);
  console.log(`${holders.length} turns`);
  // Nobody has a second turn while another one still waits for its own.
  const round = holders.slice(0, names.length);
  expect(round.toSorted()).toEqual(names);
  expect(holders).toEqual(holders.map((_, at) => round[at % names.length]));
  expect(holders.length).toBeGreaterThan(100);
});

test(
  "voters of the last release keep the queue, and its members get the lease without one",
  { timeout: 240_000 },
  async () => {
    const old = buildRelease(lastRelease);
    const names = ["ann", "bob", "cat", "dan"];
    const holders = await contend(names, { bob: old, cat: old }, 8_000);
    expect(new Set(holders)).toEqual(new Set(names));
    const queued = holders.filter((name) => name === "ann" || name === "dan");
    expect(queued).toEqual(queued.map((_, at) => queued[at % 2]));
    expect(queued[0]).not.toBe(queued[1]);
  },
);
