/** What the partition test prints: one line for each round, and a table of all kinds at the end. */
import { type Column, fitColumns, noPaint, tableLines } from "../../../src/cli/table.ts";
import { percentile } from "../../../src/core/percentile.ts";
import { type Finding, findingText } from "../../judge/model/check-history.ts";
import { countsText } from "../../judge/model/load.ts";
import type { PartitionKind } from "./partitions.ts";
import type { Round } from "./rounds.ts";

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
  return [...Map.groupBy(rounds, ({ plan }) => plan.kind)].map(([kind, some]) => {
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
  const { plan, outage, allEqualMs, acknowledged, unanswered, subjects } = round;
  const inside = outage === undefined ? "" : ` with ${outage}`;
  const took =
    allEqualMs === null
      ? `never equal (${round.difference})`
      : `all data equal after ${Math.round(allEqualMs)} ms`;
  const sides = plan.words.filter((word) => word !== "--silent").join(" | ");
  const silent = plan.words.includes("--silent") ? ", silent" : "";
  const head = `${at}  ${plan.kind} partition (nodes ${sides})${silent}${inside}: ${took}; `;
  const counts = `${acknowledged} writes acknowledged (${countsText(round.data)}), ${unanswered} unanswered, ${subjects} items checked`;
  const findings = round.findings.slice(0, 10).map((finding) => `\n   ${findingText(finding)}`);
  return `${head}${counts}${findings.join("")}`;
}
