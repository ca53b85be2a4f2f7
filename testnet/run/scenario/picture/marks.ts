/** Numbered marks for checks, and the colours of outcomes. */
import { checksOf, type StepResult } from "../recorder.ts";
import { packRows } from "./bars.ts";
import type { LegendItem } from "./legend.ts";
import {
  caption,
  element,
  faintInk,
  leftPx,
  type PicturePart,
  rightPx,
  type Scale,
  smallPx,
  text,
  title,
} from "./svg.ts";

const okColour = "#1a7f37";
export const failedColour = "#cf222e";
/** Of operations. */
export const outcomeColours = { ok: "#8fb3d9", fail: "#d0d3d8", unknown: "#f6cf7f" } as const;

const markRowPx = 22;
const radiusPx = 9;
const markGapPx = 8;

export type Mark = StepResult & { readonly number: number };

/** Expectations, and whatever failed, as they were decided. */
export function marksOf(steps: readonly StepResult[]): Mark[] {
  return checksOf(steps)
    .toSorted((a, b) => a.toMs - b.toMs)
    .map((step, at) => ({ ...step, number: at + 1 }));
}

/** Round when it held, square when not, so that colour is not the only difference. */
export function badge(mark: Pick<Mark, "ok" | "number">, x: number, y: number): string {
  const fill = mark.ok ? okColour : failedColour;
  const side = 2 * radiusPx - 2;
  const shape = mark.ok
    ? element("circle", { cx: x, cy: y, r: radiusPx, fill })
    : element("rect", { x: x - side / 2, y: y - side / 2, width: side, height: side, fill });
  const number = text(String(mark.number), {
    x,
    y: y + 4,
    "font-size": smallPx,
    fill: "#ffffff",
    "font-weight": "bold",
    "text-anchor": "middle",
  });
  return shape + number;
}

function markX({ toMs }: Mark, scale: Scale): number {
  return Math.min(rightPx - radiusPx, Math.max(leftPx + radiusPx, scale.x(toMs)));
}

/** With dashed lines down to `bottomPx`. */
export function marks(all: readonly Mark[], scale: Scale, bottomPx: number): PicturePart {
  if (all.length === 0) return { heightPx: 0, svg: "" };
  const rows = packRows(
    all.map((mark) => {
      const x = markX(mark, scale);
      return { fromPx: Math.min(scale.x(mark.fromMs), x - radiusPx), toPx: x + radiusPx };
    }),
  );
  const drawn = all.map((mark, at) => {
    const x = markX(mark, scale);
    const y = (rows[at] ?? 0) * markRowPx + radiusPx;
    const stroke = mark.ok ? okColour : failedColour;
    const dashed = { "stroke-dasharray": "2 3", opacity: "0.7" };
    return element(
      "g",
      {},
      title(markText(mark)),
      element("line", { x1: x, x2: x, y1: y, y2: bottomPx, stroke, ...dashed }),
      element("line", { x1: scale.x(mark.fromMs), x2: x, y1: y, y2: y, stroke: faintInk }),
      badge(mark, x, y),
    );
  });
  const heightPx = (Math.max(...rows) + 1) * markRowPx + markGapPx;
  return { heightPx, svg: [caption("checks", radiusPx), ...drawn].join("") };
}

export function markText({ text: what, line, seen }: StepResult): string {
  return seen === "" ? `line ${line}: ${what}` : `line ${line}: ${what}: ${seen}`;
}

export const markLegend: readonly LegendItem[] = [
  { label: "operation succeeded", colour: outcomeColours.ok },
  { label: "operation failed", colour: outcomeColours.fail },
  { label: "outcome unknown", colour: outcomeColours.unknown },
  { label: "check held", colour: okColour, round: true },
  { label: "failed or contradictory", colour: failedColour },
];
