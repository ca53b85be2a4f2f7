/**
 * `npm run bench -- job-cost [--release COMMIT] [--jobs N] [--rounds N] [--bystanders N]` compares the CPU time that a daemon spends on
 * the tiny jobs of `run --each` with that of a release. Each daemon runs its own jobs, and the two take turns. `--bystanders` starts
 * as many idle processes first.
 */
import { execFile, spawn } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { parseFlags } from "../../scripts/flags.ts";
import { median } from "../../src/core/percentile.ts";
import { buildRelease, lastRelease } from "../../harness/releases/build.ts";
import { launchDaemon, programIn, root } from "../../harness/daemon-process.ts";
import {
  printLoad,
  requireThat,
  wholeNumber,
  withTemporaryFolder,
} from "../support/measurement.ts";
import { usedCpuSeconds } from "../support/process-usage.ts";
import { takeTurns } from "../support/taking-turns.ts";

const { values } = parseFlags({
  options: {
    release: { type: "string", default: lastRelease },
    jobs: { type: "string", default: "500" },
    rounds: { type: "string", default: "2" },
    bystanders: { type: "string", default: "0" },
  },
});
const jobs = wholeNumber("--jobs", values.jobs, 1);
const rounds = wholeNumber("--rounds", values.rounds, 1);
const bystanders = wholeNumber("--bystanders", values.bystanders, 0);

type Side = { readonly build: string; readonly dataDir: string; readonly pid: number };

async function coterie({ build, dataDir }: Side, ...words: string[]): Promise<string> {
  const line = [programIn(build), "--data-dir", dataDir, ...words];
  return (await promisify(execFile)(process.execPath, line)).stdout;
}

/** Each batch has other inputs, so that no cache helps. */
function cpuSecondsOfBatch(side: Side): Promise<number> {
  return withTemporaryFolder(async (folder) => {
    const inputs = join(folder, "in");
    mkdirSync(inputs);
    for (let at = 0; at < jobs; at++) writeFileSync(join(inputs, `${at}`), `${folder} ${at}\n`);
    const before = usedCpuSeconds(side.pid);
    const printed = await coterie(side, "run", "--each", inputs, "--", "cat", "{}");
    const seconds = usedCpuSeconds(side.pid) - before;
    requireThat(new Set(printed.trim().split("\n")).size === jobs, "each job prints its input");
    return seconds;
  });
}

await withTemporaryFolder(async (folder) => {
  await using stack = new AsyncDisposableStack();
  // They end with their input, and so with this process.
  for (let count = 0; count < bystanders; count++)
    stack.adopt(
      spawn("cat", { stdio: ["pipe", "ignore", "ignore"] }),
      (child) => void child.kill(),
    );
  const sides: Side[] = [];
  for (const [at, build] of [root, buildRelease(values.release)].entries()) {
    const dataDir = join(folder, `${at}`);
    const daemon = await launchDaemon({ dataDir, build, words: ["--name", "worker"] });
    const side = { build, dataDir, pid: stack.adopt(daemon, ({ kill }) => kill()).pid };
    await coterie(side, "lend", "--to", "worker", "--cpus", "2", "--when", "always");
    sides.push(side);
  }
  printLoad("before");
  const [ours, theirs] = (await takeTurns(sides, rounds, cpuSecondsOfBatch)).map(median);
  console.log(
    `${jobs} jobs: ${ours!.toFixed(2)} CPU s, ${values.release} ${theirs!.toFixed(2)} CPU s, ratio ${(ours! / theirs!).toFixed(2)}`,
  );
});
