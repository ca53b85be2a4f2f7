/** Schedules of private namespaces whose outcome is known, and random ones. Nodes 0 and 1 are owners, 2 an admin, 3 the creator. */
import { expect, test } from "vitest";
import { drawScopePlan, pairsAround, type Step } from "../../sim/scopes/plan.ts";
import { simulateScope } from "../../sim/scopes/simulation.ts";
import type { Access } from "../../src/private-namespaces/policy.ts";

const nodes = [0, 1, 2, 3, 4, 5];

/** Those with access join at once, unless they are `late`. */
async function run(given: Record<number, Access>, steps: Step[], late: number[] = []) {
  const access = nodes.map((node) => given[node] ?? (node === 3 ? "write" : "none"));
  const joins = nodes.filter((node) => node in given && !late.includes(node));
  const all = [...joins.map((node): Step => ({ atMs: 0, node, kind: "join" })), ...steps];
  const plan = {
    seed: 1,
    nodes: nodes.length,
    connectionsWanted: 5,
    access,
    steps: all,
    healMs: Math.max(30_000, ...all.map(({ atMs }) => atMs + 1)),
  };
  const outcome = await simulateScope(plan);
  expect(outcome.violations).toEqual([]);
  return outcome;
}

function cut(atMs: number, forMs: number, side: number[]): Step {
  return { atMs, forMs, node: 0, kind: "cut", pairs: pairsAround(side, nodes.length) };
}

const rule = (atMs: number, node: number, subject: number, access: Access): Step => ({
  atMs,
  node,
  kind: "rule",
  subject,
  access,
});

/** Node 4 overwrites a value while it is cut off with node 2, and loses its access meanwhile. */
const race: Step[] = [
  { atMs: 2_000, node: 3, kind: "overwrite" },
  cut(3_000, 8_000, [2, 4]),
  rule(4_000, 0, 4, "none"),
  { atMs: 5_000, node: 4, kind: "overwrite" },
];

test("the writes of a revoked member stay everywhere if a writer took them in", async () => {
  const { copies } = await run({ 1: "read", 2: "write", 4: "write" }, race);
  for (const node of [1, 2, 3])
    expect(copies[node]).toMatchObject({ values: { "shared 0": "5000" }, setAside: 0 });
});

test("a reader that alone took them in refills, and the overwritten value returns", async () => {
  const { copies } = await run({ 2: "read", 4: "write" }, race);
  expect(copies[2]).toMatchObject({ values: { "shared 0": "2000" }, setAside: 1 });
  expect(copies[4]).toMatchObject({ access: "none", values: { "shared 0": "5000" } });
});

test("a demoted writer's unsent write merges when it may write again", async () => {
  const steps = [...race.with(2, rule(4_000, 0, 4, "read")), rule(60_000, 0, 4, "write")];
  const { copies } = await run({ 4: "write" }, steps);
  expect(copies[4]).toMatchObject({ setAside: 1 });
  expect(copies[3]).toMatchObject({ values: { "shared 0": "5000" } });
});

test("a promoted reader does not bring back the writes of a revoked member", async () => {
  const { copies } = await run({ 2: "read", 4: "write" }, [...race, rule(60_000, 0, 2, "write")]);
  expect(copies[2]).toMatchObject({ values: { "shared 0": "2000" }, setAside: 1 });
});

test("when the only writer is removed, a reader does not refill from an empty one", async () => {
  const steps: Step[] = [
    { atMs: 2_000, node: 0, kind: "remove", subject: 3 },
    { atMs: 4_000, node: 1, kind: "join" },
  ];
  const { copies, wasRecovered } = await run({ 1: "write", 4: "read" }, steps, [1]);
  expect(wasRecovered).toBe(true);
  for (const node of [1, 4])
    expect(copies[node]).toMatchObject({ values: { first: "value" }, setAside: 0 });
});

test("a denial holds although another admin removes the creator meanwhile; others keep access", async () => {
  const { copies } = await run({ 1: "write", 2: "read", 4: "read" }, [
    cut(2_000, 8_000, [1]),
    rule(3_000, 1, 4, "none"),
    { atMs: 5_000, node: 0, kind: "remove", subject: 3 },
  ]);
  expect([1, 2, 4].map((node) => copies[node]?.access)).toEqual(["write", "read", "none"]);
});

test("when two managers each deny one of the last two holders, nothing is lost", async () => {
  const denials = [cut(2_000, 5_000, [0, 3]), rule(3_000, 0, 4, "none"), rule(3_000, 1, 3, "none")];
  const denied = await run({ 4: "write" }, denials);
  expect([3, 4].map((node) => denied.copies[node]?.access)).toEqual(["none", "none"]);
  const { copies } = await run({ 4: "write" }, [...denials, rule(20_000, 0, 4, "write")]);
  expect(copies[4]).toMatchObject({ access: "write", values: { first: "value" } });
});

test("a writer that was denied and is allowed again brings its writes, and deletions hold", async () => {
  const { copies } = await run({ 4: "write" }, [
    { atMs: 1_000, node: 3, kind: "put" },
    cut(2_000, 5_000, [4]),
    rule(3_000, 0, 4, "none"),
    { atMs: 4_000, node: 4, kind: "put" },
    { atMs: 9_000, node: 3, kind: "delete" },
    rule(25_000, 0, 4, "write"),
  ]);
  for (const node of [3, 4])
    expect(copies[node]?.values).toEqual({ first: "value", "key 1": "value" });
});

test("a copy whose clock is hours behind is not ready before it has everything", async () => {
  const steps: Step[] = [
    { atMs: 0, node: 4, kind: "clock", byMs: -7_200_000, forMs: 20_000 },
    { atMs: 1_000, node: 4, kind: "join" },
    { atMs: 10_000, node: 4, kind: "put" },
  ];
  const { copies } = await run({ 4: "write" }, steps, [4]);
  expect(copies[4]?.values).toEqual({ first: "value" });
});

test("a copy that refuses entries for the quota is not ready", async () => {
  const steps: Step[] = [
    ...Array.from({ length: 20 }, (_, at): Step => ({ atMs: 10 * at, node: 3, kind: "large put" })),
    { atMs: 1_000, node: 3, kind: "quota", bytes: 100_000 },
    { atMs: 2_000, node: 4, kind: "join" },
    { atMs: 120_000, node: 4, kind: "put" },
    { atMs: 121_000, node: 3, kind: "quota", bytes: 10_000_000 },
  ];
  const { copies } = await run({ 4: "write" }, steps, [4]);
  expect(Object.keys(copies[4]!.values)).toHaveLength(21);
});

test.each([1, 2, 3])("the invariants hold under random faults: seed %i", async (seed) => {
  const { violations, acknowledged } = await simulateScope(drawScopePlan(seed));
  expect(violations).toEqual([]);
  expect(acknowledged).toBeGreaterThan(0);
});
