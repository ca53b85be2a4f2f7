/**
 * Identifies a process by its id and start time. The system reuses process ids; with the start time a signal can never
 * reach another process. On Linux it is field 22 of /proc/PID/stat (proc_pid_stat(5)), elsewhere `ps -o lstart=`.
 */
import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { waitUntil } from "../wait.ts";
import type { ProcessIdentity } from "../record/schema.ts";

export type { ProcessIdentity } from "../record/schema.ts";

/** Undefined when the process is not running. A zombie is not running. */
export function identify(pid: number): ProcessIdentity | undefined {
  const found = findProcess(pid);
  return found && { pid, startedAt: found.startedAt };
}

type FoundProcess = {
  readonly pid: number;
  readonly parent: number;
  readonly group: number;
  readonly state: string;
  readonly startedAt: string;
};

function findProcess(pid: number): FoundProcess | undefined {
  const found = process.platform === "linux" ? fromProc(pid) : fromPs("-p", String(pid))[0];
  return found === undefined || isZombie(found) ? undefined : found;
}

function listProcesses(): FoundProcess[] {
  const all =
    process.platform === "linux"
      ? readdirSync("/proc").flatMap((name) => (/^\d+$/.test(name) ? (fromProc(+name) ?? []) : []))
      : fromPs("-A");
  return all.filter((found) => !isZombie(found));
}

function isZombie({ state }: FoundProcess): boolean {
  return /^[ZX]/.test(state);
}

function fromProc(pid: number): FoundProcess | undefined {
  let stat: string;
  try {
    stat = readFileSync(`/proc/${pid}/stat`, "utf8");
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "ENOENT" || code === "ESRCH") return undefined;
    throw error;
  }
  // the name in field 2 may hold spaces and parentheses; field 3 follows its last one
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  const [state = "", parent, group] = fields;
  return { pid, parent: Number(parent), group: Number(group), state, startedAt: fields[19] ?? "" };
}

/** The columns of `ps` are the same on macOS, the BSDs and Linux; language and time zone are fixed. */
export function fromPs(...selection: readonly string[]): FoundProcess[] {
  let lines: string;
  try {
    lines = execFileSync("ps", ["-o", "pid=,ppid=,pgid=,stat=,lstart=", ...selection], {
      encoding: "utf8",
      env: { PATH: process.env["PATH"], LC_ALL: "C", TZ: "UTC0" },
    }).trim();
  } catch (error) {
    // its way to say that there is none
    if ((error as { status?: number | null }).status === 1) return [];
    throw error;
  }
  return lines.split("\n").map((line) => {
    const [pid, parent, group, state = "", ...startedAt] = line.trim().split(/\s+/);
    return {
      pid: Number(pid),
      parent: Number(parent),
      group: Number(group),
      state,
      startedAt: startedAt.join(" "),
    };
  });
}

/**
 * The process; if it leads a group, also the group, even when its leader has ended, and all that these have started. Servers
 * such as PostgreSQL put each of their processes into a group of its own.
 */
export function membersOf({ pid, startedAt, leadsGroup }: ProcessIdentity): FoundProcess[] {
  const leader = findProcess(pid);
  if (leader !== undefined && leader.startedAt !== startedAt) return []; // the id was reused
  if (leadsGroup === undefined) return leader === undefined ? [] : [leader];
  const all = listProcesses();
  const children = Map.groupBy(all, ({ parent }) => parent);
  // the leader first: when all are killed, it must not see the others end
  const isLeader = (found: FoundProcess): number => Number(found.pid === pid);
  const members = new Set(
    all.filter(({ group }) => group === pid).toSorted((a, b) => isLeader(b) - isLeader(a)),
  );
  // the loop also visits what it adds
  for (const member of members)
    for (const child of children.get(member.pid) ?? []) members.add(child);
  return [...members];
}

/** True also for one that is paused. */
export function isRunning({ pid, startedAt }: ProcessIdentity): boolean {
  return findProcess(pid)?.startedAt === startedAt;
}

/** True while anything runs that belongs to it, also after the process itself has ended. */
export function hasMembers(identity: ProcessIdentity): boolean {
  return isRunning(identity) || membersOf(identity).length > 0;
}

/** True when a signal has stopped it, and none has let it go on. */
export function isPaused({ pid, startedAt }: ProcessIdentity): boolean {
  const found = findProcess(pid);
  return found?.startedAt === startedAt && found.state.startsWith("T");
}

/**
 * False when the process and all that belongs to it have ended; another that has its id by now is left alone. SIGTERM goes only to
 * its group: a server ends its own processes in its own order.
 */
export function signalProcess(identity: ProcessIdentity, signal: NodeJS.Signals): boolean {
  const members = membersOf(identity);
  const asked = members.filter(({ group }) => signal !== "SIGTERM" || group === members[0]?.group);
  for (const { pid } of asked) {
    try {
      process.kill(pid, signal);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
    }
  }
  return members.length > 0;
}

/** A daemon first finishes its work, see `adminLimits.shutdownDrainMs`. */
const exitTimeoutMs = 11_000;
const killTimeoutMs = 5_000;
const pauseTimeoutMs = 5_000;

/** Suspends the process. Resolves with false when it does not stop or has ended. */
export function pauseProcess(identity: ProcessIdentity): Promise<boolean> {
  const isDone = (): boolean => {
    signalProcess(identity, "SIGSTOP"); // again, for what was started meanwhile
    const members = membersOf(identity);
    return members.length > 0 && members.every(({ state }) => state.startsWith("T"));
  };
  return waitUntil(isDone, { timeoutMs: pauseTimeoutMs });
}

/** Resumes the process. Resolves with false when it does not continue or has ended. */
export async function resumeProcess(identity: ProcessIdentity): Promise<boolean> {
  signalProcess(identity, "SIGCONT");
  await waitUntil(() => !isPaused(identity), { timeoutMs: pauseTimeoutMs });
  return isRunning(identity) && !isPaused(identity);
}

/** Kills the process. Resolves with true when it has ended. */
export function killProcess(identity: ProcessIdentity): Promise<boolean> {
  return waitUntil(() => !signalProcess(identity, "SIGKILL"), { timeoutMs: killTimeoutMs });
}

/** Terminates the process, and kills it after the deadline. Resolves with true when it has ended. */
export async function stopProcess(
  identity: ProcessIdentity,
  timeoutMs = exitTimeoutMs,
): Promise<boolean> {
  signalProcess(identity, "SIGTERM");
  signalProcess(identity, "SIGCONT"); // a paused one would not hear of it
  const left = await waitUntil(() => !hasMembers(identity), { timeoutMs });
  return left || killProcess(identity);
}
