/**
 * The log of the daemon. Records have a level and fields; they are written immediately and the latest are kept for
 * `coterie logs`. The level can be changed at run time. A follower can ask for a more detailed level than the daemon's. Such
 * records are sent to the follower only, so that they do not displace the kept ones.
 */
import { addAbortListener } from "node:events";
import { limits } from "../../core/limits.ts";
import type { Clock, Log, LogFields, LogLevel } from "../../core/ports.ts";
import { hostLimits } from "../limits.ts";

export type LogRecord = {
  /** Unix ms. */
  readonly time: number;
  readonly level: LogLevel;
  readonly component: string;
  readonly message: string;
  readonly fields: Readonly<Record<string, string | number | boolean | null>>;
};

/** A log with some level contains the records of this rank and below. */
const logLevelRanks: Readonly<Record<LogLevel, number>> = {
  error: 0,
  warn: 1,
  info: 2,
  debug: 3,
  trace: 4,
};

export type DaemonLogDeps = {
  readonly clock: Pick<Clock, "wallMs">;
  readonly level: LogLevel;
  /** `json` writes one JSON object per line. */
  readonly format: LogFormat;
  /** Writes a line, which comes without line feed. */
  readonly write: (line: string, level: LogLevel) => void;
  /** The number of records to keep; `limits.logRecordsKept` by default. */
  readonly keep?: number;
};

export type DaemonLog = {
  readonly log: Log;
  /**
   * Returns the last `tail` records up to `level` (by default the daemon's), the oldest first, and with `follow` also new ones
   * until the signal aborts. A slow follower loses records and receives their number.
   */
  read(
    options: { readonly level?: LogLevel; readonly follow: boolean; readonly tail: number },
    signal: AbortSignal,
  ): AsyncIterable<LogRecord>;
  level(): LogLevel;
  setLevel(level: LogLevel): void;
};

export function createLog(options: DaemonLogDeps): DaemonLog {
  const { clock, format, write, keep = limits.logRecordsKept } = options;
  const followers = new Set<LogFollower>();
  let kept: LogRecord[] = [];
  let level = options.level;
  let rankWanted = logLevelRanks[level];

  const settleRank = (): void => {
    rankWanted = Math.max(logLevelRanks[level], ...[...followers].map((follower) => follower.rank));
  };

  const record = (made: LogRecord): void => {
    const rank = logLevelRanks[made.level];
    for (const follower of followers) if (rank <= follower.rank) follower.push(made);
    if (rank > logLevelRanks[level]) return;
    kept.push(made);
    if (kept.length >= keep * 2) kept = kept.slice(-keep); // cheaper than a shift for each record
    write(formatLogRecord(made, format), made.level);
  };

  const logOf = (component: string): Log => {
    const at =
      (recordLevel: LogLevel) =>
      (message: string, fields?: LogFields): void => {
        if (logLevelRanks[recordLevel] > rankWanted) return;
        const time = clock.wallMs();
        record({
          time,
          level: recordLevel,
          component,
          message: clipText(message),
          fields: clipFields(fields),
        });
      };
    return {
      error: at("error"),
      warn: at("warn"),
      info: at("info"),
      debug: at("debug"),
      trace: at("trace"),
      child: (name) => logOf(name),
    };
  };

  async function* read(
    wanted: Parameters<DaemonLog["read"]>[0],
    signal: AbortSignal,
  ): AsyncGenerator<LogRecord, void> {
    const rank = logLevelRanks[wanted.level ?? level];
    const follower = new LogFollower(rank, clock);
    const history = kept.slice(-keep).filter((made) => logLevelRanks[made.level] <= rank);
    if (wanted.follow) followers.add(follower);
    settleRank();
    try {
      if (wanted.tail > 0) yield* history.slice(-wanted.tail);
      if (wanted.follow) yield* follower.records(signal);
    } finally {
      followers.delete(follower);
      settleRank();
    }
  }

  return {
    log: logOf("daemon"),
    read,
    level: () => level,
    setLevel(next) {
      level = next;
      settleRank();
    },
  };
}

/** Texts can come from other members, so they are limited in length. */
function clipText(text: string): string {
  const max = hostLimits.logTextCharsMax;
  return text.length <= max ? text : `${text.slice(0, max)}...`;
}

function clipFields(fields: LogFields = {}): LogRecord["fields"] {
  const out: Record<string, string | number | boolean | null> = {};
  for (const [name, value] of Object.entries(fields)) {
    if (value !== undefined) out[name] = typeof value === "string" ? clipText(value) : value;
  }
  return out;
}

/** Reads new records through a bounded queue. */
class LogFollower {
  /** Receives records up to this rank. */
  readonly rank: number;
  readonly #clock: Pick<Clock, "wallMs">;
  #queue: LogRecord[] = [];
  #dropped = 0;
  #wake: () => void = () => undefined;

  constructor(rank: number, clock: Pick<Clock, "wallMs">) {
    this.rank = rank;
    this.#clock = clock;
  }

  push(record: LogRecord): void {
    if (this.#queue.length < hostLimits.logFollowerRecordsMax) this.#queue.push(record);
    else this.#dropped++;
    this.#wake();
  }

  /** Ends when the signal aborts. */
  async *records(signal: AbortSignal): AsyncGenerator<LogRecord, void> {
    using _ = addAbortListener(signal, () => this.#wake());
    while (!signal.aborted) {
      yield* this.#take();
      if (this.#queue.length === 0) await this.#pushed(signal);
    }
  }

  #take(): LogRecord[] {
    const records = this.#queue;
    if (this.#dropped > 0) records.push(this.#loss());
    this.#queue = [];
    this.#dropped = 0;
    return records;
  }

  #pushed(signal: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve;
      if (signal.aborted) resolve();
    });
  }

  #loss(): LogRecord {
    const message = "some records were dropped because this reader is too slow";
    const time = this.#clock.wallMs();
    return { time, level: "warn", component: "log", message, fields: { dropped: this.#dropped } };
  }
}

type LogFormat = "text" | "json";

export function formatLogRecord(record: LogRecord, format: LogFormat): string {
  return format === "json" ? escapeUnsafe(JSON.stringify(record)) : textLine(record);
}

/** `2026-01-31T12:00:00.000Z WARN  component  message key=value`, without characters that could control a terminal. */
function textLine({ time, level, component, message, fields }: LogRecord): string {
  const pairs = Object.entries(fields).map(
    ([name, value]) => ` ${formatValue(name)}=${formatValue(value)}`,
  );
  const head = `${new Date(time).toISOString()} ${level.toUpperCase().padEnd(5)} ${component.padEnd(8)}`;
  return `${head} ${escapeUnsafe(message)}${pairs.join("")}`;
}

/** Quotes text that is not a single word. */
function formatValue(value: string | number | boolean | null): string {
  if (typeof value !== "string") return String(value);
  return escapeUnsafe(/^[^\s"=]+$/.test(value) ? value : JSON.stringify(value));
}

/** Control characters, line separators, marks of text direction, and lone surrogates. */
const unsafeCharacters = /[\p{Cc}\p{Cs}\p{Zl}\p{Zp}\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069]/gu;

function escapeUnsafe(text: string): string {
  return text.replace(
    unsafeCharacters,
    (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}
