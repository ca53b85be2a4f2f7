/**
 * Processes and their trees on Windows, which has no signals or process groups. A process keeps the id of its parent even after that
 * has ended, so trees are found by those ids and by start times. Reading the process table is slow, and is avoided where possible:
 * `startedAt` is not the start time, but a moment just after it, in Unix milliseconds.
 */
import QuickLRU from "quick-lru";
import { waitUntil } from "../../wait.ts";
import type { ProcessIdentity } from "./processes.ts";
import { listProcesses, listProcessesNow, type WindowsProcess } from "./windows-process-table.ts";

/** The clocks of Node and of the kernel differ by a tick, and a child may start before its parent is identified. */
const slackMs = 1_000;
const killTimeoutMs = 10_000;

/** Whether an id still has its owner. True holds until the process is seen gone. */
const verdicts = new QuickLRU<string, boolean>({ maxSize: 1_024 });
const keyOf = ({ pid, startedAt }: ProcessIdentity): string => `${pid} ${startedAt}`;

/** False if the process is gone or belongs to another user. */
function send(pid: number, signal: 0 | "SIGKILL"): boolean {
  try {
    return process.kill(pid, signal);
  } catch {
    return false;
  }
}

export const exists = (pid: number): boolean => send(pid, 0);

/** For a process that has just been started. */
export function identityOf(pid: number): ProcessIdentity {
  const identity = { pid, startedAt: String(Date.now()) };
  verdicts.set(keyOf(identity), true);
  return identity;
}

export function identify(pid: number): ProcessIdentity | undefined {
  return exists(pid) ? identityOf(pid) : undefined;
}

/** Comparisons with an unknown time are false, so ids alone decide then. */
function isRoot(found: WindowsProcess, { pid, startedAt }: ProcessIdentity): boolean {
  return found.pid === pid && !(found.createdMs > Number(startedAt) + slackMs);
}

const isSame = (a: WindowsProcess, b: WindowsProcess): boolean =>
  a.pid === b.pid && Object.is(a.createdMs, b.createdMs);

let recent = { table: [] as WindowsProcess[], atMs: Number.NEGATIVE_INFINITY };

/** One table answers for all nodes of a testnet. */
function hasItsOwner(identity: ProcessIdentity): boolean {
  if (recent.atMs < Math.max(Date.now() - slackMs, Number(identity.startedAt)))
    recent = { atMs: Date.now(), table: listProcessesNow() };
  return recent.table.some((found) => isRoot(found, identity));
}

export function isRunning(identity: ProcessIdentity): boolean {
  const key = keyOf(identity);
  const verdict = exists(identity.pid) && (verdicts.get(key) ?? hasItsOwner(identity));
  verdicts.set(key, verdict);
  return verdict;
}

/**
 * The root, those of `known` that still run, and the descendants of these. Children of a root that has ended count only with `mark`:
 * such a tree is ended soon after its root, before the id can pass to others.
 */
export function membersIn(
  table: readonly WindowsProcess[],
  identity: ProcessIdentity,
  known: readonly WindowsProcess[] = [],
): WindowsProcess[] {
  const { pid, startedAt, mark } = identity;
  const ended = { pid, parent: 0, createdMs: Number(startedAt) - slackMs };
  const root = table.find((found) => isRoot(found, identity)) ?? (mark === undefined ? [] : ended);
  const members = new Set([root, known].flat());
  // the loop also visits what it adds
  for (const parent of members) {
    const successor = table.find((found) => found.pid === parent.pid && !isSame(found, parent));
    for (const found of table) {
      const isOfOtherOwner =
        found.createdMs < parent.createdMs || found.createdMs >= (successor?.createdMs ?? Infinity);
      if (found.parent === parent.pid && !isOfOtherOwner) members.add(found);
    }
  }
  return table.filter((found) => [...members].some((member) => isSame(member, found)));
}

const isTree = ({ leadsGroup, mark }: ProcessIdentity): boolean =>
  leadsGroup !== undefined || mark !== undefined;

export function membersOf(identity: ProcessIdentity): readonly { readonly pid: number }[] {
  if (!isTree(identity)) return isRunning(identity) ? [identity] : [];
  return membersIn(listProcessesNow(), identity).filter(({ pid }) => exists(pid));
}

export async function killProcess(identity: ProcessIdentity): Promise<boolean> {
  const options = { timeoutMs: killTimeoutMs };
  if (!isTree(identity)) {
    if (isRunning(identity)) send(identity.pid, "SIGKILL");
    return waitUntil(() => !isRunning(identity), options);
  }
  const known: WindowsProcess[] = [];
  const isDone = async (): Promise<boolean> => {
    const members = membersIn(await listProcesses(), identity, known);
    for (const member of members) {
      known.push(member);
      send(member.pid, "SIGKILL");
    }
    return members.length === 0;
  };
  return waitUntil(isDone, options);
}

/** Nothing can be asked to end. */
export const stopProcess = killProcess;
