/** Starts the processes of a job, pauses them and ends them all, without the help of a service manager. */
import { statSync } from "node:fs";
import { readdir } from "node:fs/promises";
import type { Socket } from "node:net";
import { join } from "node:path";
import { toCoterieError } from "../../../../core/errors.ts";
import type { Clock } from "../../../../core/ports.ts";
import {
  killProcess,
  sendSignal,
  signalProcess,
  stopProcess,
  waitForExit,
} from "../../../../host/process/process-tree.ts";
import type { TreeOptions } from "../../../../host/platform/processes/processes.ts";
import { supervise } from "../../../../host/process/supervisor.ts";
import { waitUntil } from "../../../../host/wait.ts";
import type { JobToRun } from "./executor.ts";
import { outputScript, scriptWords } from "./output-files.ts";
import { openPidNamespace, type PidNamespace } from "./pid-namespace.ts";
import { holdDescriptor, readLocalStatus } from "./sandbox.ts";
import { SandboxHold } from "./sandbox-hold.ts";
import { areStopped, type ProcessList, processesIn } from "./usage.ts";
import { ifPresent } from "../../../../host/files.ts";
import { environmentOf } from "../../../../host/platform/processes/unix-process-table.ts";
import { membersOf } from "../../../../host/platform/processes/unix-processes.ts";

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
/** For what remains of a job to end, such as the processes that copy its output to disk. */
const remainsMs = 5_000;
/** The remains of a sandbox end by themselves. They are searched for only if that takes longer. */
const sandboxRemainsMs = 1_000;
const resumeTriesMax = 15;

/** Processes in a sandbox have a PID namespace of their own, which ends with its first process. `command` must have `isHeld`. */
export function startSandboxed(
  folder: string,
  command: readonly string[],
  clock: Clock,
): JobProcesses {
  const stdio = [...Array<"ignore">(holdDescriptor).fill("ignore"), "pipe" as const];
  const endsByItself = async (): Promise<boolean> => {
    if (!(await hold.isClosedWithin(sandboxRemainsMs, clock))) return false;
    const { pid } = await hold.status;
    // The first process of a PID namespace ends only after all others.
    return pid !== undefined && (await waitForExit(pid, sandboxRemainsMs, pollMs));
  };
  const started = startJobTree(folder, command, stdio, endsByItself);
  const hold = new SandboxHold(started.stdio.at(holdDescriptor) as Socket);
  const openNamespace = async (): Promise<PidNamespace | undefined> => {
    const { pid, pidNamespace } = await hold.status;
    if (pid === undefined || pidNamespace === undefined) return undefined;
    return openPidNamespace(pid, pidNamespace, clock);
  };
  const namespace = openNamespace().finally(() => hold.release());
  const waitForAll = async (): Promise<undefined> => {
    const [opened] = await Promise.all([namespace, started.ended.finally(() => hold.close())]);
    opened?.close();
    const { pid } = await hold.status;
    if (pid !== undefined) await waitForExit(pid, Infinity);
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
    kill: started.kill,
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

/** Starts a command. When it exits, the rest of its tree is ended, unless `endsByItself` proves that nothing is left. */
function startJobTree(
  folder: string,
  command: readonly string[],
  stdio: TreeOptions["stdio"],
  endsByItself?: () => Promise<boolean>,
) {
  const started = supervise(command, { env: jobEnvironment(folder), stdio });
  const { child, tree } = started;
  let isEmpty = false;
  const ended = started.exitCode.then(async (): Promise<undefined> => {
    isEmpty = (await endsByItself?.()) || (await stopProcess(tree, remainsMs));
    started.release();
  });
  const kill = async (): Promise<void> => void (isEmpty || (await killProcess(tree)));
  return { tree, ended, kill, stdio: child.stdio };
}

/** Returns a function that lists the processes in the sandbox of a job. */
export function sandboxLister(folder: string): () => Promise<ProcessList> {
  let pid: number | undefined;
  return async () => {
    pid ??= readLocalStatus(folder).pid;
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

const plainScript = `cd "$0/work" || exit
in=/dev/null
[ ! -e ../stdin ] || in=../stdin
ulimit -c 0
${outputScript}
exec 3>../status <$in || exit
nice -n 19 "$@" 3>&-
echo "\\"exit-code\\": $?" >&3`;

/** The command that runs a job's program without a sandbox. It writes the same files as `sandboxCommand`. */
export function plainCommand(job: JobToRun): string[] {
  return [...scriptWords(plainScript, job), ...job.command];
}

/** Processes of jobs without a sandbox are known by this variable, which they inherit. */
const folderVariable = "COTERIE_JOB_FOLDER";

/** Variables that are no secrets. A sandbox keeps only `PATH`, to find bubblewrap. */
export function jobEnvironment(folder: string): Record<string, string> {
  const environment: Record<string, string> = { [folderVariable]: folder };
  for (const name of ["PATH", "HOME", "USER", "LANG", "COTERIE_DATA_DIR"]) {
    const value = process.env[name];
    if (value !== undefined) environment[name] = value;
  }
  return environment;
}

/** Starts a program without a sandbox. */
export function startUnsandboxed(job: JobToRun): JobProcesses {
  const stdio = ["ignore", "ignore", "ignore"] as const;
  const { tree, ended, kill } = startJobTree(job.folder, plainCommand(job), stdio);
  const list = (): ProcessList => ({ root: "/", pids: membersOf(tree).map(({ pid }) => `${pid}`) });
  return {
    isMemoryLimited: false,
    ended,
    kill,
    async pause() {
      signalProcess(tree, "SIGSTOP");
      return membersOf(tree).every(({ state }) => /^[TtZX]/.test(state));
    },
    resume: async () => void signalProcess(tree, "SIGCONT"),
    list: async () => list(),
  };
}

/** Ends the jobs in this folder that have outlived both their daemon and their watchdog. */
export async function endJobsIn(folder: string): Promise<void> {
  const killAll = (): boolean =>
    processesIn("/").filter((pid) => {
      const variables = environmentOf(pid);
      if (variables === undefined) return true; // look again
      return isJobBelow(folder, variables) && sendSignal(Number(pid), "SIGKILL");
    }).length === 0;
  await waitUntil(killAll, { timeoutMs: remainsMs, everyMs: pollMs });
  for (const entry of await readdir(folder, { withFileTypes: true })) {
    if (!entry.isDirectory()) continue;
    const job = join(folder, entry.name);
    const { pid } = readLocalStatus(job);
    const { pids } = await sandboxLister(job)();
    if (pid !== undefined && pids.length > 0) sendSignal(pid, "SIGKILL");
  }
}

/** The unsandboxed processes of all jobs whose folders are this one or in it. */
export function processesBelow(folder: string): ProcessList {
  const pids = processesIn("/").filter((pid) => isJobBelow(folder, environmentOf(pid) ?? []));
  return { root: "/", pids };
}

function isJobBelow(folder: string, variables: readonly string[]): boolean {
  return variables.some((variable) => `${variable}/`.startsWith(`${folderVariable}=${folder}/`));
}
