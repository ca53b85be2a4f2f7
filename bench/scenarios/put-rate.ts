/**
 * `npm run bench -- put-rate [--release COMMIT] [--groups N]` compares the rates of puts and batches with those of a release. The two take
 * turns in short rounds, which resolves smaller differences than `compare writes` does.
 */
import { join } from "node:path";
import { parseFlags } from "../../scripts/flags.ts";
import { buildRelease, lastRelease } from "../../test/releases/build.ts";
import { root } from "../../test/support/daemon-process.ts";
import { type Cluster, randomKey, threeDaemons } from "../compare/writes.ts";
import { printReleaseRatios } from "../release-ratios.ts";
import { timed, times } from "../speed/runs.ts";
import { takeTurns } from "../taking-turns.ts";

const { values } = parseFlags({
  options: {
    release: { type: "string", default: lastRelease },
    groups: { type: "string", default: "6" },
  },
});
const rounds = 12;

type Side = Cluster & { written: number };

const putInTurn = (side: Side, count: number): Promise<number[]> =>
  times(count, () => side.put(randomKey()));

/** Each round writes this many keys. */
const works: readonly { name: string; keys: number; write(side: Side): Promise<unknown> }[] = [
  { name: "One put after another", keys: 100, write: (side) => putInTurn(side, 100) },
  {
    name: "Puts, 64 in flight",
    keys: 64 * 20,
    write: (side) => Promise.all(Array.from({ length: 64 }, () => putInTurn(side, 20))),
  },
  {
    name: "Entries in requests of 100",
    keys: 15 * 100,
    write: (side) => times(15, () => side.putAll(Array.from({ length: 100 }, randomKey))),
  },
];

/** Returns a ratio for each work. A round lasts until the watcher on another member has everything. */
async function compareOnce(folder: string): Promise<number[]> {
  await using stack = new AsyncDisposableStack();
  const sides: Side[] = [];
  for (const [at, build] of [root, buildRelease(values.release)].entries())
    sides.push({ ...(await threeDaemons(join(folder, `${at}`), stack, [], build)), written: 0 });
  const ratios: number[] = [];
  for (const { keys, write } of works) {
    const round = (side: Side): Promise<number> =>
      timed(() => write(side).then(() => side.seen((side.written += keys))));
    await takeTurns(sides, 2, round); // Both sides compile their code first.
    const roundsMs = await takeTurns(sides, rounds, round);
    const [oursMs, theirsMs] = roundsMs.map((all) => all.reduce((sum, ms) => sum + ms));
    ratios.push(theirsMs! / oursMs!);
  }
  return ratios;
}

await printReleaseRatios(
  works.map(({ name }) => name),
  values,
  compareOnce,
);
