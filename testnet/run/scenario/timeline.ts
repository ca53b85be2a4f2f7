/** Draws what happened in a scenario, with time from left to right. */
import type { FaultKind } from "../../lab/faults/active-faults.ts";
import { type Bar, bars } from "./picture/bars.ts";
import { laneLegend, lanes } from "./picture/lanes.ts";
import { legend, type LegendItem } from "./picture/legend.ts";
import { markLegend, marks, marksOf } from "./picture/marks.ts";
import { operations } from "./picture/operations.ts";
import { plots } from "./picture/plots.ts";
import {
  axis,
  element,
  escapeXml,
  type PicturePart,
  Scale,
  seconds,
  type Span,
  widthPx,
} from "./picture/svg.ts";
import { isCheck, type ScenarioReport, type StepResult } from "./recorder.ts";

const faultColours: Readonly<Record<FaultKind, string>> = {
  partition: "#f4a896",
  link: "#f3b6d6",
  clock: "#a8d5ba",
  kill: "#c3b5d8",
  pause: "#d6cbb3",
  ended: "#e58c8a",
};
const writeColour = "#a9cbe8";
const contradictionColour = "#f08088";
const preparationColour = "#cfe8e4";
const barLegend: readonly LegendItem[] = [
  ...Object.entries(faultColours).map(([kind, colour]) => {
    return { label: kind === "ended" ? "ended by itself" : kind, colour };
  }),
  { label: "preparation", colour: preparationColour },
  { label: "writes", colour: writeColour },
  { label: "cited operation", colour: contradictionColour },
];
const axisPx = 30;
const marginPx = 8;

export type TimelineReport = Pick<
  ScenarioReport,
  "tookMs" | "steps" | "lanes" | "faults" | "operations"
>;

/** The whole time, or a part of it without the plots. */
export function timelineSvg(report: TimelineReport, span?: Span): string {
  const scale = new Scale(span ?? { fromMs: 0, toMs: report.tookMs });
  const shown = <T extends Span>(all: readonly T[]): T[] => all.filter((each) => scale.shows(each));
  const found = marksOf(report.steps).filter(({ toMs }) => scale.shows({ fromMs: toMs, toMs }));
  const faultBars = shown(report.faults.map(faultBar));
  const faults = bars("faults", faultBars, scale);
  const writes = bars("writes", shown(writeBars(report)), scale);
  const plot = [
    lanes(report.lanes, scale),
    operations(report.operations, scale),
    bars("contradiction", shown(contradictionBars(report)), scale),
    ...(span === undefined
      ? [plots(report.operations, report.lanes.length, faultBars, scale)]
      : []),
  ];
  const markRows = marks(found, scale, 0).heightPx;
  const parts = [faults, writes, marks(found, scale, markRows + heightOf(plot)), ...plot];
  const bottom = marginPx + heightOf(parts);
  const items = [...laneLegend(report.lanes), ...barLegend, ...markLegend];
  const key = legend(items, parts.map(({ svg }) => svg).join(""));
  const height = bottom + axisPx + key.heightPx + marginPx;
  return svgDocument(report, height, [
    axis(scale, marginPx, bottom),
    // marks are drawn over the lanes
    stackParts(plot, bottom - heightOf(plot)),
    stackParts(parts.slice(0, 3), marginPx),
    stackParts([key], bottom + axisPx),
  ]);
}

function faultBar({ kind, label, fromMs, toMs }: TimelineReport["faults"][number]): Bar {
  return { label, colour: faultColours[kind], fromMs, toMs };
}

/** Names the marked operations, which are mostly too short for a label in their client's row. */
function contradictionBars(report: TimelineReport): Bar[] {
  return report.operations
    .filter(({ isWrong }) => isWrong)
    .map(({ process, label, fromMs, toMs }) => {
      return { label: `client ${process}: ${label}`, colour: contradictionColour, fromMs, toMs };
    });
}

/** Load lasts until it is stopped. */
function writeBars({ steps, tookMs }: TimelineReport): Bar[] {
  return steps.flatMap(({ kind, text: label, fromMs, toMs }, at): Bar[] => {
    if (kind === "write") return [{ label, colour: writeColour, fromMs, toMs }];
    if (kind === "expect" && /^expect (gossip|writable)/.test(label))
      return [{ label: "probes", colour: writeColour, fromMs, toMs }];
    if (kind === "load" && label === "load prepare")
      return [{ label: "preparation", colour: preparationColour, fromMs, toMs }];
    if (kind !== "load" || label !== "load start") return [];
    const stop = steps.slice(at).find((step) => step.text === "load stop");
    return [{ label: "load", colour: writeColour, fromMs, toMs: stop?.toMs ?? tookMs }];
  });
}

function heightOf(parts: readonly PicturePart[]): number {
  return parts.reduce((sum, { heightPx }) => sum + heightPx, 0);
}

function stackParts(parts: readonly PicturePart[], fromPx: number): string {
  let y = fromPx;
  return parts
    .map(({ heightPx, svg }) => {
      const moved = element("g", { transform: `translate(0 ${Math.round(y)})` }, svg);
      y += heightPx;
      return moved;
    })
    .join("\n");
}

/** The picture in words, for screen readers. */
function description({ steps, faults }: TimelineReport): string {
  const parts = [
    ...faults.map(({ label, fromMs, toMs }) => `${label}, ${seconds(fromMs)} to ${seconds(toMs)}`),
    ...marksOf(steps).map(({ text: what, ok, toMs }) => {
      return `${what}: ${ok ? "held" : "failed"} at ${seconds(toMs)}`;
    }),
  ];
  return `${parts.join(". ")}.`;
}

function svgDocument(report: TimelineReport, heightPx: number, parts: readonly string[]): string {
  return element(
    "svg",
    {
      xmlns: "http://www.w3.org/2000/svg",
      viewBox: `0 0 ${widthPx} ${Math.round(heightPx)}`,
      role: "img",
      "font-family": "system-ui, -apple-system, 'Segoe UI', 'DejaVu Sans', sans-serif",
    },
    element("desc", {}, escapeXml(description(report))),
    parts.join("\n"),
  );
}

/** `12.3 s  line 7   ok      expect converged: ...`. */
export function stepText(result: StepResult): string {
  const { line, text: step, toMs, seen } = result;
  const verdict = verdictWord(result);
  const at = `${(toMs / 1_000).toFixed(1)} s`.padStart(8);
  const head = `${at}  ${`line ${line}`.padEnd(9)} ${verdict.padEnd(6)}  ${step}`;
  return seen === "" ? head : `${head}: ${seen}`;
}

function verdictWord(result: StepResult): string {
  if (result.inconclusive) return "UNSURE";
  if (!result.ok) return "FAILED";
  return isCheck(result) ? "ok" : "";
}

export function notYetText(check: string, seen: string): string {
  return `not ready yet: ${check}: ${seen}`;
}
