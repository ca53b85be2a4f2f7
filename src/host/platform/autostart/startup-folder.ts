/**
 * Starts the daemon by a batch file in the user's Startup folder on Windows. That needs no administrator. Unlike a value of the registry's
 * Run key, the file can set variables and is not limited to 260 characters. Its console window closes when the daemon is ready.
 */
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { Env } from "../os.ts";
import { startupFolder } from "./entry-folders.ts";
import { installFile, type Job, type JobManager, query, runTool } from "./manager.ts";
import { windowsProgram } from "../windows-programs.ts";

const detached = ({ command }: Job): string[] => [...command, "--detach"];

/** cmd.exe reads each line in the code page of the moment, so paths come after the switch to UTF-8. */
export function startupScript(job: Job): string {
  const lines = [
    "@echo off",
    "rem Starts Coterie at login. To remove this file, run: coterie autostart off",
    "setlocal DisableDelayedExpansion",
    "chcp 65001 >nul",
    ...Object.entries(job.environment).map(([name, value]) => `set "${name}=${value}"`),
    // paths have no quotes, but a backslash at their end would escape ours
    detached(job)
      .map((word) => `"${word.replace(/\\+$/, "$&$&")}"`)
      .join(" "),
  ];
  return `${lines.join("\r\n").replaceAll("%", "%%")}\r\n`;
}

function commandIn(script: string): string[] {
  const [line = ""] = /^".*/m.exec(script) ?? [];
  return Array.from(line.matchAll(/"([^"]*)"/g), ([, word = ""]) => word.replaceAll("%%", "%"));
}

const approvalsKey = String.raw`HKCU\Software\Microsoft\Windows\CurrentVersion\Explorer\StartupApproved\StartupFolder`;

/** Task Manager disables an entry by a registry value whose first byte is odd. Most entries have no value. */
async function isDisabled(name: string): Promise<boolean> {
  const value = await query([
    windowsProgram("reg.exe"),
    "query",
    approvalsKey,
    "/v",
    `${name}.cmd`,
  ]).catch(() => "");
  return /REG_BINARY\s+\w[13579BDF]/i.test(value);
}

export function startupFolderOf(env: Env): JobManager {
  const folder = startupFolder(env);
  const fileOf = (name: string): string => join(folder, `${name}.cmd`);
  const enabledFile = (name: string): string | undefined =>
    existsSync(fileOf(name)) ? fileOf(name) : undefined;
  return {
    stateOf: async (name) => {
      const file = enabledFile(name);
      return { phase: "unknown", file, isEnabled: file !== undefined && !(await isDisabled(name)) };
    },
    enable: (job, startsNow) =>
      installFile(fileOf(job.name), startupScript(job), async () => {
        const hint = "see: coterie logs";
        if (startsNow) await runTool(detached(job), hint, { ...env, ...job.environment });
        if (!(await isDisabled(job.name))) return;
        await runTool(
          [windowsProgram("reg.exe"), "delete", approvalsKey, "/v", `${job.name}.cmd`, "/f"],
          "enable it in Settings > Apps > Startup",
        );
      }),
    disable: async (name) => rmSync(fileOf(name), { force: true }),
    enabledFile,
    commandIn,
    startsAtBoot: () => false,
    advice: "Windows does not restart the daemon if it fails",
  };
}
