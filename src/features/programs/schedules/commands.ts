import { quote } from "../../../host/platform/shell.ts";
import type { Command } from "../../../cli/command.ts";
import { readForNote } from "../../../cli/confirmations.ts";
import type { CommandContext } from "../../../cli/context.ts";
import { commandForDaemon } from "../../../cli/daemon-command.ts";
import { humanAgo, humanDuration, isoTime } from "../../../cli/format.ts";
import { choiceOption, parseLifetimeOption } from "../../../cli/options.ts";
import type { Column } from "../../../cli/table.ts";
import { CoterieError } from "../../../core/errors.ts";
import type { CatchUp, Schedule, ScheduleSettings, When } from "./routes.ts";
import { unreadableError } from "./unreadable.ts";

export function scheduleCommands(schedule: Command): void {
  schedule.synonyms({ new: "add", start: "run" });
  schedule
    .command("add")
    .summary("add or replace a schedule")
    .description(
      "It runs on this node only, in this directory and with this PATH, until `coterie schedule rm`. Add it on several machines and name a council, and each time one of them runs it. --timeout limits each run (1h). Adding the same name again replaces the schedule.",
    )
    .argument("<name>", "lower-case letters, digits and inner hyphens")
    .argument("<command...>", "the program and its arguments, after --")
    .option("--cron <expression>", "minute, hour, day, month and day of the week")
    .option("--tz <zone>", "time zone of --cron, such as Europe/Berlin (UTC)")
    .option(
      "--every <time>",
      "instead of --cron: such as 15m, 6h or 1d, counted from 1970 in UTC",
      parseLifetimeOption,
    )
    .addOption(
      choiceOption("--catch-up <rule>", "which missed runs to catch up on", [
        "none",
        "last",
        "all",
      ]).default("last"),
    )
    .option("--council <name>", "let this council choose one machine for each run")
    .option("--without-majority", "run even if the council has no quorum")
    .examples(
      "coterie schedule add report --cron '30 2 * * *' --tz Europe/Berlin -- ./report",
      "coterie schedule add report --cron '30 2 * * *' --council main -- ./report.sh",
    )
    .run(add);
  schedule
    .command("ls")
    .summary("list the schedules of this node, and where they ran last")
    .examples("coterie schedule ls")
    .run(ls);
  schedule
    .command("run")
    .summary("run the command of a schedule now, on this node")
    .description("Waits for the command to exit. If you interrupt the wait, it keeps running.")
    .argument("<name>", "as coterie schedule ls shows it")
    .examples("coterie schedule run report")
    .run(runNow);
  schedule
    .command("rm")
    .summary("remove a schedule, and stop its running command")
    .argument("<name>", "as coterie schedule ls shows it")
    .examples("coterie schedule rm report")
    .run(rm);
}

type AddOptions = {
  readonly cron?: string;
  readonly tz?: string;
  readonly every?: number;
  readonly catchUp: CatchUp;
  readonly council?: string;
  readonly withoutMajority?: boolean;
};

async function add(
  call: CommandContext,
  name: string,
  words: readonly string[],
  options: AddOptions,
): Promise<void> {
  const { client, out } = call;
  const { catchUp, council, withoutMajority } = options;
  if (withoutMajority === true && council === undefined) {
    throw new CoterieError("USAGE", "--without-majority needs --council");
  }
  const json: ScheduleSettings = {
    when: whenOf(options),
    catchUp,
    ...commandForDaemon(call, words),
    ...(council === undefined ? {} : { council }),
    ...(withoutMajority === undefined ? {} : { withoutMajority }),
  };
  if (council !== undefined) await refuseUnknownCouncil(call, council);
  const before = await readForNote(call, () => client.request("GET /v1/schedules"));
  const added = await client.request("PUT /v1/schedules/{name}", {
    name,
    json,
    timeoutMs: 30_000,
  });
  if (out.json) return out.printJson(added);
  const earlier = before?.schedules
    .find((each) => each.name === name)
    ?.command.map(quote)
    .join(" ");
  if (earlier !== undefined && earlier !== added.command.map(quote).join(" "))
    out.note(`replaced the schedule that ran: ${earlier}`);
  noteWarnings(call, [added]);
  const zone = localZone();
  if (zone !== undefined && options.cron !== undefined && options.tz === undefined)
    out.note(`the times of --cron are in UTC; for local time, add --tz ${zone}`);
  const local = added.nextRunAt === null ? "" : ` (${localTime(added.nextRunAt)})`;
  out.note(
    `next run: ${nextText(added)}${local}; remove it with: ${call.commandLine(`schedule rm ${name}`)}`,
  );
}

async function refuseUnknownCouncil({ client }: CommandContext, council: string): Promise<void> {
  const { councils } = await client.request("GET /v1/councils");
  if (councils.some(({ name }) => name === council)) return;
  const message = `there is no council named ${JSON.stringify(council)}, so nothing would run`;
  throw new CoterieError("NOT_FOUND", message, {
    hint: `create it with: coterie council create ${quote(council)} --voters A,B,C`,
  });
}

/** Undefined if it is UTC, or has no name. */
function localZone(): string | undefined {
  const { timeZone } = Intl.DateTimeFormat().resolvedOptions();
  return !timeZone || /UTC|Unknown/.test(timeZone) ? undefined : timeZone;
}

/** Such as `Thursday 08:00 local time`. */
function localTime(at: number): string {
  const format = { weekday: "long", hour: "2-digit", minute: "2-digit" } as const;
  return `${new Date(at).toLocaleString("en-GB", format)} local time`;
}

function noteWarnings({ out }: CommandContext, schedules: readonly Schedule[]): void {
  for (const { name, warning } of schedules) {
    if (warning !== null) out.note(`warning: schedule ${name}: ${warning}`);
  }
}

function whenOf({ cron, tz, every }: AddOptions): When {
  if (cron !== undefined && every === undefined) return { cron, timeZone: tz ?? "UTC" };
  if (cron === undefined && every !== undefined && tz === undefined) return { everyMs: every };
  throw new CoterieError("USAGE", "give either --cron, which may have --tz, or --every", {
    hint: "for example --cron '30 2 * * *' for every night at half past two",
  });
}

function nextText({ nextRunAt }: Schedule): string {
  return nextRunAt === null ? "never" : isoTime(nextRunAt);
}

function columns(now: number): readonly Column<Schedule>[] {
  return [
    { title: "SCHEDULE", plain: ({ name }) => name },
    { title: "WHEN", plain: ({ when }) => whenText(when) },
    {
      title: "NEXT RUN",
      plain: nextText,
      human: ({ nextRunAt }) =>
        nextRunAt === null ? "never" : `in ${humanDuration(nextRunAt - now)}`,
    },
    {
      title: "LAST RUN",
      plain: ({ lastRuns: [run] }) => (run === undefined ? "-" : isoTime(run.startedAt)),
      human: ({ lastRuns: [run] }) => humanAgo(run?.startedAt ?? null, now),
    },
    { title: "ON", plain: whereText, widthMax: 24 },
    {
      title: "RESULT",
      plain: resultText,
      style: (schedule) => (/^(?:ok|running|-)$/.test(resultText(schedule)) ? "green" : "red"),
    },
    { title: "COMMAND", plain: ({ command }) => command.map(quote).join(" "), widthMax: 40 },
  ];
}

function whenText(when: When): string {
  if ("everyMs" in when) return `every ${humanDuration(when.everyMs)}`;
  return `${when.cron} ${when.timeZone}`;
}

function whereText({ lastRuns }: Schedule): string {
  return lastRuns.map(({ name, peerId }) => name ?? peerId).join(", ") || "-";
}

function resultText({ lastRuns, problem }: Schedule): string {
  const failed = lastRuns.find((run) => run.problem !== null);
  if (problem !== null) return problem;
  if (failed !== undefined) return `${failed.name ?? failed.peerId}: ${failed.problem}`;
  if (lastRuns.length === 0) return "-";
  return lastRuns.every(({ ms }) => ms !== null) ? "ok" : "running";
}

async function ls(call: CommandContext): Promise<void> {
  const { client, out } = call;
  const list = await client.request("GET /v1/schedules");
  if (out.json) await out.printJson(list);
  else {
    await out.printTable(columns(Date.now()), list.schedules);
    noteWarnings(call, list.schedules);
  }
  if (list.problem !== undefined) throw unreadableError(list.problem);
}

async function runNow(call: CommandContext, name: string): Promise<void> {
  const { out } = call;
  // It waits in one request, which a draining daemon answers before it stops.
  const input = { name, query: { wait: true }, timeoutMs: Infinity };
  const schedule = await call.client.request("POST /v1/schedules/{name}/runs", input);
  if (out.json) await out.printJson(schedule);
  if (schedule.problem !== null) {
    throw new CoterieError("INTERNAL", schedule.problem, {
      hint: "to see its output, run: coterie logs",
    });
  }
  out.noteUnlessJson(`${name} has succeeded`);
}

async function rm({ client, out }: CommandContext, name: string): Promise<void> {
  const done = await client.request("DELETE /v1/schedules/{name}", { name });
  if (out.json) await out.printJson(done);
  else out.note(`schedule ${name} was removed`);
}
