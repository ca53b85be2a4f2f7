/** Marks the beginning and the end of each fault in the log of every node. */
import { appendFileSync, closeSync, fstatSync, openSync, readSync } from "node:fs";
import type { LogRecord } from "../../../src/client/client.ts";
import { logPath } from "../../lab/processes/launch.ts";
import type { TestnetRecord } from "../../lab/record/schema.ts";
import { timeOfDay } from "./time-of-day.ts";

/** `withoutMarks` in `processes/log-end.ts` recognizes both forms. */
export function markLogs(
  { nodes, program }: Pick<TestnetRecord, "nodes" | "program">,
  change: "begins" | "ends",
  fault: string,
  time: number,
): void {
  const message = `fault ${change}: ${fault}`;
  // A daemon's log must remain JSON.
  const record: LogRecord = { time, level: "info", component: "testnet", message, fields: {} };
  const line = program?.isAlone
    ? `=== testnet ${timeOfDay(time)} ${message}`
    : JSON.stringify(record);
  for (const { dataDir } of nodes) {
    try {
      appendLine(logPath(dataDir), line);
    } catch {
      // A node's disk may be full or gone on purpose, and the report has the fault anyway.
    }
  }
}

/** The program may be in the middle of a line. */
function appendLine(path: string, line: string): void {
  const file = openSync(path, "a+", 0o600);
  try {
    const last = Buffer.from("\n");
    readSync(file, last, 0, 1, Math.max(0, fstatSync(file).size - 1));
    appendFileSync(file, `${last.toString() === "\n" ? "" : "\n"}${line}\n`);
  } finally {
    closeSync(file);
  }
}
