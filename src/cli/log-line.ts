import type { LogRecord } from "../client/client.ts";
import type { ErrorBody } from "../core/errors.ts";
import type { LogLevel } from "../core/ports.ts";
import { clockTime, escapeText, isoTime } from "./format.ts";
import { errorLine, type Output } from "./output.ts";
import type { Style } from "./table.ts";

/** A line of `daemon.log` in the same form: a record, or the error with which the daemon gave up. Other lines stay as they are. */
export function logText(line: string, out: Output): string {
  const { record, error } = parseLogLine(line);
  if (record !== undefined) return logLine(record, out);
  return error === undefined ? escapeText(line) : out.paint("red", errorLine(error, false));
}

type ParsedLine = { readonly record?: LogRecord; readonly error?: ErrorBody };

export function parseLogLine(line: string): ParsedLine {
  if (!line.startsWith('{"')) return {};
  try {
    const found = JSON.parse(line) as Partial<LogRecord> & ParsedLine;
    if (isLogRecord(found)) return { record: found };
    return typeof found.error?.message === "string" ? { error: found.error } : {};
  } catch {
    return {}; // cut short by a kill, or written by another program
  }
}

/** Programs in a testnet write to the same file, and their JSON logs often have a `time` too. */
function isLogRecord(found: Partial<LogRecord>): found is LogRecord {
  const { time, level, component, message, fields } = found;
  const hasTexts = [level, component, message].every((text) => typeof text === "string");
  return Number.isFinite(time) && hasTexts && fields instanceof Object;
}

/** A record of a daemon's log as one line: for people on a terminal, else with fields separated by tabs. */
export function logLine(record: LogRecord, out: Output): string {
  const fields = Object.entries(record.fields).map(
    ([name, value]) => `${name}=${fieldText(value)}`,
  );
  if (!out.tty) {
    return [isoTime(record.time), record.level, record.component, record.message, fields.join(" ")]
      .map(escapeText)
      .join("\t");
  }
  const ms = String(Math.floor(record.time) % 1_000).padStart(3, "0");
  const line = escapeText(
    [
      `${clockTime(record.time)}.${ms}`,
      record.level.toUpperCase().padEnd(5),
      record.component.padEnd(10),
      record.message,
      ...fields,
    ].join(" "),
  );
  const style = levelStyles[record.level];
  return style === undefined ? line : out.paint(style, line);
}

const levelStyles: Readonly<Record<LogLevel, Style | undefined>> = {
  error: "red",
  warn: "yellow",
  info: undefined,
  debug: "dim",
  trace: "dim",
};

function fieldText(value: unknown): string {
  return typeof value === "string" && /^[^\s"=]+$/.test(value) ? value : JSON.stringify(value);
}
