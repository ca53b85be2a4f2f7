/**
 * `npm run bench -- put-rate [--release COMMIT] [--groups N]` compares the rate of 64 concurrent puts with that of a release. The two take
 * turns in short rounds, which resolves smaller differences than `compare writes` does.
 */
import { join } from "node:path";
import { parseFlags } from "../../scripts/flags.ts";
import { median } from "../../src/core/percentile.ts";
import { buildRelease } from "../../test/releases/build.ts";
import { root } from "../../test/support/daemon-process.ts";
import { type Cluster, randomKey, threeDaemons } from "../compare/writes.ts";
import { printLoad, wholeNumber, withTemporaryFolder } from "../measurement.ts";
import { timed, times } from "../speed/runs.ts";
import { takeTurns } from "../taking-turns.ts";

const { values } = parseFlags({
  options: {
    release: { type: "string", default: "8e77fefe" },
    groups: { type: "string", default: "6" },
  },
});
const inFlight = 64;
const putsEach = 30;
const rounds = 16;

type Side = Cluster & { written: number };

/** A round lasts until the watcher on another member has everything. */
function putRound(side: Side): Promise<number> {
  const putInTurn = (): Promise<number[]> => times(putsEach, () => side.put(randomKey()));
  return timed(async () => {
    await Promise.all(Array.from({ length: inFlight }, putInTurn));
    await side.seen((side.written += inFlight * putsEach));
  });
}

async function compareOnce(folder: string): Promise<number> {
  await using stack = new AsyncDisposableStack();
  const sides: Side[] = [];
  for (const [at, build] of [root, buildRelease(values.release)].entries())
    sides.push({ ...(await threeDaemons(join(folder, `${at}`), stack, [], build)), written: 0 });
  await takeTurns(sides, 2, putRound); // Both sides compile their code first.
  const roundsMs = await takeTurns(sides, rounds, putRound);
  const [oursMs, theirsMs] = roundsMs.map((all) => all.reduce((sum, ms) => sum + ms));
  return theirsMs! / oursMs!;
}

printLoad("before");
const ratios: number[] = [];
while (ratios.length < wholeNumber("--groups", values.groups, 1))
  ratios.push(await withTemporaryFolder(compareOnce));
const each = ratios.map((ratio) => ratio.toFixed(2)).join(" ");
console.log(`${median(ratios).toFixed(2)} of the rate of ${values.release} (by group: ${each})`);
