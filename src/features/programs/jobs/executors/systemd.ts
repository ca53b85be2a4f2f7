/** Runs jobs as transient services of systemd, so that the kernel enforces their limits. */
import { execFile } from "node:child_process";
import { hash } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { promisify } from "node:util";
import { toCoterieError } from "../../../../core/errors.ts";
import type { Clock } from "../../../../core/ports.ts";
import { unlessFailing } from "../../../../host/files.ts";
import { runAfterExitWith } from "../../../../host/process/waiting-shells.ts";
import type { JobToRun } from "./executor.ts";
import { jobEnvironment, type JobProcesses, processesBelow } from "./job-processes.ts";
import { processesMax } from "./sandbox.ts";
import { memoryReason, type ProcessList } from "./usage.ts";

const run = promisify(execFile);
/** Root asks the manager of the system, others that of their user. */
const manager = process.getuid?.() === 0 ? "--system" : "--user";
const systemctl = (...words: string[]) => run("systemctl", [manager, "--quiet", ...words]);
/** All jobs together get the smallest share of the CPU time. `nice` has no effect between services. */
const slice = "coterie.slice";
/** Ends a service whose daemon and watchdog were both killed, if no daemon starts again. */
const backstopSeconds = 24 * 3_600;
const retryMs = 50;
/** Of bubblewrap and the shell that starts it. */
const ownTasks = 8;

/** systemd replaces variables in the words of a command. */
const escapeWords = (words: readonly string[]): string[] =>
  words.map((word) => word.replaceAll("$", "$$$$"));

/** Before systemd 252, users do not get the CPU controller, and `cpu.max` is missing. */
const readLimits = `cd "/sys/fs/cgroup$(cut -d: -f3 /proc/self/cgroup)" && pwd && cat memory.max pids.max && { cat cpu.max || true; }`;

/** What the kernel limits for services here. A manager without the right to limit something ignores the setting. */
export type SystemdLimits = {
  readonly cpus: boolean;
  /** The folder that has a control group for each service. */
  readonly sliceFolder: string;
};

/** Returns undefined if no systemd can be asked, or if it cannot limit memory and processes. */
export async function examineSystemd(): Promise<SystemdLimits | undefined> {
  const limits = ["--property=MemoryMax=64M", "--property=TasksMax=9", "--property=CPUQuota=50%"];
  const words = [manager, "--quiet", "--wait", "--pipe", "--collect", `--slice=${slice}`];
  try {
    await systemctl("set-property", "--runtime", slice, "CPUWeight=1");
    const command = escapeWords(["sh", "-c", readLimits]);
    const { stdout } = await run("systemd-run", [...words, ...limits, ...command], {
      timeout: 10_000,
    });
    const [group = "", memory, tasks, cpus] = stdout.split("\n");
    if (memory !== String(2 ** 26) || tasks !== "9") return undefined;
    return { cpus: cpus?.startsWith("50000 ") ?? false, sliceFolder: dirname(group) };
  } catch {
    return undefined; // there is no systemd, no user manager, or no unified hierarchy of control groups
  }
}

/** Services of jobs in one folder have names of their own. */
const unitPrefix = (jobsFolder: string): string =>
  `coterie-job-${hash("sha256", resolve(jobsFolder)).slice(0, 12)}`;

/** Ends all services that an earlier daemon started for jobs in this folder. */
export async function endUnits(jobsFolder: string): Promise<void> {
  await systemctl("kill", "--signal=KILL", `${unitPrefix(jobsFolder)}-*`);
}

function unitOf({ folder, id }: Pick<JobToRun, "folder" | "id">): string {
  return `${unitPrefix(dirname(folder))}-${id}.service`;
}

/** The processes of a job's service. Only a daemon that cannot see the control groups searches all processes for them. */
export function processesOfUnit(
  job: Pick<JobToRun, "folder" | "id">,
  { sliceFolder }: SystemdLimits,
): ProcessList {
  if (!existsSync(sliceFolder)) return processesBelow(job.folder);
  const file = join(sliceFolder, unitOf(job), "cgroup.procs");
  // The group exists only while the service runs.
  const text = unlessFailing(() => readFileSync(file, "utf8")) ?? "";
  return { root: "/", pids: text.match(/\d+/g) ?? [] };
}

export type UnitCommand = {
  readonly words: readonly string[];
  readonly list: () => Promise<ProcessList>;
};

/** Runs a command of this job as a service. */
export function startUnit(job: JobToRun, command: UnitCommand, clock: Clock): JobProcesses {
  const unit = unitOf(job);
  const end = new AbortController();
  const release = runAfterExitWith(["systemctl", manager, "kill", "--signal=KILL"], unit);
  end.signal.addEventListener("abort", release);
  const ended = runUnit(unit, job, command.words).finally(() => end.abort());
  let isFrozen = false;
  return {
    isMemoryLimited: true,
    ended,
    list: command.list,
    async kill() {
      // it cannot be ended before it has been started
      while (!end.signal.aborted) {
        await systemctl("kill", "--signal=KILL", unit).catch(() => undefined);
        await clock.sleep(retryMs, end.signal).catch(() => undefined);
      }
    },
    async pause() {
      isFrozen ||= await systemctl("freeze", unit).then(
        () => true,
        () => false,
      );
      return isFrozen;
    },
    async resume() {
      if (isFrozen) await systemctl("thaw", unit);
      isFrozen = false;
    },
  };
}

/** Resolves when no process of the service is left, with the limit if the kernel ended it for one. */
async function runUnit(
  unit: string,
  { folder, cpus, memoryBytes, timeoutMs }: JobToRun,
  words: readonly string[],
): Promise<string | undefined> {
  const properties = [
    `MemoryMax=${memoryBytes}`,
    "MemorySwapMax=0",
    "OOMPolicy=kill",
    `TasksMax=${processesMax + ownTasks}`,
    `CPUQuota=${cpus * 100}%`,
    `RuntimeMaxSec=${Math.ceil(timeoutMs / 1_000) + backstopSeconds}`,
  ].map((property) => `--property=${property}`);
  const variables = Object.entries(jobEnvironment(folder)).map(
    ([name, value]) => `--setenv=${name}=${value}`,
  );
  const options = [manager, "--wait", "--collect", `--slice=${slice}`, `--unit=${unit}`];
  options.push("--description=A job of another member of Coterie");
  try {
    await run("systemd-run", [
      ...options,
      ...properties,
      ...variables,
      "--",
      ...escapeWords(words),
    ]);
    return undefined;
  } catch (error) {
    const { stderr = "" } = error as { stderr?: string };
    const result = /Finished with result: (\S+)/.exec(stderr)?.[1];
    if (result === undefined) throw toCoterieError(error); // it was never started
    // any other result only says that the program has failed
    return result === "oom-kill" ? memoryReason(memoryBytes) : undefined;
  }
}
