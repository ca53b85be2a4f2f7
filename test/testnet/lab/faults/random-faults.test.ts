import * as fc from "fast-check";
import { expect, test } from "vitest";
import { parseDirections } from "../../../../testnet/lab/faults/faults.ts";
import { parsePartition } from "../../../../testnet/lab/record/partition.ts";
import {
  faultCommandText,
  faultCommandWords,
  parseFaultKinds,
  randomFaults,
  possibleFaultKinds,
} from "../../../../testnet/lab/faults/random-faults.ts";
import { parseStep } from "../../../../testnet/run/steps/steps.ts";
import { parseScenario } from "../../../../testnet/run/scenario/parse.ts";
import { randomScenario } from "../../../../testnet/run/scenario/random-scenario.ts";
import { codedError } from "../../../support/coded-error.ts";
import { isWindows } from "../../../../src/host/platform/os.ts";
import { scaled } from "../../../../harness/suite.ts";

const options = { seed: 7, nodes: 6, forMs: 600_000, perMinute: 30 };

test("the same seed draws the same faults, another seed others", () => {
  const lines = (seed: number): string[] =>
    randomFaults({ ...options, seed }).map(
      ({ atMs, command }) => `${atMs} ${faultCommandText(command)}`,
    );
  expect(lines(7)).toEqual(lines(7));
  expect(lines(7)).not.toEqual(lines(8));
});

test("there are as many faults as the rate says, of every kind", () => {
  const drawn = randomFaults({ ...options, forMs: 60 * 60_000 });
  expect(drawn.length).toBeGreaterThan(1_650);
  expect(drawn.length).toBeLessThan(1_950);
  const verbs = (faults: typeof drawn) => new Set(faults.map(({ command }) => command.verb));
  expect(verbs(drawn).size).toBe(isWindows ? 5 : 7); // no pause and resume
  expect(verbs(randomFaults({ ...options, kinds: ["clock"] }))).toContain("clock");
  expect(drawn.some(({ command: { args } }) => args[0]?.includes(">"))).toBe(true);
});

test("every fault can be done: only what is there is killed or paused, only what is not is brought back", async () => {
  await fc.assert(
    fc.property(fc.nat(), fc.integer({ min: 2, max: 12 }), (seed, nodes) => {
      const state = new Map<string, string>();
      for (const { command } of randomFaults({
        ...options,
        seed,
        nodes,
        kinds: [...possibleFaultKinds, "clock"],
      })) {
        const { verb, args } = command;
        const [node = ""] = args;
        const before = state.get(node);
        if (verb === "kill" || verb === "pause") expect(before).toBeUndefined();
        if (verb === "start") expect(before).toBe("kill");
        if (verb === "resume") expect(before).toBe("pause");
        if (verb === "kill" || verb === "pause") state.set(node, verb);
        if (verb === "start" || verb === "resume") state.delete(node);
        expect(state.size).toBeLessThanOrEqual(Math.max(1, nodes / 3));
        if (verb === "partition") parsePartition(args, nodes);
        if (verb === "link") parseDirections(args, nodes);
        expect(parseStep(faultCommandWords(command)).command.name()).toBe(verb);
      }
    }),
    { numRuns: scaled(30) },
  );
});

test("only the chosen kinds are drawn, and what ends them", () => {
  const drawn = (kinds: string) => randomFaults({ ...options, kinds: parseFaultKinds(kinds) });
  const verbs = (kinds: string) => new Set(drawn(kinds).map(({ command }) => command.verb));
  expect(verbs("kill,link")).toEqual(new Set(["kill", "start", "link"]));
  if (!isWindows) expect(verbs("pause")).toEqual(new Set(["pause", "resume"]));
  const groups = (kinds: string) =>
    drawn(kinds).flatMap(({ command: { verb, args } }) => {
      return verb === "partition" ? [parsePartition(args, options.nodes)] : [];
    });
  expect(groups("partition").every(({ partition }) => partition?.flat().length === 6)).toBe(true);
  expect(groups("one-way").every(({ oneWay }) => oneWay.length === 1)).toBe(true);
  const bridged = groups("bridge").map(({ partition }) => partition ?? []);
  expect(bridged.length).toBeGreaterThan(10);
  for (const sides of bridged) {
    expect(sides.flat()).toHaveLength(7); // one node is on both sides,
    for (const side of sides) expect(new Set(side).size).toBeGreaterThan(1); // and cuts others from each other
  }
});

test("faults that cannot be drawn are refused", async () => {
  await codedError(() => parseFaultKinds("kill,fire"), "USAGE");
  await codedError(() => randomFaults({ ...options, nodes: 1 }), "USAGE");
  await codedError(() => randomFaults({ ...options, nodes: 2, kinds: ["bridge"] }), "USAGE");
});

test("a fault is printed as a shell takes it", () => {
  const text = faultCommandText({
    verb: "link",
    args: ["0>1"],
    options: { latency: "5ms", stall: true },
  });
  expect(text).toBe("link '0>1' --latency 5ms --stall");
});

test("faults at the same time are a valid scenario", () => {
  const tested = {
    nodes: 3,
    program: "server",
    daemon: false,
    always: ["check"],
    eventually: [],
    eventuallyMs: 1_000,
    model: undefined,
  };
  const heal = { atMs: 5, command: { verb: "heal", args: [], options: {} } } as const;
  const { steps } = parseScenario("seed.toml", randomScenario(tested, [heal, heal], 5));
  expect(steps.map(({ text }) => text)).toEqual([
    "the program keeps running",
    "always check",
    "wait 0.005 s",
    "heal",
    "wait 0.001 s",
    "heal",
    "wait 0.001 s",
    "heal --all",
    "recovery",
  ]);
});
