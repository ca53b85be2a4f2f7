/** Reads the system's process table: from /proc on Linux (proc_pid_stat(5)), and from `ps` elsewhere. Zombies are left out. */
import { execFileSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { ifPresent } from "../../files.ts";
import { isLinux, isMacOs } from "../os.ts";
import type { IdRange, LaterIds } from "./linux-process-ids.ts";

export type FoundProcess = {
  readonly pid: number;
  readonly parent: number;
  readonly group: number;
  /** Only known on Linux. */
  readonly session?: number;
  readonly state: string;
  readonly startedAt: string;
  readonly isMarked?: boolean;
};

const hasProc = isLinux;
const rescansMax = 20;
/** More ids are not tried one by one, since listing /proc is quicker. */
const idsTriedMax = 256;

/** The mark is part of the name, so that a process in nested trees carries the mark of each. */
function markVariable(mark: number): string {
  return `_COTERIE_TREE_${mark}`;
}

/**
 * Shell code that marks the shell and all its descendants. A program can clear or overwrite its environment, as `env -i` and nginx
 * do. So on Linux the mark is also the soft RLIMIT_LOCKS, which is inherited, readable by all users, and not enforced since 2.4.25.
 */
export function markScript(mark: number): string {
  const limit = hasProc ? `; command -p prlimit --pid $$ --locks=${mark}: 2>/dev/null` : "";
  return `export ${markVariable(mark)}=1${limit}`;
}

export function findProcess(pid: number): FoundProcess | undefined {
  return hasProc ? fromProc(pid) : fromPs(["-p", String(pid)])[0];
}

/** Lists all processes, or at least those with `ids`, and looks for the mark in those that started at `since` or later. */
export function listProcesses(
  mark: number | undefined,
  since: string,
  ids?: LaterIds,
): FoundProcess[] {
  if (!hasProc) return fromPs(["-A"], mark);
  const seen = new Map<string, FoundProcess | undefined>();
  // a process that forks and exits during one scan leaves a child that only the next scan sees
  for (let scans = 0; scans < rescansMax; scans++) {
    const names = namesIn(ids?.range()).filter((name) => !seen.has(name));
    if (names.length === 0) break;
    for (const name of names) {
      const found = existsSync(`/proc/${name}`) ? fromProc(Number(name)) : undefined;
      const isLater = found !== undefined && !(Number(found.startedAt) < Number(since));
      const isMarked = mark !== undefined && isLater && hasMark(name, mark);
      seen.set(name, found && { ...found, isMarked });
    }
  }
  return [...seen.values()].filter((found) => found !== undefined);
}

function namesIn({ first, last }: IdRange = { first: 0, last: Infinity }): string[] {
  if (last - first < idsTriedMax)
    return Array.from({ length: last - first + 1 }, (_, at) => String(first + at));
  return readdirSync("/proc").filter((name) => Number(name) >= first && Number(name) <= last);
}

function hasMark(pid: string, mark: number): boolean {
  return (
    readProc(pid, "limits").includes(` ${mark} `) ||
    readProc(pid, "environ").includes(`${markVariable(mark)}=`)
  );
}

function readProc(pid: number | string, file: string): string {
  return ifPresent(() => readFileSync(`/proc/${pid}/${file}`, "latin1"), "");
}

/** The fields from the third on, or none if the process is gone. The name in field 2 may hold spaces and parentheses. */
function statFields(pid: number | string): string[] {
  const stat = readProc(pid, "stat");
  return stat === "" ? [] : stat.slice(stat.lastIndexOf(")") + 2).split(" ");
}

/** The variables of a process on Linux, or undefined while execve(2) replaces them: they read as empty then. */
export function environmentOf(pid: string): string[] | undefined {
  const text = Buffer.from(readProc(pid, "environ"), "latin1").toString();
  if (text !== "") return text.split("\0");
  const fields = statFields(pid);
  const [memoryBytes = "0", codeStart, start, end] = [23, 26, 50, 51].map((at) => fields[at - 3]);
  return memoryBytes === "0" || (codeStart !== "0" && start === end) ? [] : undefined;
}

function fromProc(pid: number): FoundProcess | undefined {
  const fields = statFields(pid);
  const [state = "", parent, group, session] = fields;
  const hasOtherThreads = Number(fields[17]) > 1; // they outlive the main thread, and keep files open
  const isThread = fields[35] === "-1"; // it has no exit signal
  if (state === "" || isThread || (/^[ZX]/.test(state) && !hasOtherThreads)) return undefined;
  const ids = { pid, parent: Number(parent), group: Number(group), session: Number(session) };
  return { ...ids, state, startedAt: fields[19] ?? "" };
}

/** The option that appends the environment to the command. */
const environmentOption = isMacOs ? "-E" : isLinux ? "e" : "-e";

/** The columns of `ps` are the same on macOS, the BSDs and Linux; language and time zone are fixed. */
export function fromPs(selection: readonly string[], mark?: number): FoundProcess[] {
  const environments = mark === undefined ? [] : ["-o", "command=", "-ww", environmentOption];
  const words = ["-o", "pid=,ppid=,pgid=,stat=,lstart=", ...selection, ...environments];
  const env = { PATH: process.env["PATH"], LC_ALL: "C", TZ: "UTC0" };
  let lines: string;
  try {
    lines = execFileSync("ps", words, { encoding: "utf8", env, maxBuffer: 2 ** 28 }).trim();
  } catch (error) {
    if ((error as { status?: number | null }).status === 1) return []; // nothing matched
    throw error;
  }
  return lines.split("\n").flatMap((line) => {
    const [pid, parent, group, state = "", ...date] = line.trim().split(/\s+/, 9);
    const ids = { pid: Number(pid), parent: Number(parent), group: Number(group) };
    const isMarked = mark !== undefined && line.includes(`${markVariable(mark)}=`);
    return /^[ZX]/.test(state) ? [] : { ...ids, state, startedAt: date.join(" "), isMarked };
  });
}
