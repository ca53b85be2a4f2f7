/** Starts process trees and their watchdogs through /bin/sh. */
import { type ChildProcess, spawn, type SpawnOptions } from "node:child_process";
import { randomInt } from "node:crypto";
import type { Socket } from "node:net";
import { convertProcessSignalToExitCode } from "node:util";
import { CoterieError } from "../../../core/errors.ts";
import { endedIdentity, type GatedTree, type TreeOptions } from "./processes.ts";
import { markScript } from "./unix-process-table.ts";
import { identify, noteStart } from "./unix-processes.ts";

const shell = "/bin/sh";

function spawnShell(words: readonly string[], options: SpawnOptions): ChildProcess {
  const child = spawn(shell, ["-c", ...words], options);
  child.on("error", () => undefined); // it has no process id then
  if (child.pid !== undefined) return child;
  throw new CoterieError("INTERNAL", `cannot start ${shell} in ${String(options.cwd ?? ".")}`, {
    hint: "check that the folder exists, and the limits on processes and open files",
  });
}

export function startGated(
  command: readonly string[],
  { sharesTerminal = false, stdio, ...place }: TreeOptions,
): GatedTree {
  const fd = stdio.length;
  const mark = randomInt(2 ** 30, 2 ** 32 - 1); // fits a resource limit on 32-bit systems
  const script = `${markScript(mark)}\nread -r _ <&${fd} || exit 125; exec ${fd}<&-\nexec "$@"`;
  const options = { ...place, stdio: [...stdio, "pipe" as const], detached: !sharesTerminal };
  const child = spawnShell([script, "coterie", ...command], options);
  const root = identify(child.pid!) ?? endedIdentity(child.pid!);
  const exitCode = new Promise<number>((resolve) => {
    child.once("exit", (code, signal) => resolve(code ?? convertProcessSignalToExitCode(signal!)));
  });
  const tree = { ...root, mark, ...(!sharesTerminal && { leadsGroup: true as const }) };
  noteStart(tree);
  return { started: { child, tree, exitCode }, gate: child.stdio.at(fd) as Socket };
}

/** When its input ends, the shell runs the command with the last line as a further word, unless that line is empty. */
export function startWaitingShell(command: readonly string[]): ChildProcess {
  const script = `word=; while read -r line; do word=$line; done; [ -z "$word" ] || exec "$@" "$word"`;
  return spawnShell([script, "coterie-watchdog", ...command], {
    detached: true,
    stdio: ["pipe", "ignore", "ignore"],
  });
}

/** With `waits`, only a shell runs until the input ends. */
export function startBystander(
  command: readonly string[],
  waits: boolean,
  stdout: Socket | "ignore",
): ChildProcess {
  const script = `${waits ? "read -r _; " : ""}exec "$@"`;
  const stdio = ["pipe" as const, stdout, "ignore" as const];
  return spawnShell([script, "coterie-watchdog", ...command], { detached: true, stdio });
}
