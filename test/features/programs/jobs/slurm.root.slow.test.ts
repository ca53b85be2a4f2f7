import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { JobToRun } from "../../../../src/features/programs/jobs/executors/executor.ts";
import { createSlurmExecutor } from "../../../../src/features/programs/jobs/executors/slurm.ts";
import { systemClock } from "../../../../src/host/system.ts";
import { codedError } from "../../../support/coded-error.ts";
import { until } from "../../../../harness/daemon-process.ts";
import { silentLog } from "../../../../harness/silent-log.ts";
import { skipAllFor } from "../../../support/skipping.ts";
import { type Slurm, slurmProblem, startSlurm } from "../../../support/slurm.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { createJob as createJobIn } from "../../../../harness/jobs/run-job.ts";

const skipReason = slurmProblem();

const createJob = (script: string, changes: Partial<JobToRun> = {}): JobToRun =>
  createJobIn(temporaryFolder(), script, changes);

function startExecutor(stopped = new AbortController().signal, clock = systemClock) {
  return createSlurmExecutor({ clock, log: silentLog, stopped, programFolders: [] });
}

/** After a restart of its controller, or of the node, Slurm may take a while to use the node again. */
const restartMs = 60_000;
/** Prints a line for each time that the job has run. */
const printRuns = "echo once >>/tmp/runs; sleep 1; cat /tmp/runs";
const never = new AbortController().signal;
const run = (job: JobToRun, signal = never) => startExecutor().run(job, signal);
const outputOf = ({ folder }: JobToRun) => readFileSync(join(folder, "stdout"), "utf8");

/** Runs `work` while another program has the place of one in `PATH`, which Slurm passes on to the node. */
async function withProgram<T>(name: string, script: string, work: () => Promise<T>): Promise<T> {
  const folder = temporaryFolder();
  writeFileSync(join(folder, name), script, { mode: 0o755 });
  const path = process.env["PATH"];
  process.env["PATH"] = `${folder}:${path}`;
  try {
    return await work();
  } finally {
    process.env["PATH"] = path;
  }
}

/** Waits for a file of the batch script. */
const untilFile = ({ folder }: JobToRun, name: string) =>
  until(name, () => readdirSync(folder).includes(name), restartMs);

/** As a daemon that is stopped while the job runs. */
async function startAndLeave(job: JobToRun): Promise<void> {
  const stopped = new AbortController();
  void startExecutor(stopped.signal).run(job, never);
  await untilFile(job, "started");
  stopped.abort();
}

describe("a cluster with Slurm", { timeout: 2 * restartMs }, () => {
  skipAllFor(skipReason);

  let folder: string;
  let slurm: Slurm;

  beforeAll(async () => {
    if (skipReason !== undefined) return;
    folder = mkdtempSync(join(tmpdir(), "coterie-slurm-"));
    slurm = await startSlurm(folder);
    process.env["SLURM_CONF"] = slurm.configFile;
  });
  afterAll(async () => {
    if (skipReason !== undefined) return;
    delete process.env["SLURM_CONF"];
    await slurm.stop();
    rmSync(folder, { recursive: true });
  });

  test("passes words on byte by byte, and returns the exit code", async () => {
    const words = ["it's", '"$HOME" `id` \\ %j', "", "a\r\nb\t\u0001", "--help", "☃", "#SBATCH -x"];
    const command = ["sh", "-c", 'printf "<%s>" "$@"; exit 3', "sh", ...words];
    const job = createJob("", { command });
    expect(await run(job)).toEqual({ exitCode: 3, reason: null });
    expect(outputOf(job)).toBe(words.map((word) => `<${word}>`).join(""));
  });

  test("shows the owner whose job it is, and gives it what was asked for", async () => {
    const job = createJob("sleep 20", { cpus: 3, memoryBytes: 300 * 2 ** 20, timeoutMs: 90_000 });
    const end = new AbortController();
    const ended = run(job, end.signal);
    const asked = `coterie-${job.id}|RUNNING|3|300M|3:00\n`;
    await until("Slurm runs the job", async () => (await queue("%j|%T|%C|%m|%l")) === asked);
    end.abort(new Error("enough"));
    await expect(ended).rejects.toThrow("enough");
  });

  test("ends a job at its limits and says which", async () => {
    const endless = createJob("while :; do :; done", { timeoutMs: 1_500 });
    const large = createJob("head -c 300M /dev/zero | tail -c 299M; sleep 20");
    const wordy = createJob(
      "mkdir a; cd a; chmod 0 .; for i in $(seq 40); do head -c 1M /dev/zero >/tmp/$i; done; sleep 20",
    );
    const hidden = createJob(
      "exec 3>a 4>b; rm a b; head -c 20M /dev/zero >&3; head -c 20M /dev/zero >&4; sleep 20",
    );
    const exits = await Promise.all([endless, large, wordy, hidden].map((job) => run(job)));
    expect(exits).toEqual([
      { exitCode: 137, reason: "it ran for more than 1.5 s" },
      { exitCode: 137, reason: "it used more than 128.0 MiB of memory" },
      { exitCode: 137, reason: "it wrote more than 32.0 MiB to disk" },
      { exitCode: 137, reason: "it wrote more than 32.0 MiB to disk" },
    ]);
  });

  test("hides Slurm and its keys from the program", async () => {
    const job = createJob(
      `cat /proc/[0-9]*/environ; ls -d /etc/munge /etc/slurm /run/munge /var/spool ${folder}; ls /proc/self/fd; ls /..`,
    );
    expect((await run(job)).exitCode).toBe(0);
    expect(outputOf(job)).not.toMatch(/SLURM|munge|spool|coterie-slurm/);
  });

  test("finds a job again after a restart of the daemon", async () => {
    const job = createJob(`${printRuns}; sleep 2; exit 4`);
    await startAndLeave(job);
    expect(await run(job)).toEqual({ exitCode: 4, reason: null });
    expect(outputOf(job)).toBe("once\n");
  });

  test("finds the result of a job that Slurm has forgotten", async () => {
    const job = createJob(`${printRuns}; exit 4`);
    await startAndLeave(job);
    await untilFile(job, "ended");
    const exit = await withProgram("squeue", "#!/bin/sh", () => run(job));
    expect(exit).toEqual({ exitCode: 4, reason: null });
    expect(outputOf(job)).toBe("once\n");
  });

  test("gives back a job that was cancelled while the daemon was away", async () => {
    const job = createJob("sleep 60");
    await startAndLeave(job);
    await slurm.run("scancel", `--name=coterie-${job.id}`);
    await untilFile(job, "ended");
    const again = withProgram("squeue", "#!/bin/sh", () => run(job));
    await codedError(() => again, "UNREACHABLE");
  });

  test("gives back a cancelled job whose program got the signal before the batch script", async () => {
    const job = createJob(`until [ -e cancelled ]; do sleep 0.05; done; kill $$`);
    const scancel = (...words: string[]) =>
      slurm.run("scancel", `--name=coterie-${job.id}`, ...words);
    await startAndLeave(job);
    const status = () => readFileSync(join(job.folder, "status"), "utf8");
    await untilFile(job, "status");
    await until("the sandbox runs", () => status().includes("child-pid"));
    await scancel("--batch", "--signal=STOP");
    writeFileSync(join(job.folder, "work", "cancelled"), "");
    await until("the program has ended", () => status().includes("exit-code"));
    await scancel();
    await untilFile(job, "ended");
    await codedError(() => withProgram("squeue", "#!/bin/sh", () => run(job)), "UNREACHABLE");
  });

  test("returns the exit code of a program that ends itself with SIGTERM", async () => {
    expect(await run(createJob("kill $$"))).toEqual({ exitCode: 143, reason: null });
  });

  test("submits a job if the daemon was killed just before it did", async () => {
    const job = createJob(printRuns);
    writeFileSync(join(job.folder, "batch.sh"), "");
    expect(await run(job)).toEqual({ exitCode: 0, reason: null });
    expect(outputOf(job)).toBe("once\n");
  });

  test("runs a job once, even if it was submitted twice", async () => {
    const job = createJob(printRuns);
    const sbatch = '#!/bin/sh\n/usr/bin/sbatch "$@" && exec /usr/bin/sbatch "$@"';
    expect((await withProgram("sbatch", sbatch, () => run(job))).exitCode).toBe(0);
    expect(outputOf(job)).toBe("once\n");
  });

  test("waits for a controller that is down", async () => {
    const job = createJob("sleep 2; exit 5");
    const ended = run(job);
    await untilFile(job, "started");
    slurm.stopController();
    await until("it is down", async () => (await queue("%j").catch(() => "down")) === "down");
    const late = await codedError(() => run(createJob("true")), "UNREACHABLE");
    expect(late.message).toMatch(/^sbatch failed: .*controller/);
    await untilFile(job, "ended");
    await slurm.startController();
    expect(await ended).toEqual({ exitCode: 5, reason: null });
  });

  test("cancels a job even if the controller is down", async () => {
    const end = new AbortController();
    const job = createJob("sleep 60");
    const ended = run(job, end.signal);
    await untilFile(job, "started");
    slurm.stopController();
    end.abort(new Error("enough"));
    await expect(ended).rejects.toThrow("enough");
    expect(readdirSync(job.folder)).toContain("ended");
    await slurm.startController();
  });

  test.each([
    ["scancel --name=NAME", "the job was cancelled in Slurm"],
    ["scontrol update nodename=localhost state=down reason=test", "the node of the cluster failed"],
    [
      "sbatch --output=/dev/null --partition=urgent --cpus-per-task=4 --wrap=true",
      "the cluster needed the node for a more important job",
    ],
  ])("does not blame the job for %s", async (command, message) => {
    const job = createJob("sleep 60");
    const ended = codedError(() => run(job), "UNREACHABLE");
    await untilFile(job, "started");
    const [program = "", ...words] = command.replace("NAME", `coterie-${job.id}`).split(" ");
    await slurm.run(program, ...words);
    expect((await ended).message).toBe(message);
    if (program === "scontrol")
      await slurm.run(program, "update", "nodename=localhost", "state=resume");
  });

  test("gives up a job that Slurm does not start", async () => {
    const tooWide = await codedError(() => run(createJob("true", { cpus: 5 })), "OVERLOADED");
    expect(tooWide.message).toBe("Slurm does not start the job: PartitionConfig");

    const end = new AbortController();
    const first = createJob("sleep 60", { cpus: 4 });
    const blocking = run(first, end.signal);
    await untilFile(first, "started");
    let aheadMs = 0;
    const clock = { ...systemClock, monotonicMs: () => systemClock.monotonicMs() + aheadMs };
    const second = createJob("true");
    const late = codedError(() => startExecutor(never, clock).run(second, never), "OVERLOADED");
    await until("it waits", async () => (await queue("%j|%r")).includes(`${second.id}|Resources`));
    aheadMs = 3_600_000;
    expect((await late).message).toBe("Slurm does not start the job: Resources");
    end.abort(new Error("enough"));
    await expect(blocking).rejects.toThrow("enough");
    await until("the queue is empty", async () => (await queue("%j")) === "");
  });

  test("names the longest timeout that fits the partition", async ({ onTestFinished }) => {
    const limitTo = async (time: string): Promise<void> => {
      await slurm.run("scontrol", "update", "partitionname=main", `maxtime=${time}`);
    };
    await limitTo("60");
    onTestFinished(() => limitTo("infinite"));
    const runFor = (minutes: number) => run(createJob("true", { timeoutMs: minutes * 60_000 }));
    await expect(runFor(60)).rejects.toThrow("; use --timeout 59m or less");
    expect(await runFor(59)).toEqual({ exitCode: 0, reason: null });
  });

  test("says what a node lacks", async () => {
    const job = createJob("true");
    slurm.hide(job.folder);
    const executor = startExecutor();
    const problem = `the nodes of the cluster cannot use ${job.folder}`;
    expect((await codedError(() => executor.run(job, never), "BAD_RUNTIME")).message).toBe(problem);
    expect((await executor.examine()).problem).toContain(problem);
    const retried = createJob("true");
    const bwrap = "#!/bin/sh\necho no namespaces >&2; exit 1";
    const refused = withProgram("bwrap", bwrap, () => run(retried));
    expect((await codedError(() => refused, "BAD_RUNTIME")).message).toBe(
      "bubblewrap does not work on the node localhost: no namespaces",
    );
    expect(await run(retried)).toEqual({ exitCode: 0, reason: null });
  });

  test("offers the cores and the memory of the cluster", async () => {
    const { problem, cpus, memoryBytes } = await startExecutor().examine();
    expect({ problem, cpus, memoryBytes }).toEqual({
      problem: null,
      cpus: 4,
      memoryBytes: 4_000 * 2 ** 20,
    });
  });

  function queue(format: string): Promise<string> {
    return slurm.run("squeue", "--noheader", `--format=${format}`);
  }
});
