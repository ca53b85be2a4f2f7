/** Runs commands that the owner of this machine has given to the daemon, with their output in the log. */
import type { Log } from "../../core/ports.ts";
import { systemClock } from "../system.ts";
import { type CommandToRun, runCommand } from "./run-command.ts";
import { environmentForPrograms } from "./service-manager.ts";

type LoggedCommand = Omit<CommandToRun, "onLine" | "environment"> & {
  /** Of the shell in which it was given. */
  readonly path: string | undefined;
  readonly environment: Readonly<Record<string, string>>;
  /** Fields of its log records. */
  readonly fields: Readonly<Record<string, string>>;
};

/** Of the output of a run, or of each minute of a longer one, the log gets this many first lines and as many last lines. */
export const keptLines = 100;
const periodMs = 60_000;

/** As `runCommand`. The environment is added to that of the daemon. */
export async function runLoggedCommand(
  log: Log,
  { path, environment, fields, ...given }: LoggedCommand,
  signal: AbortSignal,
): Promise<void> {
  const { onLine, flush } = limitedOutput(log, fields);
  const onSurvivors = (reason: string): void => {
    log.warn("a command cannot be terminated; its next run has to wait", { ...fields, reason });
  };
  const whole = {
    ...environmentForPrograms(),
    ...(path === undefined ? {} : { PATH: path }),
    ...environment,
  };
  try {
    await runCommand({ ...given, environment: whole, onLine, onSurvivors }, signal);
  } finally {
    flush();
  }
}

/** Logs the first lines at once, and the last ones, which usually explain a failure, at `flush` or the end of the period. */
function limitedOutput(
  log: Log,
  fields: LoggedCommand["fields"],
): { readonly onLine: (text: string) => void; readonly flush: () => void } {
  const last: string[] = [];
  let lines = 0;
  let cancelFlush: (() => void) | undefined;
  const flush = (): void => {
    cancelFlush?.();
    const droppedLines = lines - keptLines - last.length;
    if (droppedLines > 0)
      log.warn("a command produced too much output", { ...fields, droppedLines });
    for (const text of last.splice(0)) log.info("output", { ...fields, text });
    lines = 0;
  };
  const onLine = (text: string): void => {
    if (++lines === 1) cancelFlush = systemClock.after(periodMs, flush);
    if (lines <= keptLines) log.info("output", { ...fields, text });
    else if (last.push(text) > keptLines) last.shift();
  };
  return { onLine, flush };
}
