/** Processes that leave their parent, group, session and environment behind. */
import { randomInt } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { onTestFinished } from "vitest";

/** A script that starts four processes in different ways, and their states. Needs Linux. */
export function escapingProcesses() {
  const sleep = `sleep 90.${randomInt(1e9)}`;
  const read = (pid: string, name: string): string => {
    try {
      return readFileSync(`/proc/${pid}/${name}`, "utf8");
    } catch {
      return ""; // It has ended, or is no process.
    }
  };
  const rows = () =>
    readdirSync("/proc")
      .filter((pid) => read(pid, "cmdline").replaceAll("\0", " ").trim() === sleep)
      .map((pid) => [pid, /\) (\w)/.exec(read(pid, "stat"))?.[1] ?? ""]);
  onTestFinished(() => rows().forEach(([pid]) => process.kill(Number(pid), "SIGKILL")));
  return {
    script: `setsid -f ${sleep}; env -i setsid -f ${sleep}; timeout 1h ${sleep} & ${sleep}`,
    states: () =>
      rows()
        .map(([, state]) => state)
        .join(""),
  };
}
