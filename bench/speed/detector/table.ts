/** The detector's figures as a table, and their comparison with recorded ones. */
import { median } from "../../../src/core/percentile.ts";
import { cellText, markdownTable } from "../../support/markdown-table.ts";
import type { Figures } from "./trial.ts";

/** By column and row, each figure for every seed. */
export type Table = Record<string, Record<string, Cell>>;
export type Cell = { [Name in keyof Figures]: Figures[Name][] };

export const figureNames = ["falseFailures", "seconds", "frames"] as const;

const valuesOf = (cell: Cell, name: keyof Cell): number[] =>
  cell[name].map((value) => value ?? Infinity);
const sumOf = (values: readonly number[]): number => values.reduce((sum, value) => sum + value, 0);

/** A cell has the false failures of all seeds, and the medians of the seconds and the frames. */
export function tableText(table: Table): string {
  const columns = Object.values(table);
  const textOf = (cell: Cell): string => {
    const [seconds, frames] = [median(valuesOf(cell, "seconds")), Math.round(median(cell.frames))];
    return `${sumOf(cell.falseFailures)}, ${cellText(seconds)} s, ${frames}`;
  };
  const rows = Object.keys(columns[0]!).map((row) => [
    row,
    ...columns.map((column) => textOf(column[row]!)),
  ]);
  return markdownTable(["", ...Object.keys(table)], rows);
}

/** Lists the figures whose mean exceeds the recorded one by more than the spread between the recorded seeds. */
export function* worseFigures(table: Table, recorded: Table): Generator<string> {
  for (const [column, cells] of Object.entries(table)) {
    for (const [row, cell] of Object.entries(cells)) {
      const before = recorded[column]?.[row];
      if (before === undefined) throw new Error(`nothing is recorded for ${row}, ${column}`);
      for (const name of figureNames) {
        const [ours, theirs] = [valuesOf(cell, name), valuesOf(before, name)];
        const growth = sumOf(ours) / ours.length - sumOf(theirs) / theirs.length;
        if (growth > Math.max(...theirs) - Math.min(...theirs))
          yield `${row}, ${column}: ${name} ${ours.join(" ")}, against ${theirs.join(" ")}`;
      }
    }
  }
}
