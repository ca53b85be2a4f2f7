/**
 * Checks histories of councils in virtual time, and how many it takes to find each planted bug:
 * `npm run bench -- council [--histories 1000] [--operations 200] [--voters 5] [--first 1]`. The exit code is 1 if a history is wrong, or if
 * a bug is not found.
 */
import { runHistory } from "../../test/features/data/council/histories.ts";
import { runLeaseHistory } from "../../test/features/data/council/leases/lease-histories.ts";
import { type PlantedBug, plantedBugs } from "../../test/features/data/council/machines.ts";
import { parseFlags } from "../../scripts/flags.ts";

const { values } = parseFlags({
  options: {
    histories: { type: "string", default: "1000" },
    operations: { type: "string", default: "200" },
    voters: { type: "string", default: "5" },
    first: { type: "string", default: "1" },
  },
});
const [count, operations, voters, first] = [
  Number(values.histories),
  Number(values.operations),
  Number(values.voters),
  Number(values.first),
];
const seeds = Array.from({ length: count }, (_, index) => first + index);

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}

function check(seed: number, problem: string | undefined): number {
  if (problem !== undefined) print(`seed ${seed}: ${problem}`);
  return problem === undefined ? 0 : 1;
}

/** The number of histories until one shows the bug. */
async function find(bug: PlantedBug): Promise<number | undefined> {
  for (const [index, seed] of seeds.entries()) {
    const isLease = bug === "lease that trusts the wall clock";
    const run = isLease
      ? runLeaseHistory(seed, bug)
      : runHistory({ seed, operations, voters, bug });
    if ((await run).problem !== undefined) return index + 1;
  }
  return undefined;
}

const total = { operations: 0, ok: 0, unknown: 0, voterChanges: 0, collections: 0, wrong: 0 };
for (const seed of seeds) {
  const history = await runHistory({ seed, operations, voters });
  total.wrong += check(seed, history.problem);
  total.operations += history.operations.length;
  for (const { outcome } of history.operations) if (outcome !== "fail") total[outcome]++;
  total.voterChanges += history.voterChanges;
  total.collections += history.collections;
}
const share = (part: number): string => `${((100 * part) / total.operations).toFixed(1)}%`;
print(`${count} histories of ${operations} operations on ${voters} voters: ${total.wrong} wrong`);
print(`successful operations: ${share(total.ok)}, of unknown outcome: ${share(total.unknown)}`);
print(
  `voters replaced: ${total.voterChanges}, attempts to collect the register: ${total.collections}`,
);

const leases = { runs: 0, lost: 0, wrong: 0 };
for (const seed of seeds) {
  const { lost, problem, runs } = await runLeaseHistory(seed);
  leases.wrong += check(seed, problem);
  leases.lost += lost;
  leases.runs += runs;
}
print(`${count} histories of leases: ${leases.wrong} wrong`);
print(`programs that ran under a lease: ${leases.runs}, ended because it was lost: ${leases.lost}`);

let isFound = true;
for (const bug of plantedBugs) {
  const histories = await find(bug);
  isFound &&= histories !== undefined;
  print(`planted bug "${bug}": ${histories === undefined ? "not found" : `history ${histories}`}`);
}
process.exitCode = total.wrong + leases.wrong === 0 && isFound ? 0 : 1;
