/**
 * Counts how often `30 2 * * *` runs around both changes of daylight saving time, on three machines that sleep, restart, lose each other
 * and have wrong clocks: `npm run bench -- schedules [SEEDS]`. The exit code is 1 if a council lets a tick run twice.
 */
import { parseFlags, refuse } from "../../scripts/flags.ts";
import { runMachines } from "../../test/features/programs/schedules/machines-of-test.ts";

const help = "usage: npm run bench -- schedules [SEEDS]";
const seeds = Number(parseFlags({ help, allowPositionals: true }).positionals[0] ?? 100);
if (!Number.isInteger(seeds) || seeds < 1) refuse("SEEDS must be a positive whole number");
const when = { cron: "30 2 * * *", timeZone: "Europe/Berlin" };
const nights = [
  { from: "2026-03-28T20:00Z", to: "2026-03-30T08:00Z" },
  { from: "2026-10-24T20:00Z", to: "2026-10-26T08:00Z" },
];

for (const hasCouncil of [true, false]) {
  for (const night of nights) {
    /** By tick: how many simulations had so many runs of it. */
    const counts = new Map<string, number[]>();
    for (let seed = 1; seed <= seeds; seed++) {
      for (const [tick, runs] of await runMachines({ ...night, seed, when, hasCouncil })) {
        const ofTick = counts.get(tick) ?? [0, 0, 0, 0];
        ofTick[runs.length] = (ofTick[runs.length] ?? 0) + 1;
        counts.set(tick, ofTick);
        if (hasCouncil && runs.length > 1) process.exitCode = 1;
      }
    }
    for (const [tick, ofTick] of counts) {
      const texts = ofTick.flatMap((count, runs) => (count === 0 ? [] : [`${count} x ${runs}`]));
      const title = hasCouncil ? "with a council" : "without";
      process.stdout.write(`${title.padEnd(15)} ${tick}  runs: ${texts.join(", ")}\n`);
    }
  }
}
