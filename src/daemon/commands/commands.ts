import { failureProblem, warnOf } from "./job-problems.ts";
import { supervisedJob } from "./login-job.ts";
import { unlockNode } from "./passphrase.ts";
import { readLastLog } from "./start-log.ts";
import type { Doctor, DoctorCheck } from "../../features/health/schema.ts";
import { runnableFix } from "../../features/sync/text.ts";
import type { Command } from "../../cli/command.ts";
import type { CommandContext } from "../../cli/context.ts";
import { escapeText, humanAgo, plural, withoutPeerIds } from "../../cli/format.ts";
import { logLine, logText, parseLogLine } from "../../cli/log-line.ts";
import { choiceOption, parseCountOption } from "../../cli/options.ts";
import type { Style } from "../../cli/table.ts";
import { exitCodes, toCoterieError } from "../../core/errors.ts";
import type { LogLevel } from "../../core/ports.ts";
import type { LogTail } from "../../host/platform/autostart/manager.ts";
import { platformName } from "../../host/platform/os.ts";
import { version } from "../../host/system.ts";

export function doctorCommand(command: Command): void {
  command
    .description("Works with and without a running daemon. The exit code is 0 if no check failed.")
    .examples("coterie doctor")
    .run(doctor);
}

export function repairCommand(command: Command): void {
  command
    .description(
      "The daemon must be stopped. Keeps what can be read; the other members restore the rest as soon as the daemon runs. A daemon repairs its store automatically unless the file is truncated, as after an interrupted copy: then the whole file may still exist elsewhere.",
    )
    .examples("coterie repair")
    .run(repair);
}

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

export function versionCommand(command: Command): void {
  command.examples("coterie version").run(async ({ out }) => {
    const node = process.versions.node;
    if (out.json) await out.printJson({ version, node, platform: platformName });
    else await out.printLine(`coterie ${version} (Node ${node}, ${platformName})`);
  });
}

async function repair(call: CommandContext): Promise<void> {
  const { out } = call;
  await unlockNode(call);
  const { repairNode } = await import("../repair-state.ts");
  const repaired = await repairNode(call.dataDir);
  if (out.json) return out.printJson(repaired ?? {});
  if (repaired === undefined) return out.printLine("the store is not damaged");
  const { entries, lostKeys, damagedRows, damagedPages, keptIn, endsVotes } = repaired;
  const lost = `${plural(damagedRows, "row")} and ${plural(damagedPages, "page")}`;
  await out.printWrapped(`kept ${plural(entries, "entry", "entries")}; ${lost} could not be read`);
  const missing =
    lostKeys > 0 ? `At least ${plural(lostKeys, "key")} lost a value` : "Keys may be missing";
  await out.printWrapped(`${missing}. Other members restore what they have.`);
  await out.printWrapped(
    "The repair erased this store's history, so undo cannot go back before it.",
  );
  if (endsVotes) {
    const command = call.commandLine("council voters NAME VOTERS");
    await out.printWrapped(
      `If this node was a council's voter, its vote has ended. To renew it, run: ${command}`,
    );
  }
  await out.printWrapped(`The damaged file is kept in ${escapeText(keptIn)}`);
  return out.printLine(`Next: ${call.commandLine("up")}`);
}

async function doctor(call: CommandContext): Promise<number> {
  const found = await requestDoctorReport(call);
  const { withAutostartChecks } = await import("./autostart.ts");
  const { shellProxyChecks } = await import("../../features/health/proxy-variables.ts");
  const checks = [...found.checks, ...shellProxyChecks(call.io.env, found)];
  const report: Doctor = {
    checks: (await withAutostartChecks(call, checks)).map((check) => ({
      ...check,
      remedy: check.remedy && runnableFix(check.remedy, (text) => call.runnable(text)),
    })),
  };
  if (call.out.json) await call.out.printJson(report);
  else await printChecks(call, report);
  const failed = report.checks.some((check) => check.verdict === "fail");
  return failed ? exitCodes.error : exitCodes.ok;
}

/** From the daemon; without one that answers, from the data directory. */
async function requestDoctorReport(call: CommandContext): Promise<Doctor> {
  try {
    const { withOlderDaemonCheck } = await import("../../features/health/older-daemon-problem.ts");
    return await withOlderDaemonCheck(await call.client.request("GET /v1/doctor"), call.client);
  } catch (thrown) {
    const error = toCoterieError(thrown);
    await unlockNode(call).catch(async (refusal: unknown) => {
      // No report follows, and the service may have failed for the same reason.
      if (!call.out.json) await warnOfFailedJob(call);
      throw refusal;
    });
    const { offlineDoctor } = await import("../start-checks.ts");
    const { checks } = await offlineDoctor(call.dataDir);
    if (error.code === "NOT_RUNNING") return { checks };
    const mayHang = error.code === "TIMEOUT" || error.hint === undefined;
    const answering: DoctorCheck = {
      name: "daemon answers",
      verdict: "fail",
      detail: error.message,
      remedy: mayHang ? "stop it with: coterie down; then start it again" : (error.hint ?? null),
    };
    return { checks: [answering, ...checks] };
  }
}

async function printChecks(call: CommandContext, { checks }: Doctor): Promise<void> {
  const { out } = call;
  if (!out.tty) {
    await out.printTable(
      [
        { title: "VERDICT", plain: (check: DoctorCheck) => check.verdict },
        { title: "CHECK", plain: (check) => check.name },
        { title: "DETAIL", plain: (check) => check.detail },
        { title: "REMEDY", plain: (check) => check.remedy ?? "-" },
      ],
      checks,
    );
    return out.note(summaryOf(checks)); // Scripts expect only rows on stdout.
  }
  const width = Math.max(0, ...checks.map((check) => escapeText(check.name).length));
  const indent = " ".repeat(width + 8);
  for (const { name, verdict, detail, remedy } of checks) {
    const mark = out.paint(verdictStyles[verdict], verdict.padEnd(4));
    const text = name === "addresses" ? withoutPeerIds(detail) : detail;
    await out.printWrapped(`${mark}  ${escapeText(name).padEnd(width)}  ${escapeText(text)}`);
    if (remedy !== null)
      await out.printWrapped(`${indent}${out.paint("bold", escapeText(remedy))}`);
  }
  return out.printWrapped(`\n${escapeText(summaryOf(checks))}`);
}

/** Counts the checks by verdict, and names those that need attention. */
function summaryOf(checks: readonly DoctorCheck[]): string {
  const outcomes = { fail: "failed", warn: "with a warning", ok: "passed", skip: "skipped" };
  const parts = Object.entries(outcomes).flatMap(([verdict, outcome]) => {
    const names = checks.filter((check) => check.verdict === verdict).map(({ name }) => name);
    const which = ["fail", "warn"].includes(verdict) ? ` (${[...new Set(names)].join(", ")})` : "";
    return names.length === 0 ? [] : `${names.length} ${outcome}${which}`;
  });
  return `${plural(checks.length, "check")}: ${parts.join(", ")}.`;
}

const verdictStyles: Readonly<Record<DoctorCheck["verdict"], Style>> = {
  ok: "green",
  warn: "yellow",
  fail: "red",
  skip: "dim",
};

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

async function warnOfFailedJob(call: CommandContext): Promise<void> {
  const job = await supervisedJob(call);
  warnOf(call, job && failureProblem(call.dataDir, job));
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
