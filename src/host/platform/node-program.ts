import { existsSync, realpathSync } from "node:fs";
import { lastingPath } from "./autostart/lasting-path.ts";
import { isLinux } from "./os.ts";

/**
 * The Node for a child process. An upgrade may have deleted the one that runs this process. Linux can still execute that one through
 * /proc while this process lives, and Homebrew has a link to its successor.
 */
export function nodeProgram(): string {
  const { execPath } = process;
  if (existsSync(execPath)) return execPath;
  return isLinux ? `${realpathSync("/proc/self")}/exe` : lastingPath(execPath);
}
