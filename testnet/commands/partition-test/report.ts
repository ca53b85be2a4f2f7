/** What the partition test prints: one line for each round, and a table of all kinds at the end. */
import { plural } from "../../../src/cli/format.ts";
import { type Column, fitColumns, noPaint, tableLines } from "../../../src/cli/table.ts";
import { percentile } from "../../../src/core/percentile.ts";
import { distinctFindings } from "../../judge/model/losses.ts";
import type { Finding } from "../../judge/model/check-history.ts";
import { countsText } from "../../judge/model/load.ts";
import { observedIn } from "../../run/scenario/check-result.ts";
import { failureText, writesOf } from "../../run/scenario/daemon-test.ts";
import { healsOf } from "../../run/scenario/heals.ts";
import type { RoundWrites } from "../../run/scenario/load.ts";
import { findFailure, type ScenarioReport, type StepResult } from "../../run/scenario/recorder.ts";
import { headline } from "../../run/scenario/summary.ts";
import type { PartitionKind } from "./partitions.ts";
import type { RoundPlan } from "./rounds.ts";

export type Round = Omit<RoundPlan, "faults"> &
  RoundWrites & {
    /** From the start of `heal` until all nodes were seen to show the same in the first kind of data; null if they never did in one. */
    readonly equalMs: number | null;
    /** Of it: the command, and then until digests were equal. */
    readonly healMs: number;
    readonly digestsMs: number;
    /** As `equalMs`, for all kinds. Folders wait for files to rest, and copies of sharded namespaces move back. */
    readonly allEqualMs: number | null;
    readonly difference: string | undefined;
    readonly findings: readonly Finding[];
  };

/** Reads a round from its steps so far; undefined until they have a verdict. */
export function roundOf(
  { kind, words, outage }: RoundPlan,
  steps: readonly StepResult[],
): Round | undefined {
  const last = steps.at(-1)!;
  const { writes, healing, lost = [] } = observedIn(steps);
  if (writes === undefined || healing === undefined || last.inconclusive) return undefined;
  if (last.ok && last.observed?.healing !== undefined) return undefined; // `converged` follows
  const at = steps.findIndex(({ observed }) => observed?.healing !== undefined);
  const heal = steps[at - 1]!;
  const sinceMs = steps[at]!.fromMs - heal.fromMs;
  const difference =
    healing.difference ?? (last.ok || last === steps[at] ? undefined : headline(last.seen));
  const ifEqual = (ms: number): number | null => (difference === undefined ? sinceMs + ms : null);
  const times = {
    equalMs: ifEqual(healing.equalMs),
    allEqualMs: ifEqual(healing.allEqualMs),
    healMs: heal.toMs - heal.fromMs,
    digestsMs: sinceMs + healing.digestsMs,
  };
  return { kind, words, outage, ...times, difference, ...writes, findings: distinctFindings(lost) };
}

export type SummaryRow = {
  readonly kind: PartitionKind;
  readonly rounds: number;
  /** From the start of heal to equal exports; null when some round never got there. */
  readonly medianMs: number | null;
  readonly worstMs: number | null;
  readonly acknowledged: number;
  readonly lost: number;
  readonly resurrected: number;
  readonly wrong: number;
  /** Rounds with each outage inside. */
  readonly outages: Readonly<Record<string, number>>;
};

function countOf(findings: readonly Finding[], kind: Finding["kind"]): number {
  return findings.filter((finding) => finding.kind === kind).length;
}

/** The table shows `allEqualMs`, whereas the `rows` of the JSON output have always had `equalMs`. */
export function summarize(rounds: readonly Round[], time: "equalMs" | "allEqualMs"): SummaryRow[] {
  return [...Map.groupBy(rounds, ({ kind }) => kind)].map(([kind, some]) => {
    const times = some.flatMap((round) => round[time] ?? []);
    const all = times.length === some.length;
    const findings = some.flatMap((round) => round.findings);
    const outages = Object.groupBy(some, ({ outage }) => outage ?? "none");
    return {
      kind,
      rounds: some.length,
      medianMs: all ? Math.round(percentile(times, 50)) : null,
      worstMs: all ? Math.round(Math.max(...times)) : null,
      acknowledged: some.reduce((sum, { acknowledged }) => sum + acknowledged, 0),
      lost: countOf(findings, "lost"),
      resurrected: countOf(findings, "resurrected"),
      wrong: countOf(findings, "wrong"),
      outages: Object.fromEntries(
        Object.entries(outages).map(([name, those]) => [name, those?.length ?? 0]),
      ),
    };
  });
}

const summaryColumns: readonly Column<SummaryRow>[] = [
  { title: "kind", plain: ({ kind }) => kind.padEnd(10) },
  { title: "rounds", plain: ({ rounds }) => String(rounds), right: true },
  { title: "median ms", plain: ({ medianMs }) => String(medianMs ?? "never"), right: true },
  { title: "worst ms", plain: ({ worstMs }) => String(worstMs ?? "never"), right: true },
  { title: "writes", plain: ({ acknowledged }) => String(acknowledged), right: true },
  { title: "lost", plain: ({ lost }) => String(lost), right: true },
  { title: "resurrected", plain: ({ resurrected }) => String(resurrected), right: true },
  { title: "wrong", plain: ({ wrong }) => String(wrong), right: true },
  { title: "faults inside", plain: outagesText },
];

function outagesText({ outages }: SummaryRow): string {
  const inside = Object.entries(outages).filter(([name]) => name !== "none");
  return inside.map(([name, times]) => `${name} ${times}`).join(", ") || "-";
}

/** Omits the last column if it does not fit; the line of each round names its fault too. */
export function tableText(rows: readonly SummaryRow[], columns: number): string {
  const shown = fitColumns(summaryColumns, rows, ["faults inside"], columns);
  return tableLines(shown, rows, { tty: true, paint: noPaint }).join("\n");
}

export function roundText(at: number, round: Round): string {
  const { kind, words, outage, allEqualMs, acknowledged, unanswered, subjects } = round;
  const inside = outage === undefined ? "" : ` with ${outage}`;
  const took =
    allEqualMs === null
      ? `never equal (${round.difference})`
      : `all data equal after ${Math.round(allEqualMs)} ms`;
  const sides = words.filter((word) => word !== "--silent").join(" | ");
  const silent = words.includes("--silent") ? ", silent" : "";
  const head = `${at}  ${kind} partition (nodes ${sides})${silent}${inside}: ${took}; `;
  const counts = `${acknowledged} writes acknowledged (${countsText(round.data)}), ${unanswered} unanswered, ${subjects} items checked`;
  return `${head}${counts}`;
}

/** The last sentence of the terminal, and the banner of the report. */
export function verdictText(report: ScenarioReport): string {
  const { steps, nodes, inconclusive } = report;
  if (inconclusive !== undefined) return `inconclusive: ${inconclusive}`;
  const failure = findFailure(steps);
  if (failure !== undefined) {
    const rounds = steps.filter(({ observed }) => observed?.healing !== undefined).length;
    return `failed: ${stoppedText(rounds)}: ${headline(failureText(failure))}`;
  }
  const times = healsOf(steps).map(({ tookMs }) => tookMs);
  return passedText(times, nodes, writesOf(report).unanswered);
}

export function passedText(healMs: readonly number[], nodes: number, unanswered: number): string {
  const worstMs = healMs.reduce((worst, ms) => Math.max(worst, ms), 0);
  const seconds = (Math.ceil(worstMs / 100) / 10).toFixed(1);
  const healed = healMs.length === 1 ? "the partition" : "each partition";
  const open =
    unanswered === 0
      ? ""
      : `; ${plural(unanswered, "unanswered write")} may or may not have taken effect`;
  return `passed: no acknowledged write was lost, and the ${nodes} nodes agreed on all data within ${seconds} s after ${healed} healed${open}`;
}

export function stoppedText(rounds: number): string {
  const when = rounds === 0 ? "before any round had finished" : `after ${plural(rounds, "round")}`;
  return `the test stopped ${when}`;
}
