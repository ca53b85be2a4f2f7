/** Tells whether standard input belongs to a loop or script around this command. Looking at the data would take it from them. */
import { fstatSync, readFileSync, statSync } from "node:fs";
import { isLinux, isMacOs } from "../os.ts";

/** `PF_FORKNOEXEC` in the flags of proc_pid_stat(5), which a subshell has. */
const forkedFlag = 0x40;
const shells = /^(?:a|ba|da|k|mk|z)?sh$/;

/** True if another process has provably begun to read it. Without proof, the data may be meant for this command. */
export async function isReadByCaller(fd: number): Promise<boolean> {
  try {
    const found = fstatSync(fd);
    if (found.isFile()) return (await offsetOf(fd)) > 0;
    return isLinux && hasReaderAbove(process.ppid, found.ino);
  } catch {
    return false; // There may be no `/proc` and no `lsof`, or a parent may be another user's.
  }
}

async function offsetOf(fd: number): Promise<number> {
  if (isLinux) return numberIn(`/proc/self/fdinfo/${fd}`, "pos");
  if (!isMacOs) return 0;
  const { askSystem } = await import("../system-programs.ts");
  const answer = await askSystem([
    "lsof",
    "-a",
    "-p",
    `${process.pid}`,
    "-d",
    `${fd}`,
    "-o",
    "-Fo",
  ]);
  return Number(/^o0t(\d+)$/m.exec(answer)?.[1] ?? /^o(0x[\da-f]+)$/m.exec(answer)?.[1] ?? 0);
}

/**
 * Sharing a pipe with a parent proves nothing, since wrappers such as npx pass theirs on. These have read from it:
 *
 *     ls | while read f; do coterie ...; done     a subshell that has read something since its fork
 *     curl URL | bash                             a shell without a script of its own
 */
function hasReaderAbove(pid: number, ino: number): boolean {
  if (statSync(`/proc/${pid}/fd/0`).ino !== ino) return false;
  const [, name = "", rest = ""] = /\((.*)\) (.*)/s.exec(
    readFileSync(`/proc/${pid}/stat`, "utf8"),
  )!;
  const [, parent, , , , , flags] = rest.split(" ").map(Number);
  const hasRead =
    (flags! & forkedFlag) === 0
      ? shells.test(name) && readsScriptFromInput(pid)
      : numberIn(`/proc/${pid}/task/${pid}/io`, "rchar") > 0;
  return hasRead || hasReaderAbove(parent!, ino);
}

function readsScriptFromInput(pid: number): boolean {
  const words = readFileSync(`/proc/${pid}/cmdline`, "utf8").split("\0").slice(1, -1);
  return words[0] === "-s" || words.every((word) => word.startsWith("-"));
}

function numberIn(file: string, field: string): number {
  return Number(new RegExp(`^${field}:\\s*(\\d+)`, "m").exec(readFileSync(file, "utf8"))![1]);
}
