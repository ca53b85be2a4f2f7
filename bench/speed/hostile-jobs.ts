/**
 * `npm run bench -- hostile-jobs [--memory 1GiB] [--disk 1GiB] [--seconds 2]`: programs that use memory, disk and time without end,
 * run as jobs with these limits. Prints by which limit each was ended, and how long after it was reached. Exit code 0 only if
 * all ended within a second.
 */
import { execFileSync } from "node:child_process";
import { parseByteSize } from "../../src/core/units.ts";
import { openFolders } from "../../src/features/programs/jobs/executors/job-folder.ts";
import { hostilePrograms, runHostile } from "../../harness/jobs/hostile-programs.ts";
import { JobRunner } from "../../harness/jobs/run-job.ts";
import { printLoad, withTemporaryFolder } from "../support/measurement.ts";
import { parseFlags } from "../../scripts/flags.ts";

const { values } = parseFlags({
  options: {
    memory: { type: "string", default: "1GiB" },
    disk: { type: "string", default: "1GiB" },
    seconds: { type: "string", default: "2" },
  },
});
const given = {
  memoryBytes: parseByteSize(values.memory) ?? Number.NaN,
  diskBytes: parseByteSize(values.disk) ?? Number.NaN,
  timeoutMs: Number(values.seconds) * 1_000,
};

const keepAlive = setInterval(() => undefined, 1_000); // the timers of the executor do not
await withTemporaryFolder(async (folder) => {
  const jobs = new JobRunner(folder);
  const { problem, limits } = await jobs.executor.examine();
  if (problem !== null) throw new Error(problem);
  for (const { limit, holds, detail } of limits) {
    process.stdout.write(`${limit.padEnd(10)} ${holds.padEnd(9)} ${detail}\n`);
  }
  printLoad("before");
  process.stdout.write("\nms in all  ms over  program, and why it was ended\n");
  for (const program of hostilePrograms) {
    // writing back the gigabytes of earlier programs can block the file system for seconds
    execFileSync("sync", { timeout: 300_000 });
    const { exit, tookMs, overMs } = await runHostile(jobs, program, given);
    const figures = [tookMs, overMs].map((ms) => ms.toFixed().padStart(8)).join(" ");
    process.stdout.write(`${figures}  ${program.name}: ${exit.reason ?? exit.exitCode}\n`);
    if (exit.reason === null || overMs > 1_000) process.exitCode = 1;
  }
  printLoad("after");
  await openFolders(folder); // or only root could remove what the jobs have left
});
clearInterval(keepAlive);
