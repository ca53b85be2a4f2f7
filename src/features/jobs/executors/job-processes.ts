/** Starts the processes of a job, pauses them and ends them all, without the help of a service manager. */
import { spawn, type StdioOptions } from "node:child_process";
import { readFileSync, statSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { toCoterieError } from "../../../core/errors.ts";
import type { Clock } from "../../../core/ports.ts";
import { errnoOf } from "../../../host/files.ts";
import { signalGroup } from "../../../host/process/run-command.ts";
import type { JobToRun } from "./executor.ts";
import { openPidNamespace, type PidNamespace } from "./pid-namespace.ts";
import { holdDescriptor, readStatus } from "./sandbox.ts";
import { areStopped, ifPresent, type ProcessList, processesIn } from "./usage.ts";

export interface JobProcesses {
  /** Resolves when none is left, with the limit if the kernel ended them for it. */
  readonly ended: Promise<string | undefined>;
  kill(): Promise<void>;
  /** Resolves with true if all are stopped. A job can resist, so this has to be called again while it should be paused. */
  pause(): Promise<boolean>;
  resume(): Promise<void>;
  list(): Promise<ProcessList>;
  /** False if their memory has to be watched. */
  readonly isMemoryLimited: boolean;
}

const pollMs = 5;
const resumeTriesMax = 15;

/** Processes in a sandbox have a PID namespace of their own, which ends with its first process. `command` must have `isHeld`. */
export function startSandboxed(
  folder: string,
  command: readonly string[],
  clock: Clock,
): JobProcesses {
  const stdio = [...Array<"ignore">(holdDescriptor).fill("ignore"), "pipe" as const];
  const group = startGroup(folder, command, stdio);
  const openNamespace = async (): Promise<PidNamespace | undefined> => {
    while (!group.isOver()) {
      const { pid, pidNamespace } = await readStatus(folder);
      if (pid !== undefined && pidNamespace !== undefined)
        return openPidNamespace(pid, pidNamespace, clock);
      await clock.sleep(pollMs);
    }
    return undefined;
  };
  const namespace = openNamespace().finally(() => group.stdio.at(holdDescriptor)?.destroy());
  const isAlive = async (): Promise<boolean> => isRunning((await readStatus(folder)).pid);
  const waitForAll = async (): Promise<undefined> => {
    const [opened] = await Promise.all([namespace, group.exited]);
    opened?.close();
    while (await isAlive()) await clock.sleep(pollMs);
  };
  const signalAll = async (signal: "STOP" | "CONT"): Promise<boolean> => {
    try {
      return (await (await namespace)?.signalAll(signal)) ?? false;
    } catch (error) {
      if ((await list()).pids.length > 0) throw toCoterieError(error);
      return false; // a namespace that is ending admits no process
    }
  };
  const list = sandboxLister(folder);
  let isSignalled = false;
  return {
    isMemoryLimited: false,
    ended: waitForAll(),
    kill: async () => group.signal("SIGKILL"),
    async pause() {
      // a list misses short-lived processes, so it counts only after a signal
      if (isSignalled && areStopped(await list())) return true;
      isSignalled = await signalAll("STOP");
      return isSignalled && areStopped(await list());
    },
    async resume() {
      isSignalled = false;
      for (let tries = 0; tries < resumeTriesMax; tries++) {
        if ((await signalAll("CONT")) || !areStopped(await list())) return;
      }
    },
    list,
  };
}

/** Starts a command in a process group of its own. When it exits, the rest of the group is ended. */
function startGroup(
  folder: string,
  [program = "", ...words]: readonly string[],
  stdio: StdioOptions = "ignore",
) {
  const child = spawn(program, words, { env: jobEnvironment(folder), detached: true, stdio });
  const exited = new Promise<void>((resolve, reject) => {
    child.once("error", reject).once("exit", () => {
      signalGroup(child, "SIGKILL");
      resolve();
    });
  });
  const isOver = (): boolean => child.exitCode !== null || child.signalCode !== null;
  const signal = (name: NodeJS.Signals): void => {
    if (!isOver()) signalGroup(child, name); // later, another group could have its id
  };
  return { exited, isOver, signal, stdio: child.stdio };
}

/** Returns a function that lists the processes in the sandbox of a job. */
export function sandboxLister(folder: string): () => Promise<ProcessList> {
  let pid: number | undefined;
  return async () => {
    pid ??= (await readStatus(folder)).pid;
    const root = `/proc/${pid}/root`;
    // while the sandbox is set up, it still sees the processes of the machine
    const work = fileIdOf(join(folder, "work"));
    const isReady = work !== undefined && work === fileIdOf(join(root, "work"));
    return isReady ? { root, pids: processesIn(root) } : { root: "/", pids: [] };
  };
}

function fileIdOf(path: string): string | undefined {
  const stat = ifPresent(() => statSync(path), undefined);
  return stat && `${stat.dev}:${stat.ino}`;
}

/** False for a process that has ended but was not waited for. */
function isRunning(pid: number | undefined): boolean {
  const stat = ifPresent(() => readFileSync(`/proc/${pid}/stat`, "latin1"), "");
  return stat !== "" && !/\) [ZX] /.test(stat);
}

const plainScript = `cd "$0/work" || exit
in=/dev/null
[ ! -e ../stdin ] || in=../stdin
exec 3>../status <$in >../stdout 2>../stderr || exit
ulimit -c 0
ulimit -f "$1"
shift
nice -n 19 "$@" 3>&-
echo "\\"exit-code\\": $?" >&3`;

/** The command that runs a job's program without a sandbox. It writes the same files as `sandboxCommand`. */
export function plainCommand({ folder, diskBytes, command }: JobToRun): string[] {
  return ["sh", "-c", plainScript, folder, String(Math.ceil(diskBytes / 512)), ...command];
}

/** Processes of jobs without a sandbox are known by this variable, which they inherit. */
const folderVariable = "COTERIE_JOB_FOLDER";

/** Variables that are no secrets. A sandbox keeps only `PATH`, to find bubblewrap. */
export function jobEnvironment(folder: string): Record<string, string> {
  const environment: Record<string, string> = { [folderVariable]: folder };
  for (const name of ["PATH", "HOME", "USER", "LANG"]) {
    const value = process.env[name];
    if (value !== undefined) environment[name] = value;
  }
  return environment;
}

/** Starts a program without a sandbox. Outside of Linux, processes that leave its process group are not found. */
export function startUnsandboxed(job: JobToRun, clock: Clock): JobProcesses {
  const { folder } = job;
  const group = startGroup(folder, plainCommand(job));
  const send = (signal: NodeJS.Signals): void => {
    group.signal(signal);
    signalProcessesBelow(folder, signal);
  };
  const waitForAll = async (): Promise<undefined> => {
    await group.exited;
    send("SIGKILL"); // what it left in the background
    while (processesBelow(folder).pids.length > 0) await clock.sleep(pollMs);
  };
  return {
    isMemoryLimited: false,
    ended: waitForAll(),
    kill: async () => send("SIGKILL"),
    async pause() {
      send("SIGSTOP");
      return areStopped(processesBelow(folder));
    },
    resume: async () => send("SIGCONT"),
    list: async () => processesBelow(folder),
  };
}

/** Ends what a killed daemon left running of the jobs in this folder. */
export async function endJobsIn(folder: string): Promise<void> {
  signalProcessesBelow(folder, "SIGKILL");
  for (const entry of await readdir(folder, { withFileTypes: true })) {
    if (!entry.isDirectory()) continue;
    const job = join(folder, entry.name);
    const { pid } = await readStatus(job);
    const { pids } = await sandboxLister(job)();
    if (pid !== undefined && pids.length > 0) signalProcess(pid, "SIGKILL");
  }
}

/** Signals the unsandboxed processes of all jobs whose folders are this one or in it, until no new ones appear. */
function signalProcessesBelow(folder: string, signal: NodeJS.Signals): void {
  const signalled = new Set<string>();
  for (let round = 0; round < 100; round++) {
    const found = processesBelow(folder).pids.filter((pid) => !signalled.has(pid));
    if (found.length === 0) return;
    for (const pid of found) {
      signalled.add(pid);
      signalProcess(Number(pid), signal);
    }
  }
}

function signalProcess(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal);
  } catch (error) {
    if (errnoOf(error) !== "ESRCH") throw error; // it has ended
  }
}

/** The unsandboxed processes of all jobs whose folders are this one or in it. */
export function processesBelow(folder: string): ProcessList {
  const variable = `\0${folderVariable}=${folder}`;
  const pids = processesIn("/").filter((pid) => {
    const environment = ifPresent(() => readFileSync(join("/proc", pid, "environ"), "utf8"), "");
    return ["\0", "/"].some((end) => `\0${environment}`.includes(variable + end));
  });
  return { root: "/", pids };
}
