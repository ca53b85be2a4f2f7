/** Figures of one benchmark: medians of runs, with what a plain program reached beside it. */
import { median } from "../../src/core/percentile.ts";
export type Figure = {
  readonly what: string;
  readonly unit: string;
  /** One for each run. */
  readonly values: readonly number[];
};

export type Benchmark = {
  readonly name: string;
  readonly about: string;
  /** Runs it so many times; `say` tells what it is at. */
  run(runs: number, say: (what: string) => void): Promise<readonly Figure[]>;
};

export function number(value: number): string {
  if (Math.abs(value) >= 1_000) return Math.round(value).toLocaleString("en-US");
  return String(Number(value.toPrecision(3)));
}

export function lineOf(figure: Figure): string {
  const { what, unit, values } = figure;
  const [low, high] = [Math.min(...values), Math.max(...values)];
  const spread =
    values.length > 1 ? ` [${number(low)} to ${number(high)}, n=${values.length}]` : "";
  const value = `${number(median(values))} ${unit}`.padStart(20);
  return `  ${value}  ${what}${spread}`;
}
