/**
 * Runs a command for each file of a folder, here and by `coterie run --each` on two members of this machine, in turns:
 * `npm run bench -- job-overhead --each FOLDER [--rounds 3] -- convert {} -resize 50% small-{}`. Both run two at a time, so the ratio is what
 * transfers, the sandbox and the daemons cost.
 */
import { execFile } from "node:child_process";
import { readdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs, promisify } from "node:util";
import { Semaphore } from "../../src/core/semaphore.ts";
import { program } from "../../test/support/daemon-process.ts";
import { percentile } from "../../src/core/percentile.ts";
import { createTestnet, printLoad, withTemporaryFolder } from "../measurement.ts";

const { positionals: command, values } = parseArgs({
  allowPositionals: true,
  options: { each: { type: "string" }, rounds: { type: "string", default: "3" } },
});
const workers = [1, 2];
const run = promisify(execFile);

async function timed(work: () => Promise<unknown>): Promise<number> {
  const startedAt = performance.now();
  await work();
  return performance.now() - startedAt;
}

async function runHere(folder: string, each: string): Promise<void> {
  const turns = new Semaphore(workers.length);
  await run("cp", ["-r", `${each}/.`, folder]);
  const runOne = (name: string) => {
    const [file = "", ...words] = command.map((word) => word.replaceAll("{}", () => name));
    return turns.run(() => run(file, words, { cwd: folder }));
  };
  await Promise.all(readdirSync(each).map(runOne));
}

async function compare(each: string): Promise<void> {
  const testnet = createTestnet();
  await testnet.up(workers.length + 1);
  try {
    const coterie = (node: number, ...words: string[]) =>
      run(process.execPath, [program, "--data-dir", join(testnet.dir, `node-${node}`), ...words]);
    for (const worker of workers) {
      await coterie(worker, "lend", "--to", "node-0", "--cpus", "1", "--when", "always");
    }
    const times: { readonly here: number; readonly there: number }[] = [];
    for (let round = 0; round < Number(values.rounds); round++) {
      const here = await withTemporaryFolder((folder) => timed(() => runHere(folder, each)));
      const there = await withTemporaryFolder((folder) =>
        timed(() =>
          coterie(0, "run", "--each", each, "--out", folder, "--retries", "0", "--", ...command),
        ),
      );
      times.push({ here, there });
      console.log(`here ${Math.round(here)} ms, on two members ${Math.round(there)} ms`);
    }
    const ratios = times.map(({ here, there }) => there / here);
    console.log(`median ratio ${percentile(ratios, 50).toFixed(2)} in ${times.length} rounds`);
  } finally {
    await testnet.down();
  }
}

if (values.each === undefined || command.length === 0) {
  process.stderr.write("give --each FOLDER and, after --, the command\n");
  process.exitCode = 2;
} else {
  printLoad("before");
  await compare(resolve(values.each));
}
