/**
 * `npm run bench -- put-rate [--release COMMIT] [--groups N] [--long]` compares the rates of puts and batches with those of a release. The
 * two take turns in short rounds, which resolves smaller differences than `compare writes` does. `--long` instead loads 360,000 entries in
 * each round, which outlasts the burst that the rate limits of gossip allow.
 */
import { join } from "node:path";
import { parseFlags } from "../../scripts/flags.ts";
import { buildRelease, lastRelease } from "../../harness/releases/build.ts";
import { root } from "../../harness/daemon-process.ts";
import { type Cluster, randomKey, threeDaemons } from "./parts/writes.ts";
import { printReleaseRatios } from "../support/release-ratios.ts";
import { timed, times } from "../support/runs.ts";
import { takeTurns } from "../support/taking-turns.ts";

const { values } = parseFlags({
  options: {
    release: { type: "string", default: lastRelease },
    groups: { type: "string" },
    long: { type: "boolean", default: false },
  },
});
const { long, release, groups = long ? "1" : "6" } = values;
const [warmUpRounds, rounds] = long ? [0, 1] : [2, 12];

type Side = Cluster & { written: number };

const putInTurn = (side: Side, count: number): Promise<number[]> =>
  times(count, () => side.put(randomKey()));

const putBatches = (side: Side, count: number): Promise<number[]> =>
  times(count, () => side.putAll(Array.from({ length: 100 }, randomKey)));

/** Each round writes this many keys. */
type Work = { name: string; keys: number; write(side: Side): Promise<unknown> };

const longLoad: Work = {
  name: "360,000 entries in requests of 100",
  keys: 3_600 * 100,
  write: (side) => putBatches(side, 3_600),
};
const shortWorks: readonly Work[] = [
  { name: "One put after another", keys: 100, write: (side) => putInTurn(side, 100) },
  {
    name: "Puts, 64 in flight",
    keys: 64 * 20,
    write: (side) => Promise.all(Array.from({ length: 64 }, () => putInTurn(side, 20))),
  },
  { name: "Entries in requests of 100", keys: 15 * 100, write: (side) => putBatches(side, 15) },
  {
    name: "One put on two disks after another",
    keys: 200,
    write: (side) => times(200, () => side.putOnTwoDisks(randomKey())),
  },
];
const works = long ? [longLoad] : shortWorks;

/** Returns a ratio for each work. A round lasts until the watcher on another member has everything. */
async function compareOnce(folder: string): Promise<number[]> {
  await using stack = new AsyncDisposableStack();
  const sides: Side[] = [];
  for (const [at, build] of [root, buildRelease(release)].entries())
    sides.push({ ...(await threeDaemons(join(folder, `${at}`), stack, [], build)), written: 0 });
  const ratios: number[] = [];
  for (const { name, keys, write } of works) {
    const round = (side: Side): Promise<number> =>
      timed(() => write(side).then(() => side.seen((side.written += keys))));
    await takeTurns(sides, warmUpRounds, round); // Both sides compile their code first.
    const roundsMs = await takeTurns(sides, rounds, round);
    const [oursMs, theirsMs] = roundsMs.map((all) => all.reduce((sum, ms) => sum + ms));
    const rateOf = (ms: number): number => Math.round((rounds * keys * 1_000) / ms);
    console.error(`${name}: ${rateOf(oursMs!)}/s, ${release} ${rateOf(theirsMs!)}/s`);
    ratios.push(theirsMs! / oursMs!);
  }
  return ratios;
}

await printReleaseRatios(
  works.map(({ name }) => name),
  { release, groups },
  compareOnce,
);
