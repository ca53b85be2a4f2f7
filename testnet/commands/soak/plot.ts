/** Draws a page of plots over time as SVG: one panel for each quantity, one line for each node. */
import { element, seconds as secondsText, text } from "../../run/scenario/picture/svg.ts";

/** `y` is null in a gap of the line. */
export type PlotPoint = { readonly seconds: number; readonly y: number | null };
export type PlotPanel = {
  readonly title: string;
  readonly unit: string;
  readonly lines: readonly { readonly name: string; readonly points: readonly PlotPoint[] }[];
};

const widthPx = 1_000;
const panelPx = 170;
const topPx = 40;
const margin = { left: 70, right: 90, top: 34, bottom: 26 };
const plotWidth = widthPx - margin.left - margin.right;
const plotHeight = panelPx - margin.top - margin.bottom;
/** Distinct with any kind of colour vision (Okabe and Ito, 2008), then grey. */
const colours = [
  "#0072b2",
  "#d55e00",
  "#009e73",
  "#cc79a7",
  "#e69f00",
  "#56b4e9",
  "#000000",
  "#999999",
];

export function plotPage(title: string, panels: readonly PlotPanel[], forMs: number): string {
  const heightPx = topPx + panels.length * panelPx;
  const drawn = panels.map((panel, at) => drawPanel(panel, forMs, topPx + at * panelPx));
  const page = element(
    "svg",
    {
      xmlns: "http://www.w3.org/2000/svg",
      viewBox: `0 0 ${widthPx} ${heightPx}`,
      width: widthPx,
      height: heightPx,
      "font-family": "sans-serif",
      "font-size": 11,
    },
    element("rect", { width: "100%", height: "100%", fill: "white" }),
    text(title, { x: margin.left, y: 24, "font-size": 16 }),
    ...drawn,
  );
  return `${page}\n`;
}

function drawPanel({ title, unit, lines }: PlotPanel, forMs: number, y: number): string {
  const values = lines.flatMap(({ points }) => points.flatMap((point) => point.y ?? []));
  const top = roundUp(values.reduce((most, value) => Math.max(most, value), 1));
  const toX = (seconds: number): number => (seconds * 1_000 * plotWidth) / forMs;
  const toY = (value: number): number => plotHeight * (1 - value / top);
  const grid = [0, top / 2, top].flatMap((value) => [
    element("line", { x2: plotWidth, y1: toY(value), y2: toY(value), stroke: "#ddd" }),
    text(valueText(value), { x: -6, y: toY(value) + 4, "text-anchor": "end" }),
  ]);
  const times = [0, 0.25, 0.5, 0.75, 1].map((share) =>
    text(timeText(forMs * share), {
      x: plotWidth * share,
      y: plotHeight + 16,
      "text-anchor": "middle",
    }),
  );
  const curves = lines.flatMap(({ name, points }, at) => {
    const colour = colours[at % colours.length] ?? "#000000";
    const d = pathOf(points, toX, toY);
    return [
      element("path", { d, fill: "none", stroke: colour, "stroke-width": "1.2" }),
      text(name, { x: plotWidth + 8, y: 8 + at * 14, fill: colour }),
    ];
  });
  const heading = unit === "" ? title : `${title}, ${unit}`;
  return element(
    "g",
    { transform: `translate(${margin.left} ${y + margin.top})` },
    text(heading, { y: -8, "font-size": 13 }),
    ...grid,
    ...times,
    ...curves,
  );
}

function pathOf(
  points: readonly PlotPoint[],
  toX: (seconds: number) => number,
  toY: (value: number) => number,
): string {
  return points
    .map(({ seconds, y }, at) => {
      if (y === null) return "";
      const isFirst = (points[at - 1]?.y ?? null) === null;
      return `${isFirst ? "M" : "L"}${rounded(toX(seconds))} ${rounded(toY(y))}`;
    })
    .join("");
}

/** The next of 1, 2, 5, 10, 20, ... */
function roundUp(value: number): number {
  const power = 10 ** Math.floor(Math.log10(value));
  return ([1, 2, 5, 10].find((step) => step * power >= value) ?? 10) * power;
}

function valueText(value: number): string {
  return value >= 10_000 ? `${rounded(value / 1_000)}k` : String(rounded(value));
}

function timeText(ms: number): string {
  return ms >= 120_000 ? `${rounded(ms / 60_000)} min` : secondsText(ms);
}

function rounded(value: number): number {
  return Math.round(value * 10) / 10;
}
