import { unlockNode } from "./passphrase.ts";
import type { Doctor, DoctorCheck } from "../../features/status/health/schema.ts";
import { runnableFix } from "../../features/safety/sync/text.ts";
import type { Command } from "../../cli/command.ts";
import type { CommandContext } from "../../cli/context.ts";
import { escapeText, plural, withoutPeerIds } from "../../cli/format.ts";
import type { Style } from "../../cli/table.ts";
import { exitCodes, toCoterieError } from "../../core/errors.ts";
import { warnOfFailedJob } from "./job-problems.ts";

export function doctorCommand(command: Command): void {
  command
    .description(
      "Prints the problems, and counts the other checks. Works with and without a running daemon. The exit code is 0 if no check failed.",
    )
    .option("-a, --all", "list every check, as --json does")
    .examples("coterie doctor", "coterie doctor --all")
    .run(doctor);
}

async function doctor(
  call: CommandContext,
  { all = false }: { readonly all?: boolean },
): Promise<number> {
  const found = await requestDoctorReport(call);
  const { withAutostartChecks } = await import("./autostart.ts");
  const { shellProxyChecks } = await import("../../features/status/health/proxy-variables.ts");
  const checks = [...found.checks, ...shellProxyChecks(call.io.env, found)];
  const report: Doctor = {
    checks: (await withAutostartChecks(call, checks)).map((check) => ({
      ...check,
      detail: call.runnable(check.detail),
      remedy: check.remedy && runnableFix(check.remedy, (text) => call.runnable(text)),
    })),
  };
  if (call.out.json) await call.out.printJson(report);
  else await printChecks(call, report.checks, all);
  const failed = report.checks.some((check) => check.verdict === "fail");
  return failed ? exitCodes.error : exitCodes.ok;
}

/** From the daemon; without one that answers, from the data directory. */
async function requestDoctorReport(call: CommandContext): Promise<Doctor> {
  try {
    const { withOlderDaemonCheck } =
      await import("../../features/status/health/older-daemon-problem.ts");
    const found = await call.client.request("GET /v1/doctor");
    const checks = [...found.checks, ...(await configChecks(call.dataDir))];
    return await withOlderDaemonCheck({ ...found, checks }, call.client);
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

/** A running daemon keeps its settings, so a mistake in the file would otherwise show only when the next start fails. */
async function configChecks(dataDir: string): Promise<DoctorCheck[]> {
  const { readConfig } = await import("../setup.ts");
  try {
    await readConfig(dataDir);
    return [];
  } catch (error) {
    const detail = `the next start will fail: ${toCoterieError(error).message}`;
    const remedy = "correct that, and then run: coterie config reload";
    return [{ name: "config", verdict: "warn", detail, remedy }];
  }
}

const needsAttention = ({ verdict, causedBy }: DoctorCheck): boolean =>
  (verdict === "fail" || verdict === "warn") && causedBy === undefined;

/** The remedy of a consequence would mislead while its cause stands. */
const pointedToCause = (check: DoctorCheck): DoctorCheck =>
  check.causedBy === undefined ? check : { ...check, remedy: `follows from ${check.causedBy}` };

async function printChecks(
  call: CommandContext,
  report: readonly DoctorCheck[],
  all: boolean,
): Promise<void> {
  const { out } = call;
  const checks = all ? report.map(pointedToCause) : report.filter(needsAttention);
  const more = all ? "" : ` To list all, run: ${call.commandLine("doctor --all")}`;
  const summary = summaryOf(report) + more;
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
    return out.note(summary); // Scripts expect only rows on stdout.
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
  return out.printWrapped((checks.length > 0 ? "\n" : "") + escapeText(summary));
}

/** Counts the checks by verdict, and names those that need attention. */
function summaryOf(checks: readonly DoctorCheck[]): string {
  const outcomes = { fail: "failed", warn: "with a warning", ok: "passed", skip: "skipped" };
  const own = checks.filter(({ causedBy }) => causedBy === undefined);
  const parts = Object.entries(outcomes).flatMap(([verdict, outcome]) => {
    const names = own.filter((check) => check.verdict === verdict).map(({ name }) => name);
    const which = ["fail", "warn"].includes(verdict) ? ` (${[...new Set(names)].join(", ")})` : "";
    return names.length === 0 ? [] : `${names.length} ${outcome}${which}`;
  });
  if (own.length < checks.length) parts.push(plural(checks.length - own.length, "consequence"));
  return `${plural(checks.length, "check")}: ${parts.join(", ")}.`;
}

const verdictStyles: Readonly<Record<DoctorCheck["verdict"], Style>> = {
  ok: "green",
  warn: "yellow",
  fail: "red",
  skip: "dim",
};
