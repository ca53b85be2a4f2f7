/** Marks lines for systemd's journal with their priority, as sd-daemon(3) describes. */
import { fstatSync } from "node:fs";
import type { LogLevel } from "../../core/ports.ts";

const priorities: Readonly<Record<LogLevel, number>> = {
  error: 3,
  warn: 4,
  info: 6,
  debug: 7,
  trace: 7,
};

/** Returns what must precede a line of this level; empty unless the stream goes to the journal. */
export function journalPrefix(stream: object, level: LogLevel): string {
  const journal = process.env["JOURNAL_STREAM"];
  if (journal === undefined || stream !== process.stderr) return "";
  // Programs whose stderr is a file or a terminal inherit the variable too.
  const { dev, ino } = fstatSync(process.stderr.fd, { bigint: true });
  return journal === `${dev}:${ino}` ? `<${priorities[level]}>` : "";
}
