/** Finds an entry for autostart whose program no longer exists. */
import { existsSync, readFileSync } from "node:fs";
import { isAbsolute } from "node:path";
import type { CommandContext } from "../../cli/context.ts";
import type { Advice } from "../../features/framework/problem.ts";
import { unlessFailing } from "../../host/files.ts";
import { availableManager, jobName, type LoginJob, loginJob } from "./login-job.ts";

export const rewriteEntry = "run: coterie down; then: coterie autostart on";

/** Version managers such as nvm delete the Node, and with it the Coterie, that the entry names. */
export function missingProgram(
  job: Pick<LoginJob, "isEnabled" | "manager" | "text">,
  isRunning: boolean,
): Advice | undefined {
  const programs = job.isEnabled ? job.manager.commandIn(job.text).slice(0, 2) : [];
  const missing = programs.find((path) => isAbsolute(path) && !existsSync(path));
  if (missing === undefined) return undefined;
  return {
    message: `the daemon cannot start at login: ${missing} no longer exists`,
    fix: isRunning ? rewriteEntry : "run: coterie autostart on",
  };
}

/** For a running daemon. It asks the service manager only if the entry's file names a program that is missing. */
export async function staleEntry(call: CommandContext): Promise<Advice | undefined> {
  const manager = availableManager(call);
  const file = manager?.enabledFile(jobName(call));
  if (manager === undefined || file === undefined) return undefined;
  const text = unlessFailing(() => readFileSync(file, "utf8")) ?? "";
  if (missingProgram({ isEnabled: true, manager, text }, true) === undefined) return undefined;
  return missingProgram(await loginJob(call), true);
}
