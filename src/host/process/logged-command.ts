/** Runs commands that the owner of this machine has given to the daemon, with their output in the log. */
import type { Log } from "../../core/ports.ts";
import { type CommandToRun, runCommand } from "./run-command.ts";
import { environmentForPrograms } from "./service-manager.ts";

type LoggedCommand = Omit<CommandToRun, "onLine" | "environment"> & {
  /** Of the shell in which it was given. */
  readonly path: string | undefined;
  readonly environment: Readonly<Record<string, string>>;
  /** Fields of its log records. */
  readonly fields: Readonly<Record<string, string>>;
};

/** Lines that a run may write into the log. */
const outputLinesMax = 100;

/** As `runCommand`. The environment is added to that of the daemon. */
export async function runLoggedCommand(
  log: Log,
  { path, environment, fields, ...given }: LoggedCommand,
  signal: AbortSignal,
): Promise<void> {
  let lines = 0;
  const onLine = (text: string): void => {
    if (++lines <= outputLinesMax) log.info("output", { ...fields, text });
  };
  const whole = {
    ...environmentForPrograms(),
    ...(path === undefined ? {} : { PATH: path }),
    ...environment,
  };
  try {
    await runCommand({ ...given, environment: whole, onLine }, signal);
  } finally {
    const droppedLines = Math.max(0, lines - outputLinesMax);
    if (droppedLines > 0) log.warn("a command wrote too much", { ...fields, droppedLines });
  }
}
