import * as fc from "fast-check";
import { expect, test } from "vitest";
import { untriedKinds, usualFaultKinds } from "../../../../testnet/lab/faults/fault-kinds.ts";
import { planFaults } from "../../../../testnet/lab/faults/fault-plan.ts";
import { isolatedNodes, parsePartition } from "../../../../testnet/lab/record/partition.ts";
import { faultCommandText, randomFaults } from "../../../../testnet/lab/faults/random-faults.ts";
import { cutsText, summarizeCuts } from "../../../../testnet/run/scenario/cuts.ts";
import { parseLeader } from "../../../../testnet/run/scenario/leader.ts";
import { parseScenario } from "../../../../testnet/run/scenario/parse.ts";

const usual = { nodes: 3, kinds: usualFaultKinds, aimsAtLeader: false };
const seeds = fc.integer({ min: 1, max: 999_999_999 });
const textsOf = (options: Parameters<typeof planFaults>[0], seed = 1) =>
  planFaults(options)
    .faultsOf(seed)
    .map(({ atMs, command }) => `${atMs / 1_000} ${faultCommandText(command)}`);

test("every seed leaves each node without a majority for the whole time, while the others have one", async () => {
  const lengths = fc.constantFrom(undefined, 60_000);
  const property = fc.property(
    seeds,
    fc.integer({ min: 2, max: 9 }),
    lengths,
    (seed, nodes, isolateMs) => {
      const faults = planFaults({ ...usual, nodes, isolateMs }).faultsOf(seed);
      const isolated = faults.flatMap(({ atMs, command: { verb, args } }, at) => {
        const isLong = faults[at + 1]?.atMs === atMs + (isolateMs ?? 20_000);
        if (verb !== "partition" || !isLong) return [];
        const minority = isolatedNodes(parsePartition(args, nodes), nodes);
        if (nodes > 2) expect(minority.length).toBeLessThan(nodes / 2);
        return minority;
      });
      expect(new Set(isolated).size).toBe(nodes);
    },
  );
  await fc.assert(property);
});

test("a duration or rate gives the seed's random faults alone, and the defaults end with the same ones", async () => {
  await fc.assert(
    fc.property(seeds, (seed) => {
      const random = randomFaults({
        seed,
        nodes: 3,
        forMs: 30_000,
        perMinute: 30,
        kinds: usualFaultKinds,
      });
      for (const given of [{ forMs: 30_000 }, { perMinute: 30 }])
        expect(planFaults({ ...usual, ...given }).faultsOf(seed)).toEqual(random);
      const later = random.map(({ atMs, command }) => ({ atMs: atMs + 110_000, command }));
      expect(planFaults(usual).faultsOf(seed).slice(6)).toEqual(later);
    }),
  );
  expect([usual, { ...usual, forMs: 5_000 }].map((each) => planFaults(each).forMs)).toEqual([
    140_000, 5_000,
  ]);
});

test("kinds without partitions get no cut, unless its length is given", () => {
  const kills = { ...usual, kinds: ["kill"] } as const;
  expect(textsOf(kills).join()).not.toContain("partition");
  expect(textsOf({ ...usual, nodes: 2, kinds: [], isolateMs: 4_000 })).toEqual([
    expect.stringMatching(/^4 partition \d$/),
    "8 heal",
  ]);
  expect(planFaults({ ...kills, forMs: 5_000, aimsAtLeader: true }).canAim).toBe(false);
});

test("long faults hit the leader, and so do random partitions that begin in a calm", () => {
  expect(textsOf({ ...usual, aimsAtLeader: true }).slice(0, 8)).toEqual([
    "20 partition leader",
    "40 heal",
    "50 partition leader",
    "70 heal",
    "80 kill leader",
    "100 start all",
    "110 pause leader",
    "130 resume all",
  ]);
  const cuts = { ...usual, kinds: ["partition"], forMs: 120_000 } as const;
  const [blind, aimed] = [textsOf(cuts), textsOf({ ...cuts, aimsAtLeader: true })];
  const expected = blind.map((text, at) =>
    at === 0 || blind[at - 1]!.endsWith("heal")
      ? text.replace(/partition.*/, "partition leader")
      : text,
  );
  expect(aimed).toEqual(expected);
  expect(aimed).not.toEqual(blind);
  expect(untriedKinds([["partition", "leader"]], 3).slice(0, 1)).toEqual(["one-way"]);
});

test.each([
  ["1\n", 1],
  ["node-2", 2],
  ["node-2:27017\r\n", 2],
  ['"10.77.0.1"\n"6379"', 0],
  ["10.77.0.2:27017", 1],
  ["n1", 1],
  ["3", undefined],
  ["10.77.0.11", undefined],
  ["", undefined],
  ["no primary", undefined],
])("a leader's command that prints %j names node %s", (printed, node) => {
  expect(parseLeader(printed, ["10.77.0.1:8080", "10.77.0.2:8080", "10.77.0.3:8080"])).toBe(node);
});

test("on loopback, only the port tells which node leads", () => {
  const peers = ["127.0.0.1:5001", "127.0.0.1:5002"];
  expect(["127.0.0.1:5002", "127.0.0.1"].map((it) => parseLeader(it, peers))).toEqual([
    1,
    undefined,
  ]);
});

test("a step can aim at the leader only if the scenario can find it", () => {
  const steps = '[[step]]\ntestnet = "link leader 0 --stall"';
  expect(() => parseScenario("a.toml", `nodes = 3\n${steps}`)).toThrow("set leader to a command");
  expect(parseScenario("a.toml", `nodes = 3\nleader = "./who"\n${steps}`).leader).toBe("./who");
});

test("a pass names its longest partition, and the nodes that always had a majority", () => {
  const cut = (args: string[], toMs: number) => {
    const isolated = isolatedNodes(parsePartition(args, 3), 3);
    return { kind: "partition", label: "", isolated, fromMs: 0, toMs } as const;
  };
  const some = [cut(["0"], 2_000), cut(["0-1", "1-2"], 9_000)];
  const textOf = (cuts: typeof some) => cutsText(summarizeCuts(cuts, 3));
  expect(textOf([])).toBeUndefined();
  expect(textOf(some)).toBe("longest partition: 9.0 s; nodes never isolated: 1-2");
  expect(textOf([...some, cut(["1>all"], 3_000), cut(["2"], 4_000)])).toBe(
    "longest partition: 9.0 s; every node was isolated for at least 2.0 s",
  );
});
