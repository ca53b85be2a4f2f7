/** Keeps the files of a run in a folder of its own: the nodes' logs, the history, the message journal and the report. */
import { randomUUID } from "node:crypto";
import {
  existsSync,
  linkSync,
  mkdirSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { basename, join } from "node:path";
import { humanBytes } from "../../../../src/cli/format.ts";
import { toCoterieError } from "../../../../src/core/errors.ts";
import { copyFileNow } from "../../../../src/host/disk/copy-file.ts";
import { refuseDataDir } from "../../../../src/host/data-dir/guard.ts";
import { limitLogFile, logFileBytesMax } from "../../../../src/host/observability/log-file.ts";
import { logPath } from "../../../lab/processes/launch.ts";
import { makeReportDir } from "../../../lab/record/git-ignore.ts";
import {
  firstPartPath,
  historyPath,
  journalPath,
  timeInName,
} from "../../../lab/record/history-file.ts";
import { readRecord } from "../../../lab/record/testnet.ts";
import type { RunFiles, ScenarioReport } from "../recorder.ts";
import { messagesPage, reportPage } from "../report-page.ts";
import { makeLatest } from "./latest.ts";
import { logsFolderName, runsFolderName, writeManifest } from "./manifest.ts";
import { pruneRuns } from "./prune.ts";

export type KeepOptions = {
  /** The folder of the reports. */
  readonly folder: string;
  /** The text of the scenario. */
  readonly scenario: string;
  /** The runs that reduce a failure leave `latest` to the run that found it. */
  readonly isReduced?: boolean;
};

type Source = { readonly dir: string; readonly isRunning: boolean };

/** Trouble with the files goes to `warn`, since it must not hide the verdict. */
export function keepRun(
  testnet: Source,
  report: ScenarioReport,
  options: KeepOptions,
  warn: (text: string) => void,
): RunFiles | undefined {
  const attempt = <T>(what: string, work: () => T): T | undefined => {
    try {
      return work();
    } catch (error) {
      warn(`cannot ${what}: ${toCoterieError(error).message}`);
      return undefined;
    }
  };
  const files = attempt("keep the logs of this run", () => createRun(testnet, report, options));
  if (files === undefined || options.isReduced) return files;
  const latest = attempt("mark this run as the latest", () => makeLatest(files.dir));
  attempt("remove old runs", () => pruneRuns(files.dir));
  return { ...files, latest: latest ?? null };
}

function createRun(
  testnet: Source,
  report: ScenarioReport,
  { folder, scenario, isReduced }: KeepOptions,
): RunFiles {
  const runs = join(folder, runsFolderName);
  refuseDataDir("write", runs); // It may be inside a node of this run.
  makeReportDir(folder);
  mkdirSync(runs, { recursive: true });
  const name = basename(report.file, ".toml") + (isReduced ? "-reduced" : "");
  const dir = join(runs, `${timeInName(new Date())}-${name}-${randomUUID().slice(0, 6)}`);
  mkdirSync(dir);
  try {
    const files = writeFiles(testnet, report, dir);
    writeFileSync(join(dir, "scenario.toml"), scenario);
    writeFileSync(join(dir, "report.html"), reportPage({ ...report, files }, dir));
    writeManifest(dir, !report.ok && report.inconclusive === undefined);
    return files;
  } catch (error) {
    rmSync(dir, { recursive: true, force: true });
    throw error;
  }
}

function writeFiles(testnet: Source, report: ScenarioReport, dir: string): RunFiles {
  mkdirSync(join(dir, logsFolderName));
  const keep = (from: string, to: string): string | null => {
    if (!existsSync(from)) return null;
    const transfer = testnet.isRunning ? copyFileNow : linkOrCopy;
    transfer(from, to);
    if (existsSync(firstPartPath(from))) transfer(firstPartPath(from), firstPartPath(to));
    return to;
  };
  const logs = readRecord(testnet.dir).record.nodes.flatMap(
    ({ dataDir, index }) =>
      keep(logPath(dataDir), join(dir, logsFolderName, `n${index}.log`)) ?? [],
  );
  for (const log of logs) limitLog(log);
  const journal = keep(journalPath(testnet.dir), journalPath(dir));
  if (report.history !== null) writeFileSync(historyPath(dir), report.history);
  const diagram = journal && join(dir, "messages.html");
  if (diagram !== null) writeFileSync(diagram, messagesPage(report));
  const history = report.history === null ? null : historyPath(dir);
  const cuts = [logs, journal ?? []]
    .flat()
    .filter((path) => existsSync(firstPartPath(path)))
    .map(cutText);
  return { dir, latest: null, logs, history, journal, diagram, cuts };
}

/** A hard link takes no time, but works only within one file system. */
function linkOrCopy(from: string, to: string): void {
  try {
    linkSync(from, to);
  } catch {
    copyFileNow(from, to);
  }
}

/** On Windows, nothing limits a program's log while it runs. */
function limitLog(path: string): void {
  if (statSync(path).size <= logFileBytesMax || existsSync(firstPartPath(path))) return;
  copyFileNow(path, firstPartPath(path));
  truncateSync(firstPartPath(path), logFileBytesMax);
  limitLogFile(path);
}

function cutText(path: string): string {
  const name = basename(path);
  const end = humanBytes(statSync(path).size);
  return `${name} was cut at ${humanBytes(logFileBytesMax)}: it has the last ${end}, ${firstPartPath(name)} has the beginning, and anything between them is lost`;
}
