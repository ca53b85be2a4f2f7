import { expect, test } from "vitest";
import { simulateNetwork } from "../../sim/network/simulation.ts";
import { afterStep, type Step } from "../../harness/roaming/steps.ts";
import { createWorld } from "../../harness/roaming/world.ts";
import { bySuite } from "../../harness/suite.ts";

test.each(bySuite([3], [2, 3, 4, 75]))(
  "roaming members find their paths: seed %i",
  async (seed) => {
    const { violations, happened } = await simulateNetwork(seed);
    expect(violations).toEqual([]);
    expect(happened?.["pairs through a relay"]).toBeGreaterThan(0);
  },
);

const ipv6Only = { seed: 81_000_198, name: "a member is found at an unverified IPv6 address" };
const slowJoiner = { seed: 81_001_220, name: "a slow newcomer is not dialled until it fails" };
const slowMover = { seed: 158_066_999, name: "a slow member that has moved stays alive" };

test.each(bySuite([ipv6Only], [ipv6Only, slowJoiner, slowMover]))("$name", async ({ seed }) => {
  expect((await simulateNetwork(seed)).violations).toEqual([]);
});

test("a seed takes the same course twice", async () => {
  expect((await simulateNetwork(1)).hash).toBe((await simulateNetwork(1)).hash);
});

test("two members that have met only their inviter find each other without it", async () => {
  const start = (member: number): Step => ({ kind: "start", member });
  const stop = (member: number): Step => ({ kind: "kill", member });
  const subnets = ["a", "b", "c"].map((name) => ({ name, nat: "none" as const }));
  const laptops = subnets.map((_, place) => ({ role: "laptop" as const, place }));
  const world = [stop(1), stop(2)].reduce(afterStep, createWorld(subnets, laptops));
  const steps = [start(1), stop(1), start(2), stop(0), start(1)];
  const { violations, happened } = await simulateNetwork(1, {}, { world, steps });
  expect(violations).toEqual([]);
  expect(happened?.["pairs over TCP"]).toBe(3);
});

test("two homes meet through the public DHT, prefer TCP on one LAN, and meet again", async () => {
  const homes = (["easy", "hard"] as const).map((nat) => ({ name: nat, nat }));
  const laptops = homes.map((_, place) => ({ role: "laptop" as const, place }));
  const apart = afterStep(createWorld(homes, laptops), { kind: "kill", member: 1 });
  const steps: Step[] = [
    { kind: "start", member: 1 },
    { kind: "router-address", place: 0 },
    { kind: "move", member: 1, place: 0 },
    { kind: "move", member: 1, place: 1 },
  ];
  const world = { ...apart, hasPublicDht: true };
  const { violations, happened } = await simulateNetwork(1, {}, { world, steps });
  expect(violations).toEqual([]);
  expect(happened).toMatchObject({ "pairs over TCP": 1, "pairs over UDP or a WebSocket": 3 });
});
