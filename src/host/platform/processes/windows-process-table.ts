/**
 * Reads Windows' process table, the class `Win32_Process` of WMI. Windows Script Host starts faster than PowerShell, but administrators
 * can turn it off. `wmic` is gone since Windows 11 24H2, and `tasklist` shows no parents.
 */
import { spawn, type SpawnOptions, spawnSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { closeSync, openSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { CoterieError } from "../../../core/errors.ts";
import { programOptions, windowsProgram } from "../windows-programs.ts";

export type WindowsProcess = {
  readonly pid: number;
  readonly parent: number;
  /** Unix milliseconds; NaN if unknown. */
  readonly createdMs: number;
};

/** Each prints lines of id, parent and CIM_DATETIME. */
const readers = (): (readonly [program: string, ...words: string[]])[] => [
  [
    "cscript.exe",
    "//nologo",
    fileURLToPath(new URL("./list-processes.js", import.meta.url)),
    "//E:JScript", // editors take over the extension .js; Wine refuses this before the script
  ],
  [
    "WindowsPowerShell\\v1.0\\powershell.exe",
    "-NoProfile",
    "-NonInteractive",
    "-Command",
    "Get-WmiObject Win32_Process | ForEach-Object { ($_.ProcessId, $_.ParentProcessId, $_.CreationDate) -join ' ' }",
  ],
];

export function parseProcessTable(text: string): WindowsProcess[] {
  return Array.from(text.matchAll(/^(\d+) (\d+) ?(\S*)/gm), ([, pid, parent, created = ""]) => ({
    pid: Number(pid),
    parent: Number(parent),
    createdMs: parseCimDate(created),
  }));
}

/** `yyyymmddHHMMSS.mmmmmm`, then the offset from UTC in minutes. */
function parseCimDate(text: string): number {
  const parts = /^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d\.\d{3})\d*([+-]\d+)$/;
  if (!parts.test(text)) return Number.NaN;
  const localMs = Date.parse(text.replace(parts, "$1-$2-$3T$4:$5:$6Z"));
  return localMs - 60_000 * Number(text.replace(parts, "$7"));
}

/** Takes a reader's output. A pipe would stay open in the service processes that Wine starts for the reader. */
class TableFile {
  readonly #path = join(tmpdir(), `coterie-processes-${randomUUID()}`);
  readonly #file = openSync(this.#path, "wx");
  readonly options: SpawnOptions = { ...programOptions, stdio: ["ignore", this.#file, "ignore"] };

  /** A script that fails still exits with 0. */
  read(): WindowsProcess[] {
    const table = parseProcessTable(readFileSync(this.#path, "latin1"));
    if (table.some(({ pid }) => pid === process.pid)) return table;
    throw new Error("this process is not in the table");
  }

  [Symbol.dispose](): void {
    closeSync(this.#file);
    rmSync(this.#path);
  }
}

function unreadable(cause: unknown): CoterieError {
  return new CoterieError("BAD_RUNTIME", "cannot list the processes of this machine", {
    hint: "allow this user to run cscript.exe or powershell.exe",
    cause,
  });
}

export async function listProcesses(): Promise<WindowsProcess[]> {
  let failure: unknown;
  for (const [name, ...words] of readers()) {
    using file = new TableFile();
    try {
      await once(spawn(windowsProgram(name), words, file.options), "exit");
      return file.read();
    } catch (error) {
      failure = error;
    }
  }
  throw unreadable(failure);
}

/** Blocks meanwhile. */
export function listProcessesNow(): WindowsProcess[] {
  let failure: unknown;
  for (const [name, ...words] of readers()) {
    using file = new TableFile();
    try {
      spawnSync(windowsProgram(name), words, file.options);
      return file.read();
    } catch (error) {
      failure = error;
    }
  }
  throw unreadable(failure);
}
