import { expect, test } from "vitest";
import type { When } from "../../../../src/features/programs/schedules/routes.ts";
import { tickText } from "../../../../src/features/programs/schedules/run-records.ts";
import { openTicks } from "../../../../src/features/programs/schedules/ticks.ts";
import { seedsFrom } from "../../../support/counts.ts";
import { runMachines } from "./machines-of-test.ts";

const berlin = (cron: string): When => ({ cron, timeZone: "Europe/Berlin" });
const minuteMs = 60_000;

/** The nights in which the clocks of Berlin change, and those after them, with the ticks of `30 2 * * *`. */
const changes = [
  {
    name: "to summer time",
    from: "2026-03-28T20:00Z",
    to: "2026-03-30T08:00Z",
    // there is no 02:30; 03:00 comes right after 01:59
    nightly: ["2026-03-29T01:00Z", "2026-03-30T00:30Z"],
    twiceADay: ["2026-03-29T01:00Z", "2026-03-29T12:30Z", "2026-03-30T00:30Z"],
  },
  {
    name: "to standard time",
    from: "2026-10-24T20:00Z",
    to: "2026-10-26T08:00Z",
    // there is a second 02:30 an hour later
    nightly: ["2026-10-25T00:30Z", "2026-10-26T01:30Z"],
    twiceADay: ["2026-10-25T00:30Z", "2026-10-25T13:30Z", "2026-10-26T01:30Z"],
  },
];

test.each(changes)(
  "at the change $name, the ticks are the same whenever one asks",
  async (change) => {
    const [fromMs, toMs] = [Date.parse(change.from), Date.parse(change.to)];
    const patterns = ["30 2 * * *", "30 2,14 * * *", "0 3 * * *", "15 2-3 * * *", "*/20 * * * *"];
    for (const pattern of patterns) {
      const ticks: number[] = [];
      const { around } = await openTicks(berlin(pattern));
      for (let at = around(fromMs).next!; at < toMs; at = around(at).next!) ticks.push(at);
      if (pattern === "30 2,14 * * *") expect(ticks.map(tickText)).toEqual(change.twiceADay);
      const [first, last] = [ticks[0]!, ticks.at(-1)!];
      for (let ms = first; ms < last; ms += 61 * minuteMs) {
        const asked = (await openTicks(berlin(pattern))).around(ms);
        expect([pattern, asked]).toEqual([
          pattern,
          { last: ticks.findLast((tick) => tick <= ms), next: ticks.find((tick) => tick > ms) },
        ]);
      }
    }
  },
);

test.each(changes)(
  "at the change $name, each night runs once, whatever happens to clocks, machines and the network",
  async ({ from, to, nightly }) => {
    for (const seed of [3, 7, 8]) {
      const given = { seed, when: berlin("30 2 * * *"), from, to };
      const decided = await runMachines({ ...given, hasCouncil: true });
      const runs = [...decided].map(([tick, machines]) => [tick, machines.length]);
      expect({ seed, runs }).toEqual({ seed, runs: nightly.map((tick) => [tick, 1]) });
      const undecided = await runMachines({ ...given, hasCouncil: false });
      const machines = [...undecided].map(([tick, all]) => [tick, all.toSorted()]);
      expect(machines).toEqual(nightly.map((tick) => [tick, ["m0", "m1", "m2"]]));
    }
  },
  60_000,
);

test.each(seedsFrom("SCHEDULE", 2))(
  "with a council, no tick runs twice (seed %i)",
  async (seed) => {
    for (const { from, to } of changes) {
      const runs = await runMachines({
        seed,
        when: berlin("30 2 * * *"),
        from,
        to,
        hasCouncil: true,
      });
      expect(runs.size).toBeGreaterThan(0);
      expect([...runs].filter(([, machines]) => machines.length > 1)).toEqual([]);
    }
  },
);

test.each<[When, string]>([
  [berlin("30 2 * *"), "is not a cron expression"],
  [berlin("? 2 * * *"), "is not a cron expression"],
  [berlin("2026-12-24T02:00:00"), "is not a cron expression"],
  [berlin("61 * * * *"), "minute: 61"],
  [berlin("0 0 30 2 *"), "there is no day"],
  [{ cron: "0 0 * * *", timeZone: "Mars/Olympus" }, "there is no time zone"],
])("%j is refused", async (when, problem) => {
  await expect(openTicks(when)).rejects.toMatchObject({
    code: "BAD_REQUEST",
    message: expect.stringContaining(problem),
  });
});

test.each([
  ["0/15 * * * *", "2026-01-05T12:15Z"],
  ["50,5/20 * * * *", "2026-01-05T12:05Z"],
  ["0 1/6 * * ?", "2026-01-05T13:00Z"],
  ["0 0 1/10 * *", "2026-01-11T00:00Z"],
  ["0 0 1 feb/3 *", "2026-02-01T00:00Z"],
  ["0 0 ? * MON/2", "2026-01-07T00:00Z"],
  ["0 0 * * SUN/2", "2026-01-06T00:00Z"],
])("%s, as Kubernetes reads it, runs next at %s", async (cron, time) => {
  const ticks = await openTicks({ cron, timeZone: "UTC" });
  expect(ticks.around(Date.parse("2026-01-05T12:00Z")).next).toBe(Date.parse(time));
});
