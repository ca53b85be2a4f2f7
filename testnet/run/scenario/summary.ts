/** What `testnet test` and `testnet run` print about a run. */
import { basename } from "node:path";
import type { CommandContext } from "../../../src/cli/context.ts";
import { escapeBlock, plural } from "../../../src/cli/format.ts";
import { CoterieError, toCoterieError } from "../../../src/core/errors.ts";
import { isHistoryError, parseHistory } from "../../judge/checkers/history.ts";
import { outcomesText } from "../../judge/checkers/inconclusive.ts";
import {
  isPowerFailure,
  type SingleFaultKind,
  untriedKinds,
} from "../../lab/faults/fault-kinds.ts";
import { noLossText } from "../../lab/faults/power.ts";
import { gossipText } from "../maelstrom/figures.ts";
import { withoutMarks } from "../../lab/processes/log-end.ts";
import { formatNodeSet } from "../../lab/record/node-set.ts";
import { type CutSummary, cutsText } from "./cuts.ts";
import { shellWords } from "./parse.ts";
import {
  checksOf,
  type FaultSpan,
  findFailure,
  type RunFiles,
  type ScenarioReport,
  type StepResult,
} from "./recorder.ts";
import { logsFolderName } from "./runs/manifest.ts";
import { periodText, timeAfter } from "./time-of-day.ts";
import { skippedText } from "./timetable.ts";
import { otherWarningsOf, warningText } from "./warnings.ts";
import { writeFatesText } from "./write-fates.ts";

const faultsMax = 3;
const logsMax = 5;
const logLinesMax = 6;
const logLineCharsMax = 300;

export const allowInconclusiveHelp = "pass even if the run shows no progress or recovery";

export async function printText({ out }: CommandContext, text: string): Promise<void> {
  if (!out.json) await out.printWrapped(escapeBlock(text));
}

export function operationsText({
  history,
  operations,
  gossip,
  isAbridged,
}: ScenarioReport): string {
  if (isAbridged) return "operations not counted: interrupted";
  if (operations.length > 0)
    return outcomesText(operations) + (gossip === undefined ? "" : `; ${gossipText(gossip)}`);
  try {
    parseHistory(history ?? ""); // A report has no operations if this throws.
    return "no operations recorded";
  } catch (error) {
    return `operations not counted: ${toCoterieError(error).message}`;
  }
}

/** Prints what became of the writes and, after a failure, the times of day of the last faults. */
export async function printDamage(call: CommandContext, report: ScenarioReport): Promise<void> {
  const { writeCounts, startedAt, faults, ok, inconclusive } = report;
  if (writeCounts !== undefined) await printText(call, writeFatesText(writeCounts));
  if (ok || inconclusive !== undefined || startedAt === undefined || faults.length === 0) return;
  const lines = faults.slice(-faultsMax).map(({ label, fromMs, toMs }) => {
    return `${label}: ${periodText(timeAfter(startedAt, fromMs), timeAfter(startedAt, toMs))}`;
  });
  const which =
    faults.length > faultsMax ? `the last ${faultsMax} of ${faults.length} faults` : "faults";
  await printText(call, [`${which}, as marked in the nodes' logs:`, ...lines].join("\n  "));
}

function wasCommandRun({ kind, ok, inconclusive, seen, code }: StepResult): boolean {
  return kind === "testnet" && ok && !inconclusive && code === undefined && seen !== skippedText;
}

export function untriedIn({ steps, faults, nodes }: ScenarioReport): SingleFaultKind[] {
  const commands = steps.filter(wasCommandRun).map(({ text }) => shellWords(text));
  return untriedKinds([...commands, ...faults.map(commandOf)], nodes);
}

/** A command that injects this kind of fault. Only the recording shows the faults of `run` steps. */
function commandOf({ kind, label }: FaultSpan): string[] {
  return kind === "partition"
    ? label.replace("one-way ", "").replace(" → ", ">").split(" ")
    : [kind];
}

/** Names the faults that were injected, but had no effect in any of these steps. */
export function idleFaultsText(steps: readonly StepResult[]): string | undefined {
  const failures = steps
    .filter(wasCommandRun)
    .filter(({ text }) => isPowerFailure(shellWords(text)));
  if (failures.length === 0 || failures.some(({ seen }) => seen !== noLossText)) return undefined;
  return "faults without effect: power, which found no unflushed data; appends within a flushed block always survive it, so a short test can miss a missing fsync";
}

export async function printIdleFaults(
  call: CommandContext,
  steps: readonly StepResult[],
): Promise<void> {
  const text = idleFaultsText(steps);
  if (text !== undefined) await printText(call, text);
}

export async function printWarnings(
  call: CommandContext,
  steps: readonly StepResult[],
): Promise<void> {
  for (const warning of otherWarningsOf(steps)) await printText(call, warningText(warning));
}

/** Continues a verdict such as "all checks held". */
export function warningCountText(steps: readonly StepResult[]): string {
  const count = otherWarningsOf(steps).length;
  return count === 0 ? "" : `, with ${plural(count, "warning")}`;
}

/** `run` says whose files these are. */
export async function printFiles(
  call: CommandContext,
  files: RunFiles | undefined,
  run = "this run",
): Promise<void> {
  if (files === undefined) return;
  const { dir, latest, history, journal, diagram, cuts } = files;
  const names = [history, journal, diagram].flatMap((path) =>
    path === null ? [] : basename(path),
  );
  await printText(call, `files of ${run}: ${dir}${latest === null ? "" : `, also at ${latest}`}`);
  await printText(call, `  ${[`${logsFolderName}/`, ...names].join(", ")}`);
  if (journal !== null && history !== null)
    await printText(
      call,
      "  operations are cited by their lines in history.jsonl; processes 0, 0-1 and so on are clients of n0",
    );
  for (const cut of cuts) await printText(call, `  ${cut}`);
}

export async function printCuts(call: CommandContext, cuts: CutSummary): Promise<void> {
  const text = cutsText(cuts);
  if (text !== undefined) await printText(call, text);
}

/** Names only the untried faults that the user has asked for. The JSON has all of them. */
export function untriedLines(untried: readonly string[], asked: readonly string[] = []): string[] {
  const kinds = untried.filter((kind) => asked.includes(kind) || asked.includes("all"));
  return kinds.length === 0 ? [] : [`faults not tried: ${kinds.join(", ")}`];
}

/** `2 of 3 checks held`. */
export function heldText({ steps }: ScenarioReport): string {
  const checks = checksOf(steps);
  const held = checks.filter(({ ok, inconclusive }) => ok && !inconclusive).length;
  return `${held} of ${plural(checks.length, "check")} held${warningCountText(steps)}`;
}

/** Prints the ends of the logs if only they can explain the result. Equal ones are shown once. */
export async function printLogEnds(call: CommandContext, report: ScenarioReport): Promise<void> {
  const failure = findFailure(report.steps);
  if (failure?.inconclusive !== true && failure?.kind !== "recovery") return;
  const ends = report.logs.map((log) =>
    withoutMarks(log).trimEnd().split(/\r?\n/).slice(-logLinesMax).join("\n"),
  );
  const groups = Map.groupBy(ends.keys(), (node) => ends[node] ?? "");
  // Maelstrom's libraries log every message, which would bury the reason.
  for (const [end, nodes] of [...groups].slice(0, report.messages ? 1 : logsMax)) {
    const log = `log of ${nodes.length === 1 ? "node" : "nodes"} ${formatNodeSet(nodes)}`;
    const lines = end.split("\n").map((line) => `  ${line.slice(0, logLineCharsMax)}`);
    await printText(call, end === "" ? `${log}: empty` : [`${log}:`, ...lines].join("\n"));
  }
}

/** What a one-line error repeats of a result that has been printed whole. */
export function headline(seen: string): string {
  return seen.replace(/[:;]?\r?\n.*/s, "");
}

export function inconclusiveError(what: string, reason: string, page?: string): CoterieError {
  const advice = isHistoryError(reason)
    ? "correct what the clients record"
    : "--allow-inconclusive accepts such a run";
  return new CoterieError("INCONCLUSIVE", `${what} is inconclusive: ${headline(reason)}`, {
    hint: page === undefined ? advice : `${advice}; see ${page}`,
  });
}
