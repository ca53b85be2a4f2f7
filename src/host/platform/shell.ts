/** Command lines as text. Hints are for sh, or on Windows for PowerShell; users' scripts run in sh, or in cmd.exe as npm's do. */
import { quoteForSh } from "../../core/quote-for-sh.ts";
import { isWindows } from "./os.ts";
import { windowsProgram } from "./windows-programs.ts";

export { quoteForSh };

/**
 * PowerShell also takes typographic quotes for quotes (about_Quoting_Rules), and splits a word such as `-a.b`. It drops a bare
 * `--` on the way to a script, such as the one that npm installs for `coterie`.
 */
export function quoteForPowerShell(word: string): string {
  const isPlain = /^(?:-|--?\w[\w-]*|[\w./\\][\w./\\:+-]*)$/.test(word);
  return isPlain ? word : `'${word.replaceAll(/['\u2018-\u201b]/g, "$&$&")}'`;
}

/** For hints. */
export const quote = isWindows ? quoteForPowerShell : quoteForSh;

/** Quotes as C programs parse their command line, then escapes what cmd.exe would interpret. */
function quoteForCmd(word: string): string {
  if (/^[\w./\\:+-]+$/.test(word)) return word;
  const quoted = `"${word.replaceAll(/(\\*)("|$)/g, (_, slashes: string, end: string) => slashes + slashes + (end && '\\"'))}"`;
  return quoted.replaceAll(/["%!^&|<>()]/g, "^$&");
}

/** A script for `shellCommand` that runs these words. */
export function scriptOf([program = "", ...words]: readonly string[]): string {
  if (!isWindows) return [program, ...words].map(quoteForSh).join(" ");
  return [program.includes(" ") ? `"${program}"` : program, ...words.map(quoteForCmd)].join(" ");
}

/** cmd.exe needs its command line verbatim, which Node's `shell` option sees to. */
const windowsShell = `const [shell, script, file] = process.argv.slice(1);
const { status } = require("node:child_process").spawnSync(script, { shell, stdio: "inherit", windowsHide: true });
process.exitCode = status ?? 1;
if (file) require("node:fs").writeFileSync(file, String(process.exitCode));`;

/** The words that run a script. With `exitFile`, its exit code is also written there. */
export function shellCommand(script: string, exitFile?: string): string[] {
  if (isWindows) {
    const words = [windowsProgram("cmd.exe"), script, exitFile ?? ""];
    return [process.execPath, "-e", windowsShell, "--", ...words];
  }
  if (exitFile === undefined) return ["sh", "-c", script];
  return ["sh", "-c", `(\n${script}\n)\ncode=$?\necho $code >${quoteForSh(exitFile)}\nexit $code`];
}

/** For hints: the command that ends a process at once. */
export function killCommand(pid: number): string {
  return isWindows ? `Stop-Process -Force -Id ${pid}` : `kill -9 ${pid}`;
}

/** For hints: how to end a process, gracefully if possible. */
export function howToEnd(pid: number): string {
  const gracefully = isWindows ? "" : `kill ${pid}; if that does not help: `;
  return `end it with: ${gracefully}${killCommand(pid)}`;
}
