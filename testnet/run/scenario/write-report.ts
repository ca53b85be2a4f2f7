/** Writes the report of a scenario: a page for people, its picture, JUnit XML for CI, and JSON. */
import { existsSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { CoterieError, toCoterieError } from "../../../src/core/errors.ts";
import { copyFileNow } from "../../../src/host/disk/copy-file.ts";
import { makeReportDir } from "../../lab/record/git-ignore.ts";
import { timeInName } from "../../lab/record/history-file.ts";
import { type Activity, activityOf } from "./activity.ts";
import { element, escapeXml } from "./picture/svg.ts";
import { checksOf, type FaultSpan, type ScenarioReport } from "./recorder.ts";
import { type RecoveryTime, recoveryTimes } from "./recovery-times.ts";
import { reportPage } from "./report-page.ts";
import { timeAfter } from "./time-of-day.ts";
import { timelineSvg } from "./timeline.ts";
import { warningsOf } from "./warnings.ts";

export type ReportPaths = {
  readonly html: string;
  readonly junit: string;
  readonly json: string;
  readonly svg: string;
};

const keptEndings = [".toml", ".html", ".json", ".jsonl"];

/**
 * Copies what a failed run of the same scenario has left, before the next run replaces it: errors name lines of its history. Returns the
 * path of the copies without their endings, or undefined if there was no failure. JUnit XML is not kept, as CI would count it again.
 */
export function keepFailure(dir: string, file: string): string | undefined {
  const name = join(dir, basename(file, ".toml"));
  const figures = `${name}.json`;
  if (!existsSync(figures) || !/^ {2}"ok": false/m.test(readFileSync(figures, "utf8"))) {
    return undefined;
  }
  const kept = `${name}-${timeInName(statSync(figures).mtime)}`;
  for (const ending of keptEndings) {
    if (existsSync(name + ending)) copyFileNow(name + ending, kept + ending);
  }
  return kept;
}

/** Into the folder, which is made; files of an earlier run are replaced. */
export function writeReport(dir: string, report: ScenarioReport): ReportPaths {
  const name = join(dir, basename(report.file, ".toml"));
  const paths = {
    html: `${name}.html`,
    junit: `${name}.xml`,
    json: `${name}.json`,
    svg: `${name}.svg`,
  };
  try {
    makeReportDir(dir);
    writeFileSync(paths.html, reportPage(report, dir));
    writeFileSync(paths.svg, timelineSvg(report));
    writeFileSync(paths.junit, junitXml(report));
    if (report.history !== null) writeFileSync(`${name}.jsonl`, report.history);
    writeFileSync(paths.json, `${JSON.stringify(figuresOf(report), null, 2)}\n`);
  } catch (error) {
    const message = `cannot write the report into ${dir}: ${toCoterieError(error).message}`;
    throw new CoterieError("BAD_DATA_DIR", message, { hint: "name another folder with --report" });
  }
  return paths;
}

/** `from` and `to` are times of day. */
export type TimedFault = FaultSpan & { readonly from?: string; readonly to?: string };

export function timedFaults({ faults, startedAt }: ScenarioReport): readonly TimedFault[] {
  if (startedAt === undefined) return faults;
  return faults.map((fault) => {
    return {
      ...fault,
      from: timeAfter(startedAt, fault.fromMs),
      to: timeAfter(startedAt, fault.toMs),
    };
  });
}

type Figures = Omit<ScenarioReport, "operations" | "logs" | "history" | "messages"> & {
  readonly warnings: readonly string[];
  readonly activity: readonly Activity[];
  readonly recoveries: readonly RecoveryTime[];
};

/** Without what the other files have. */
export function figuresOf(report: ScenarioReport): Figures {
  const { operations, logs: _logs, history: _history, messages: _messages, ...figures } = report;
  const activity = activityOf(operations, report.nodes);
  return {
    ...figures,
    faults: timedFaults(report),
    warnings: warningsOf(report.steps),
    activity,
    recoveries: recoveryTimes(report),
  };
}

/** In the schema that Jenkins, GitLab and others read. */
export function junitXml({ title, file, tookMs, steps }: ScenarioReport): string {
  const cases = checksOf(steps);
  const failures = cases.filter(({ ok }) => !ok).length;
  // CI systems identify a test by its name, so a passed check could hide a failed one with the same text.
  const byText = Map.groupBy(cases, ({ text }) => text);
  const elements = cases.map(({ text, line, seen, ok, fromMs, toMs }) => {
    const time = ((toMs - fromMs) / 1_000).toFixed(3);
    const name = byText.get(text)!.length > 1 ? `${text} (line ${line})` : text;
    const outcome = element(
      ok ? "system-out" : "failure",
      ok ? {} : { message: seen },
      escapeXml(seen),
    );
    return element("testcase", { classname: title, name, file, line, time }, outcome);
  });
  const time = (tookMs / 1_000).toFixed(3);
  const suite = { name: title, tests: cases.length, failures, errors: 0, time };
  return `<?xml version="1.0" encoding="UTF-8"?>\n${element("testsuite", suite, "\n", elements.join("\n"), "\n")}\n`;
}
