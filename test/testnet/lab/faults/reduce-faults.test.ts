import { expect, test } from "vitest";
import {
  type FaultCommand,
  faultCommandText,
} from "../../../../testnet/lab/faults/random-faults.ts";
import {
  reduceFaults,
  replaysNeeded,
  type Schedule,
} from "../../../../testnet/lab/faults/reduce-faults.ts";

function fault(atMs: number, verb: FaultCommand["verb"], ...args: string[]) {
  return { atMs, command: { verb, args, options: {} } };
}

const failed = {
  faults: [
    fault(1_000, "partition", "0", "1-2"),
    fault(4_000, "partition", "1-2", "0"),
    fault(5_000, "pause", "1"),
    fault(8_000, "heal"),
    fault(9_000, "kill", "2"),
    fault(12_000, "resume", "1"),
  ],
  forMs: 15_000,
};

/** Reduces it for a program that fails if `isWrong` is true for the commands. */
async function reduce(isWrong: (commands: readonly string[]) => boolean) {
  const runs: Schedule[] = [];
  let announced = 0;
  const fewest = await reduceFaults(failed, {
    fails: async (schedule) => {
      runs.push(schedule);
      return isWrong(schedule.faults.map(({ command }) => faultCommandText(command)));
    },
    controlMs: failed.forMs,
    jobs: 1,
    onPhase: async ({ runsMax, forMs }) => {
      expect(runs.length).toBeLessThanOrEqual(announced);
      announced = runs.length + runsMax;
      expect(forMs).toBeLessThanOrEqual(failed.forMs);
    },
  });
  expect(runs.length).toBeLessThanOrEqual(announced);
  return { runs, fewest };
}

test("a single cause is found in short runs with one fault each, the latest first", async () => {
  const { runs, fewest } = await reduce((commands) => commands.includes("pause 1"));
  expect(runs.map(({ faults }) => faults.map(({ command }) => command.verb))).toEqual([
    [],
    ["kill"],
    ["pause"],
  ]);
  expect(fewest).toEqual({ faults: [fault(5_000, "pause", "1")], forMs: 12_000 });
});

test.each([
  ["partition", "heal", 20_000, 20_000],
  ["kill", "start", 20_000, 20_000],
  ["partition", "heal", 1_000, 3_000],
] as const)(
  "a lone %s lasts until its %s would have come after %d ms",
  async (verb, end, ms, atMs) => {
    const faults = [
      fault(40_000, verb, "0"),
      fault(40_000 + ms, end, "all"),
      fault(70_000, "pause", "1"),
    ];
    const neededMs = Math.max(ms, 6_000);
    const fewest = await reduceFaults(
      { faults, forMs: 75_000 },
      {
        fails: async ({ faults: [first], forMs }) =>
          first?.command.verb === verb && forMs - first.atMs >= neededMs,
        controlMs: 75_000,
        jobs: 1,
        onPhase: async () => undefined,
      },
    );
    expect(fewest).toEqual({ faults: [fault(atMs, verb, "0")], forMs: atMs + neededMs });
  },
);

test("faults that only together cause the failure keep their times", async () => {
  const { fewest, runs } = await reduce((commands) => {
    return commands.includes("kill 2") && commands.includes("partition 0 1-2");
  });
  expect(fewest).toEqual({ ...failed, faults: [failed.faults[0], failed.faults[4]] });
  const cutsTwice = runs.filter(({ faults }) => {
    return faults.filter(({ command }) => command.verb === "partition").length > 1;
  });
  expect(cutsTwice).toEqual([]);
});

test("a test that fails without faults needs one run, as long as the first", async () => {
  const { runs, fewest } = await reduce(() => true);
  expect(runs).toHaveLength(1);
  expect(fewest).toEqual({ faults: [], forMs: 15_000 });
});

test("the rarer a failure, the more replays are suggested", () => {
  expect([5, 2, 0].map((count) => replaysNeeded(count, 5))).toEqual([2, 6, 20]);
});
