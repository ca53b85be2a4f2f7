/** scale.json holds the figures. Two pages show them between marks, and scale.svg plots them. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { compare } from "./calibration.ts";
import type { DaemonMeasurements } from "./daemons.ts";
import type { Footprint } from "./footprint/footprint.ts";
import { footprintTable, mainCosts } from "./footprint/table.ts";
import { panelsOf, scalePlot } from "./plot.ts";
import type { ScaleRow } from "./runs.ts";
import { calibrationTable, costTable, detectTable, healTable, spreadTable } from "./tables.ts";

export type Figures = {
  readonly seed: number;
  readonly measured: readonly DaemonMeasurements[];
  readonly footprints: readonly Footprint[];
  readonly runs: readonly ScaleRow[];
};

const file = (name: string): string => join(import.meta.dirname, "..", name);
const endMark = "<!-- to here -->";

export function readFigures(): Figures {
  return JSON.parse(readFileSync(file("scale.json"), "utf8")) as Figures;
}

/** Markdown, by the name in its mark. */
export function tablesOf({ seed, measured, footprints, runs }: Figures): Record<string, string> {
  return {
    footprint: footprintTable(footprints, measured),
    writes: spreadTable(runs),
    failures: detectTable(runs),
    healing: healTable(runs),
    calibration: calibrationTable(measured.map((one) => compare(one, seed))),
    cost: costTable(runs),
  };
}

export function writeReport(figures: Figures): void {
  writeFileSync(file("scale.json"), `${JSON.stringify(figures, undefined, 2)}\n`);
  const footprint = footprintTable(figures.footprints, figures.measured, mainCosts);
  for (const [name, table] of Object.entries({ ...tablesOf(figures), footprint })) {
    const path = file(name === "footprint" ? "../../docs/internals/scale.md" : "README.md");
    const page = readFileSync(path, "utf8");
    const mark = `<!-- written by npm run bench -- scale: ${name} -->`;
    const from = page.indexOf(mark);
    const to = page.indexOf(endMark, from);
    if (from < 0 || to < 0) throw new Error(`${path} lacks the marks of ${name}`);
    writeFileSync(path, `${page.slice(0, from)}${mark}\n\n${table}\n\n${page.slice(to)}`);
  }
  const panels = panelsOf(figures.runs, figures.measured);
  writeFileSync(file("scale.svg"), scalePlot("Simulated networks by size", panels));
}
