/**
 * The watchdog program of `supervisor.ts`. It kills the tree in its argument when its input ends or a deadline passes. Each line of
 * input replaces the deadline, in milliseconds of `process.hrtime`, which all processes of a machine share. It may start only after an upgrade
 * has replaced this file, so it must accept the argument of earlier releases.
 */
import { createInterface } from "node:readline";
import { avoidExitDeadlock } from "../platform/garbage-collector.ts";
import { isWindows } from "../platform/os.ts";
import { killProcess, type ProcessIdentity } from "./process-tree.ts";

const tree = JSON.parse(process.argv[2]!) as ProcessIdentity;
const deadlines = createInterface({ input: process.stdin });
let timer: NodeJS.Timeout | undefined;

process.stdout.on("error", () => undefined); // the command was killed before it began
for await (const line of deadlines) {
  const leftMs = Number(line) - Number(process.hrtime.bigint()) / 1e6;
  // after a slow start a later one may follow, but on Windows no gate holds the command back meanwhile
  if (leftMs <= 0 && !isWindows) continue;
  if (timer === undefined) process.stdout.write("\n"); // opens the gate
  clearTimeout(timer);
  timer = setTimeout(() => deadlines.close(), Math.max(0, leftMs));
}
avoidExitDeadlock();
process.exit((await killProcess(tree)) ? 0 : 1);
