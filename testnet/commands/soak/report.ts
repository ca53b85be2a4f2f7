/** The report of a soak test: text, JSON, and plots of what the nodes used over time. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { plural } from "../../../src/cli/format.ts";
import {
  countsText as operationsText,
  type OperationCounts,
} from "../../judge/checkers/inconclusive.ts";
import type { Finding } from "../../judge/model/check-history.ts";
import { type CountsByKind, countsText } from "../../judge/model/load.ts";
import type { Growth, Sample } from "../../judge/usage/samples.ts";
import { observedIn } from "../../run/scenario/check-result.ts";
import {
  failureText,
  type InjectedFault,
  injectedIn,
  writesOf,
} from "../../run/scenario/daemon-test.ts";
import type { ScenarioReport, StepResult } from "../../run/scenario/recorder.ts";
import { untriedIn, untriedLines } from "../../run/scenario/summary.ts";
import { plotPage, type PlotPanel, type PlotPoint } from "./plot.ts";

export type SoakResult = {
  readonly seed: number;
  readonly nodes: number;
  readonly forMs: number;
  readonly perHourWanted: number;
  readonly faults: readonly InjectedFault[];
  /** Kinds of fault. */
  readonly untried: readonly string[];
  /** With outages, no node runs long enough to show growth. */
  readonly hasOutages: boolean;
  /** Why the run proves nothing; null if it does. */
  readonly inconclusive: string | null;
  readonly counts: OperationCounts;
  readonly acknowledged: number;
  readonly unanswered: number;
  readonly data: CountsByKind;
  /** From the mending of the last fault until the nodes showed the same; null if they never were. */
  readonly agreedMs: number | null;
  readonly difference: string | undefined;
  readonly findings: readonly Finding[];
  /** Crashes, and what failed after the last fault and so left the check incomplete. */
  readonly errors: readonly string[];
  readonly growth: readonly Growth[];
  /** Command lines of processes that were left behind. */
  readonly leftProcesses: readonly string[];
  readonly samples: readonly Sample[];
};

export function perHour({ faults, forMs }: SoakResult): number {
  const made = faults.filter(({ error }) => error === null).length;
  return Math.round((made * 3_600_000) / forMs);
}

type Measured = Omit<
  SoakResult,
  "seed" | "forMs" | "perHourWanted" | "hasOutages" | "leftProcesses"
>;

const isWrong = ({ ok, inconclusive }: StepResult): boolean => !ok && !inconclusive;

export function resultOf(report: ScenarioReport, forMs: number): Measured {
  const { healing, lost = [], growth = [] } = observedIn(report.steps);
  return {
    nodes: report.nodes,
    faults: injectedIn(report).filter(({ atMs }) => atMs <= forMs),
    untried: untriedIn(report),
    inconclusive: report.inconclusive ?? null,
    ...writesOf(report),
    agreedMs: healing && !healing.difference ? healing.allEqualMs : null,
    difference: healing?.difference,
    findings: lost.flatMap(({ losses }) => losses),
    errors: report.steps.filter((step) => isWrong(step) && !step.observed).map(failureText),
    growth,
    samples: report.samples ?? [],
  };
}

/** Why the soak failed; empty when it did not. A run that ended early is not blamed for its few faults. */
export function failures(result: SoakResult, steps: readonly StepResult[]): string[] {
  const hasEnded = steps.some(({ text }) => text === "load stop");
  const hasTooFew = hasEnded && perHour(result) < result.perHourWanted;
  return [
    ...steps.filter(isWrong).map(failureText),
    ...result.leftProcesses.map((line) => `left running: ${line}`),
    ...(hasTooFew ? [`only ${perHour(result)} faults an hour`] : []),
  ];
}

export function reportText(
  result: SoakResult,
  wrong: readonly string[],
  asked?: readonly string[],
): string {
  const { seed, nodes, forMs, faults, acknowledged, unanswered, agreedMs, growth } = result;
  const failed = faults.filter(({ error }) => error !== null).length;
  const byVerb = Object.entries(Object.groupBy(faults, ({ line }) => line.split(" ", 1)[0] ?? ""));
  const verbs = byVerb.map(([verb, some]) => `${verb} ${some?.length}`).join(", ");
  const rows = growth.map(({ node, what, unit, before, after, most }) => {
    const verdict = after > most ? "GREW" : "ok";
    return `  node ${node}  ${what.padEnd(16)} ${before} -> ${after} ${unit} (at most ${most})  ${verdict}`;
  });
  const otherwise =
    result.inconclusive === null
      ? "passed: all checks held"
      : `inconclusive: ${result.inconclusive}`;
  return [
    `soak of ${nodes} nodes for ${Math.round(forMs / 1_000)} s, seed ${seed}`,
    `${faults.length} faults (${verbs}), ${failed} of them failed: ${perHour(result)} an hour`,
    `${acknowledged} acknowledged writes (${countsText(result.data)}), ${unanswered} unanswered, ${plural(result.findings.length, "finding")}`,
    operationsText(result.counts),
    ...untriedLines(result.untried, asked),
    agreedMs === null ? "no agreement at the end" : `agreement after ${Math.round(agreedMs)} ms`,
    rows.length === 0
      ? "leaks were not checked: no node ran long enough"
      : "medians of the second and the last quarter, for nodes that ran throughout:",
    ...rows,
    wrong.length === 0 ? otherwise : `FAILED: ${wrong.join("; ")}`,
  ].join("\n");
}

export function writeReport(
  dir: string,
  result: SoakResult,
  text: string,
  logs: readonly string[],
): void {
  for (const [node, log] of logs.entries()) writeFileSync(join(dir, `node-${node}.log`), log);
  writeFileSync(join(dir, "soak.json"), `${JSON.stringify(result)}\n`);
  writeFileSync(join(dir, "soak.txt"), `${text}\n`);
  writeFileSync(join(dir, "soak.svg"), soakPlots(result));
}

const mib = 2 ** 20;

function soakPlots(result: SoakResult): string {
  const { samples, nodes, forMs, seed } = result;
  const panel = (
    title: string,
    unit: string,
    of: (sample: Sample) => number | null,
  ): PlotPanel => ({
    title,
    unit,
    lines: [...Map.groupBy(samples, ({ node }) => node)]
      .toSorted(([a], [b]) => a - b)
      .map(([node, own]) => ({ name: `node ${node}`, points: pointsOf(own, of) })),
  });
  const panels: PlotPanel[] = [
    { title: "faults", unit: "per minute", lines: [{ name: "faults", points: rateOf(result) }] },
    panel("resident memory", "MiB", ({ rssBytes }) => rssBytes / mib),
    panel("memory without mapped files", "MiB", ({ ownBytes }) => ownBytes && ownBytes / mib),
    panel("heap in use", "MiB", ({ heapBytes }) => heapBytes / mib),
    panel("heap after GC", "MiB", ({ liveHeapBytes: bytes }) => (bytes ? bytes / mib : null)),
    panel("CPU time since the start", "s", ({ cpuMs }) => cpuMs / 1_000),
    panel("open files", "", ({ descriptors }) => descriptors),
    panel("connections", "", ({ connections }) => connections),
    panel("longest event-loop delay between samples", "ms", ({ loopDelayMs }) => loopDelayMs),
    panel("store", "MiB", ({ storeBytes }) => storeBytes / mib),
    panel("entries", "", ({ entries }) => entries),
  ];
  const title = `soak: ${nodes} nodes, ${Math.round(forMs / 1_000)} s, ${result.faults.length} faults, seed ${seed}`;
  return plotPage(title, panels, forMs);
}

/** With a gap where the process is another one. */
function pointsOf(own: readonly Sample[], of: (sample: Sample) => number | null): PlotPoint[] {
  return own.flatMap((sample, at) => {
    const point = { seconds: sample.atMs / 1_000, y: of(sample) };
    const isAnother = at > 0 && own[at - 1]?.pid !== sample.pid;
    return isAnother ? [{ ...point, y: null }, point] : [point];
  });
}

function rateOf({ faults, forMs }: SoakResult): PlotPoint[] {
  const windowMs = Math.min(60_000, forMs / 6);
  return Array.from({ length: Math.floor(forMs / windowMs) }, (_, at) => {
    const within = faults.filter(({ atMs }) => Math.floor(atMs / windowMs) === at);
    const seconds = ((at + 0.5) * windowMs) / 1_000;
    return { seconds, y: (within.length * 60_000) / windowMs };
  });
}
