import { warnOfFailedJob } from "./job-problems.ts";
import { supervisedJob } from "./login-job.ts";
import { readLastLog } from "./start-log.ts";
import type { Command } from "../../cli/command.ts";
import type { CommandContext } from "../../cli/context.ts";
import { humanAgo } from "../../cli/format.ts";
import { logLine, logText, parseLogLine } from "../../cli/log-line.ts";
import { choiceOption, parseCountOption } from "../../cli/options.ts";
import { toCoterieError } from "../../core/errors.ts";
import type { LogLevel } from "../../core/ports.ts";
import type { LogTail } from "../../host/platform/autostart/manager.ts";

/** The most severe first. */
const levels: readonly LogLevel[] = ["error", "warn", "info", "debug", "trace"];

export function logsCommand(command: Command): void {
  command
    .description(
      "Without a running daemon, this prints the end of the last daemon's log: systemd's journal, or daemon.log for a daemon started with --detach or by launchd.",
    )
    .option("-f, --follow", "keep printing new records")
    .addOption(
      choiceOption("--level <level>", "only records of this level and more severe ones", levels),
    )
    .option("--tail <n>", "only the last n records", parseCountOption)
    .addOption(choiceOption("--set-level <level>", "set the daemon's log level", levels))
    .examples(
      "coterie logs --tail 20",
      "coterie logs --follow --level debug",
      "coterie logs --set-level debug",
    )
    .run(logs);
}

type LogsOptions = {
  readonly follow?: boolean;
  readonly level?: LogLevel;
  readonly tail?: number;
  readonly setLevel?: LogLevel;
};

async function logs(call: CommandContext, options: LogsOptions): Promise<void> {
  const { client, out } = call;
  const { follow = false, level, tail, setLevel } = options;
  if (setLevel !== undefined) {
    await client.request("PUT /v1/logs/level", { json: { level: setLevel } });
    out.noteUnlessJson(`the daemon now logs ${setLevel} and more severe records`);
    if (!follow && level === undefined && tail === undefined) {
      return out.json ? out.printJson({ level: setLevel }) : undefined;
    }
  }
  const query = {
    follow,
    ...(level === undefined ? {} : { level }),
    ...(tail === undefined ? {} : { tail }),
  };
  try {
    for await (const record of client.stream("GET /v1/logs", { query })) {
      await (out.json ? out.printJsonLine(record) : out.printLine(logLine(record, out)));
    }
  } catch (error) {
    if (follow || toCoterieError(error).code !== "NOT_RUNNING") throw error;
    if (!(await printLastLog(call, options))) throw error;
  }
}

/** Finds the log of the last daemon: the service manager's or `daemon.log`, whichever was written later. */
async function lastLog(call: CommandContext): Promise<LogTail | undefined> {
  const job = await supervisedJob(call);
  const own = await readLastLog(call.dataDir);
  const managed = job?.file === undefined ? undefined : await job.supervisor.readLog?.(job.name);
  return managed !== undefined && managed.writtenAt > (own?.writtenAt ?? 0) ? managed : own;
}

/** Prints what the last daemon has left. Resolves with false if there is no log. */
async function printLastLog(
  call: CommandContext,
  { level = "trace", tail = Infinity }: LogsOptions,
): Promise<boolean> {
  const { out } = call;
  const log = await lastLog(call);
  if (log === undefined) return false;
  const age = humanAgo(log.writtenAt, Date.now());
  out.note(`no daemon is running; this is the end of ${log.file}, written ${age}`);
  const wanted = log.lines.filter((line) => {
    const { record } = parseLogLine(line);
    return record === undefined || levels.indexOf(record.level) <= levels.indexOf(level);
  });
  for (const line of wanted.slice(Math.max(0, wanted.length - tail))) {
    if (!out.json) await out.printLine(logText(line, out));
    else if (line.startsWith("{")) await out.printLine(line);
  }
  await warnOfFailedJob(call);
  return true;
}
