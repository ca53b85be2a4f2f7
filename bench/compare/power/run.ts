/**
 * `npm run bench -- power [NAME...] [--from SEED] [--seeds N] [--for TIME]` tests what survives power
 * failures. It needs Linux, ext4, and Debian's redis-server, etcd-server, postgresql and eatmydata.
 */
import { countTo } from "../../../src/cli/options.ts";
import { parseDuration } from "../../../src/core/units.ts";
import { seedMax } from "../../../testnet/lab/faults/random-faults.ts";
import { countsText } from "../../../testnet/judge/model/load.ts";
import { type Measurement, report } from "../../support/measurement.ts";
import { type SeedOptions, type SeedResult, testDaemons } from "./daemons.ts";
import { testDatabase } from "./databases.ts";
import { parseFlags } from "../../../scripts/flags.ts";

type Subject = {
  readonly test: (options: SeedOptions) => Promise<SeedResult>;
  readonly seeds: number;
  /** Those that must fail show that the check can. */
  readonly must: "pass" | "fail";
};

const daemons = (flushes: boolean) => (options: SeedOptions) =>
  testDaemons({ ...options, flushes });
const database = (words: string) => (options: SeedOptions) => testDatabase(words, options);

const subjects: Readonly<Record<string, Subject>> = {
  coterie: { test: daemons(true), seeds: 20, must: "pass" },
  "coterie-no-fsync": { test: daemons(false), seeds: 1, must: "fail" },
  redis: { test: database("redis --appendfsync always"), seeds: 5, must: "pass" },
  "redis-no-fsync": { test: database("redis --appendfsync no"), seeds: 5, must: "fail" },
  etcd: { test: database("etcd"), seeds: 5, must: "pass" },
  postgres: { test: database("postgres"), seeds: 5, must: "pass" },
};

const { values, positionals } = parseFlags({
  allowPositionals: true,
  options: {
    from: { type: "string", default: "1" },
    seeds: { type: "string" },
    for: { type: "string", default: "15s" },
    json: { type: "boolean", default: false },
  },
});
const firstSeed = countTo(seedMax)(values.from);
const forMs = parseDuration(values.for, "--for");

async function measure(name: string, { test, must, ...subject }: Subject): Promise<Measurement> {
  const seeds = values.seeds === undefined ? subject.seeds : countTo(10_000)(values.seeds);
  const details: Record<string, number> = { seeds };
  let value = 0;
  for (let seed = firstSeed; seed < firstSeed + seeds; seed++) {
    const { problems, counts } = await test({ seed, forMs });
    const lines = [`${name}, seed ${seed}: ${countsText(counts)}`, ...problems.slice(0, 20)];
    process.stderr.write(`${lines.join("\n  ")}\n`);
    for (const [what, count] of Object.entries(counts))
      details[what] = (details[what] ?? 0) + count;
    if ((problems.length === 0 ? "pass" : "fail") !== must) value++;
  }
  return { what: `${name}: seeds that did not ${must}`, wanted: 0, value, unit: "times", details };
}

async function* measureAll(): AsyncGenerator<Measurement> {
  const names = Object.keys(subjects);
  for (const name of positionals.length > 0 ? positionals : names) {
    const subject = subjects[name];
    if (subject === undefined) throw new Error(`"${name}" is none of ${names.join(", ")}`);
    yield await measure(name, subject);
  }
}

process.setMaxListeners(0); // each seed's testnet listens for Ctrl-C
await report(measureAll(), { json: values.json, seed: firstSeed });
