/**
 * Runs Node again in place of this process. With execve(2) the new program has the same process id, environment, terminal and log, and
 * systemd, launchd or a container runtime see no end of the process. Windows has no such call: there the first process stays, and
 * runs each of its successors as a child.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { isWindows } from "../os.ts";

export const keepsProcessId = !isWindows;

/** With it, a successor asks for the next one. */
const againExitCode = 75;
const successorVariable = "_COTERIE_SUCCESSOR";
const isSuccessor = process.env[successorVariable] === String(process.ppid);

/** Everything must be closed. Resolves, if at all, with the exit code for this process. */
export async function replaceProcess(
  words: readonly string[],
  directory: () => string,
): Promise<number> {
  const { execPath } = process;
  if (keepsProcessId) {
    process.chdir(directory());
    return process.execve!(execPath, [execPath, ...words], process.env);
  }
  if (isSuccessor) return againExitCode;
  process.on("SIGINT", () => undefined); // the console sends Ctrl-C to the child too
  const env = { ...process.env, [successorVariable]: String(process.pid) };
  for (;;) {
    const child = spawn(execPath, words, {
      cwd: directory(),
      env,
      stdio: "inherit",
      windowsHide: true,
    });
    const [code] = (await once(child, "exit")) as [number | null];
    if (code !== againExitCode) return code ?? 1;
  }
}
