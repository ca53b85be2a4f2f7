/** Plots the simulated groups over their size, beside theory and measurements of real daemons. */
import * as Plot from "@observablehq/plot";
import { parseHTML } from "linkedom";
import { boundMs } from "./model/detect.ts";
import { type LinkProfile, linkProfiles } from "./model/links.ts";
import type { SpreadResult } from "./model/spread.ts";
import { copiesExpected, fixedMs, hopMs, meshHops, rumourRounds, swimMs } from "./model/theory.ts";
import type { DaemonMeasurements } from "./daemons.ts";
import type { ScaleRow } from "./runs.ts";

type Series = {
  readonly label: string;
  readonly colour: string;
  /** Theory is dashed; what was measured on daemons is dots without a line. */
  readonly style: "line" | "dashed" | "dots";
  readonly points: readonly (readonly [nodes: number, value: number])[];
};

type Panel = {
  readonly title: string;
  readonly unit: string;
  readonly scale: "log" | "linear";
  readonly series: readonly Series[];
};

type Drawing = ReturnType<typeof Plot.plot>;

/** Plot draws into it, without a browser. */
const { document } = parseHTML("<html></html>");
const panelPx = { width: 560, height: 330, legendLine: 18, gap: 24, top: 40 };

/** Panels in two columns, each with its legend below. */
export function scalePlot(title: string, panels: readonly Panel[]): string {
  const { width, height, legendLine, gap, top } = panelPx;
  const legendPx =
    legendLine * Math.max(...panels.map(({ series }) => Math.ceil(series.length / 2)));
  const drawn = panels.flatMap((panel, at) => {
    const x = (at % 2) * (width + gap);
    const y = top + Math.floor(at / 2) * (height + legendPx + gap);
    const curves = drawPanel(panel);
    const legend = drawLegend(panel.series);
    return [place(curves, x, y), place(legend, x, y + height)];
  });
  const size = {
    width: 2 * width + gap,
    height: top + Math.ceil(panels.length / 2) * (height + legendPx + gap),
  };
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${size.width}" height="${size.height}"`,
    ` viewBox="0 0 ${size.width} ${size.height}" font-family="system-ui, sans-serif">`,
    `<rect width="100%" height="100%" fill="white"/>`,
    `<text x="${size.width / 2}" y="24" text-anchor="middle" font-size="17">${title}</text>`,
    ...drawn,
    "</svg>\n",
  ].join("\n");
}

function place(drawing: Drawing, x: number, y: number): string {
  drawing.setAttribute("x", String(x));
  drawing.setAttribute("y", String(y));
  return drawing.outerHTML;
}

function drawPanel({ title, unit, scale, series }: Panel): Drawing {
  const { width, height } = panelPx;
  return Plot.plot({
    document,
    width,
    height,
    marginLeft: 60,
    marginTop: 40,
    marginBottom: 40,
    style: { fontSize: "12px" },
    x: {
      type: "log",
      label: "nodes",
      grid: true,
      ticks: [10, 100, 1_000, 10_000],
      tickFormat: ",",
    },
    y: {
      type: scale,
      label: `${title} (${unit})`,
      grid: true,
      nice: true,
      zero: scale === "linear",
      ticks: 6,
      tickFormat: "~s",
    },
    marks: series.flatMap(({ points, colour, style }) => {
      const known = points.filter(([, value]) => Number.isFinite(value));
      return [
        ...(style === "dots" ? [] : [Plot.line(known, strokeOf(colour, style))]),
        ...(style === "dashed" ? [] : [Plot.dot(known, dotOf(colour, style))]),
      ];
    }),
  });
}

function drawLegend(series: readonly Series[]): Drawing {
  const { width, legendLine } = panelPx;
  const rows = Math.ceil(series.length / 2);
  return Plot.plot({
    document,
    width,
    height: rows * legendLine,
    margin: 0,
    style: { fontSize: "12px" },
    marginLeft: 60,
    x: { axis: null, domain: [0, 2] },
    y: { axis: null, domain: [rows - 0.5, -0.5] },
    marks: series.flatMap(({ label, colour, style }, at) => {
      const [x, y] = [at % 2, Math.floor(at / 2)];
      const mark =
        style === "dots"
          ? Plot.dot([[x + 0.04, y]], dotOf(colour, style))
          : Plot.line(
              [
                [x, y],
                [x + 0.08, y],
              ],
              strokeOf(colour, style),
            );
      return [mark, Plot.text([[x + 0.1, y]], { text: [label], textAnchor: "start" })];
    }),
  });
}

function strokeOf(stroke: string, style: Series["style"]): Plot.LineOptions {
  return { stroke, strokeWidth: 2, ...(style === "dashed" ? { strokeDasharray: "6 4" } : {}) };
}

function dotOf(stroke: string, style: Series["style"]): Plot.DotOptions {
  return style === "dots"
    ? { stroke, strokeWidth: 2, fill: "white", r: 5 }
    : { fill: stroke, r: 3 };
}

const blue = "#1f6fb4";
const orange = "#d95f02";
const green = "#1b7837";
const grey = "#777";
const purple = "#7b3294";

export function panelsOf(
  rows: readonly ScaleRow[],
  measured: readonly DaemonMeasurements[],
): Panel[] {
  const line = (label: string, colour: string, of: (row: ScaleRow) => number): Series => {
    return { label, colour, style: "line", points: rows.map((row) => [row.nodes, of(row)]) };
  };
  const dashed = (label: string, colour: string, of: (row: ScaleRow) => number): Series => {
    return { ...line(label, colour, of), style: "dashed" };
  };
  const dots = (label: string, of: (one: DaemonMeasurements) => number | null): Series => {
    const points = measured.map((one): [number, number] => [one.nodes, of(one) ?? Number.NaN]);
    return { label, colour: "#000", style: "dots", points };
  };
  return [
    {
      title: "Time until a write is visible",
      unit: "ms, median",
      scale: "log",
      series: [
        line("WAN: all nodes", orange, ({ wan }) => wan.allMs),
        line("LAN: all nodes", blue, ({ lan }) => lan.allMs),
        line("WAN: half of the nodes", "#f4a96b", ({ wan }) => wan.halfMs),
        line("LAN: half of the nodes", "#8bbbe0", ({ lan }) => lan.halfMs),
        dashed("WAN: log2 n + ln n hops", orange, ({ wan }) => rumourMs(wan, linkProfiles.wan)),
        dashed("LAN: log2 n + ln n hops", blue, ({ lan }) => rumourMs(lan, linkProfiles.lan)),
        dashed("WAN: mesh estimate", grey, ({ wan }) => meshMs(wan, linkProfiles.wan)),
        dashed("LAN: mesh estimate", purple, ({ lan }) => meshMs(lan, linkProfiles.lan)),
      ],
    },
    {
      title: "Copies of a message per node",
      unit: "mean",
      scale: "linear",
      series: [
        line("simulated", blue, ({ lan }) => lan.copies),
        dashed("expected from the mesh size", grey, ({ lan }) =>
          copiesExpected(lan.nodes, lan.connections, lan.meshPeers),
        ),
        dots("daemons, with relay pruning", ({ copies }) => copies),
      ],
    },
    {
      title: "Time to detect a failure",
      unit: "ms, median, WAN",
      scale: "linear",
      series: [
        line("killed: all nodes", blue, ({ detect }) => detect.killed.allMs),
        line("killed: probers", "#8bbbe0", ({ detect }) => detect.killed.watchersMs),
        line("vanished: all nodes", orange, ({ detect }) => detect.vanished.allMs),
        line("vanished: probers", "#f4a96b", ({ detect }) => detect.vanished.watchersMs),
        dashed("bound at the probers", grey, () => boundMs),
        dashed("SWIM, vanished, expected", purple, () => swimMs()),
        dots("daemons, killed: all nodes", ({ lastFailedMs }) => lastFailedMs.p50),
      ],
    },
    {
      title: "Traffic per node",
      unit: "bytes sent per second",
      scale: "log",
      series: [
        line("probes, idle", blue, ({ detect }) => detect.idleBytesPerNodeAndSecond),
        line("two writes a second", orange, ({ lan }) => lan.bytesPerNodeAndSecond),
        {
          ...line("reconciliation, idle", green, () => Number.NaN),
          points: rows.flatMap(({ nodes, heal }) =>
            heal === undefined ? [] : [[nodes, heal.idleBytesPerNodeAndSecond] as const],
          ),
        },
        dashed("if all probed all", grey, ({ nodes, detect }) => {
          return ((nodes - 1) * detect.idleBytesPerNodeAndSecond) / detect.watchedMean;
        }),
        dots("daemons, all idle traffic", (one) => one.idleBytesPerNodeAndSecond),
      ],
    },
  ];
}

export function meshMs(run: SpreadResult, links: LinkProfile): number {
  return fixedMs + hopOf(run, links) * meshHops(run.nodes, run.connections, run.meshPeers);
}

export function rumourMs(run: SpreadResult, links: LinkProfile): number {
  return fixedMs + hopOf(run, links) * rumourRounds(run.nodes);
}

function hopOf({ meshPeers }: SpreadResult, { minMs, maxMs }: LinkProfile): number {
  return hopMs((minMs + maxMs) / 2, meshPeers);
}
