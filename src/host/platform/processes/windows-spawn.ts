/** Starts process trees and their watchdogs on Windows. Node's children are killed with it there, unless they are detached. */
import { type ChildProcess, spawn } from "node:child_process";
import type { Socket } from "node:net";
import { spawn as crossSpawn } from "cross-spawn";
import { CoterieError } from "../../../core/errors.ts";
import type { GatedTree, TreeOptions } from "./processes.ts";
import { identityOf } from "./windows-processes.ts";

/** As in shells. */
const notFoundExitCode = 127;

/** There is no gate: a supervised root ends with this process by itself. `cross-spawn` finds and quotes for `.cmd` files. */
export function startGated(
  [program = "", ...words]: readonly string[],
  { sharesTerminal = false, stdio, ...place }: TreeOptions,
  isSupervised: boolean,
): GatedTree {
  const options = { ...place, stdio: [...stdio], detached: !isSupervised };
  const child = crossSpawn(program, words, { ...options, windowsHide: !sharesTerminal });
  const exitCode = new Promise<number>((resolve) => {
    child.once("exit", (code) => resolve(code ?? 1)).on("error", () => resolve(notFoundExitCode));
  });
  if (child.pid === undefined) {
    throw new CoterieError("INTERNAL", `cannot start ${program} in ${place.cwd ?? "."}`, {
      hint: "check that the program and the folder exist",
    });
  }
  const kind = isSupervised ? { mark: child.pid } : { leadsGroup: true as const };
  return { started: { child, tree: { ...identityOf(child.pid), ...kind }, exitCode } };
}

const afterInput = `const [program, ...words] = process.argv.slice(1);
process.stdin.resume().on("close", () => require("node:child_process").spawnSync(program, words, { windowsHide: true }));`;

export function startBystander(
  command: readonly string[],
  waits: boolean,
  stdout: Socket | "ignore",
): ChildProcess {
  const [program = "", ...words] = waits
    ? [process.execPath, "-e", afterInput, "--", ...command]
    : command;
  return spawn(program, words, { detached: true, stdio: ["pipe", stdout, "ignore"] });
}
