/** Processes and their trees on Linux, macOS and the BSDs. */
import { errnoOf } from "../../files.ts";
import { waitUntil } from "../../wait.ts";
import { isLinux } from "../os.ts";
import { LaterIds } from "./linux-process-ids.ts";
import type { ProcessIdentity } from "./processes.ts";
import { findProcess, type FoundProcess, listProcesses } from "./unix-process-table.ts";

/** A daemon first finishes its work, see `adminLimits.shutdownDrainMs`. */
const exitTimeoutMs = 11_000;
const killTimeoutMs = 5_000;
const pauseTimeoutMs = 5_000;

/** Of the trees that this process has started. */
const laterIds = new WeakMap<ProcessIdentity, LaterIds>();

/** Lets searches for the members of a tree that has just been started skip all older processes. */
export function noteStart(tree: ProcessIdentity): void {
  if (isLinux) laterIds.set(tree, new LaterIds(tree.pid));
}

export const exists = (pid: number): boolean => findProcess(pid) !== undefined;

export function identify(pid: number): ProcessIdentity | undefined {
  const found = findProcess(pid);
  return found && { pid, startedAt: found.startedAt };
}

/**
 * The root, its session, all marked processes, those of `known` that still run, and the descendants of all these. The root comes
 * first: when all are killed, it must not see the others end.
 */
export function membersOf(
  identity: ProcessIdentity,
  known: readonly FoundProcess[] = [],
): FoundProcess[] {
  const { pid, startedAt, leadsGroup, mark } = identity;
  const root = findProcess(pid);
  const isReused = root !== undefined && root.startedAt !== startedAt;
  const members = new Map(root === undefined || isReused ? [] : [[pid, root]]);
  if (leadsGroup === undefined && mark === undefined) return [...members.values()];
  const all = listProcesses(mark, startedAt, laterIds.get(identity));
  const starts = new Map(known.map((each) => [each.pid, each.startedAt]));
  for (const found of all) {
    const isInSession = leadsGroup && !isReused && (found.session ?? found.group) === pid;
    const isKnown = starts.get(found.pid) === found.startedAt;
    if (isInSession || isKnown || found.isMarked) members.set(found.pid, found);
  }
  const children = Map.groupBy(all, ({ parent }) => parent);
  // the loop also visits what it adds
  for (const member of members.keys())
    for (const child of children.get(member) ?? []) members.set(child.pid, child);
  return [...members.values()];
}

export function isRunning({ pid, startedAt }: ProcessIdentity): boolean {
  return findProcess(pid)?.startedAt === startedAt;
}

export function isPaused({ pid, startedAt }: ProcessIdentity): boolean {
  const found = findProcess(pid);
  return found?.startedAt === startedAt && found.state.startsWith("T");
}

/** True for a process that has ended, but whose id is still taken. */
export function isZombie(pid: number): boolean {
  return sendSignal(pid, 0) && !exists(pid);
}

/** As kill(2). Returns false if the process is gone or belongs to another user. */
export function sendSignal(pid: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(pid, signal);
  } catch (error) {
    if (errnoOf(error) === "ESRCH" || errnoOf(error) === "EPERM") return false;
    throw error;
  }
}

/** Signals all members. Returns false if the signal reached none. */
export function signalProcess(identity: ProcessIdentity, signal: NodeJS.Signals): boolean {
  return signalTree(identity, membersOf(identity), signal);
}

/** Also signals the members' process groups: that is atomic, so no process escapes by forking. */
function signalTree(
  root: ProcessIdentity,
  members: readonly FoundProcess[],
  signal: NodeJS.Signals,
): boolean {
  const isReached = signalEach(members, signal);
  if (root.leadsGroup === undefined) return isReached;
  const groups = new Set(members.map(({ group }) => group));
  if (findProcess(root.pid) === undefined) groups.add(root.pid); // a scan can miss short-lived members
  for (const group of groups) if (group > 1) sendSignal(-group, signal);
  return isReached;
}

function signalEach(members: readonly FoundProcess[], signal: NodeJS.Signals): boolean {
  return members.filter(({ pid }) => sendSignal(pid, signal)).length > 0;
}

/** Suspends all members. Resolves with false if they do not stop or have ended. */
export function pauseProcess(identity: ProcessIdentity): Promise<boolean> {
  const isDone = (): boolean => {
    signalProcess(identity, "SIGSTOP"); // again, for what was started meanwhile
    const members = membersOf(identity);
    return members.length > 0 && members.every(({ state }) => /^[TtZ]/.test(state));
  };
  return waitUntil(isDone, { timeoutMs: pauseTimeoutMs });
}

/** Resumes all members. Resolves with false if the root does not continue or has ended. */
export async function resumeProcess(identity: ProcessIdentity): Promise<boolean> {
  signalProcess(identity, "SIGCONT");
  await waitUntil(() => !isPaused(identity), { timeoutMs: pauseTimeoutMs });
  return isRunning(identity) && !isPaused(identity);
}

export function killProcess(identity: ProcessIdentity): Promise<boolean> {
  return killMembers(identity, []);
}

async function killMembers(identity: ProcessIdentity, known: FoundProcess[]): Promise<boolean> {
  let members = known;
  const isDone = (): boolean => {
    members = membersOf(identity, members);
    const isReached = signalTree(identity, members, "SIGKILL");
    // one that has exited meanwhile may have left a child
    return !isReached && members.every(isRunning);
  };
  await waitUntil(isDone, { timeoutMs: killTimeoutMs, everyMs: 5 });
  return members.length === 0;
}

/**
 * Sends SIGTERM, and after the timeout continues as `killProcess`. A process group gets SIGTERM only when its parent has ended:
 * servers such as PostgreSQL put their workers into separate groups, and stop them in their own order.
 */
export async function stopProcess(
  identity: ProcessIdentity,
  timeoutMs = exitTimeoutMs,
): Promise<boolean> {
  const askedGroups = new Set<number>();
  let members: FoundProcess[] = [];
  const isDone = (): boolean => {
    members = membersOf(identity, members);
    const pids = new Set(members.map(({ pid }) => pid));
    for (const [group, inGroup] of Map.groupBy(members, (member) => member.group)) {
      if (askedGroups.has(group) || inGroup.every(({ parent }) => pids.has(parent))) continue;
      askedGroups.add(group);
      signalEach(inGroup, "SIGTERM");
      signalEach(members, "SIGCONT"); // a stopped process handles no signals
    }
    return members.length === 0;
  };
  await waitUntil(isDone, { timeoutMs });
  return killMembers(identity, members);
}
