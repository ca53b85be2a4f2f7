/** Runs both sides of a comparison in turn, and prints their medians as a table. */
import { spawnSync } from "node:child_process";
import { median } from "../../src/core/percentile.ts";
import { buildRelease } from "../../harness/releases/build.ts";
import { type Comparison, type Measure, printRow, type Row } from "./comparison.ts";
import { withTemporaryFolder } from "./measurement.ts";
import { number } from "./report.ts";

export function printHead(release?: string): void {
  const columns = ["Work", "Coterie", "Peer", "Ratio"];
  if (release !== undefined) columns.push(release, "Its ratio", `Coterie ÷ ${release}`);
  printRow(...columns);
  printRow(...columns.map(() => "---"));
}

function runOnce(measure: Measure): Promise<readonly number[]> {
  return withTemporaryFolder(async (folder) => {
    await using stack = new AsyncDisposableStack();
    return await measure(folder, stack);
  });
}

function printResult(
  { what, unit }: Row,
  peer: string,
  ours: number,
  theirs: number,
  released: number | undefined,
): void {
  const ratio = ours / theirs;
  const figure = (value: number): string => `${number(value)}${unit === "/s" ? "" : " "}${unit}`;
  const releaseCells =
    released === undefined
      ? []
      : [figure(released), (released / theirs).toFixed(2), (ours / released).toFixed(2)];
  printRow(what, figure(ours), `${peer} ${figure(theirs)}`, ratio.toFixed(2), ...releaseCells);
}

/** Prints a row for each figure. With a release, Coterie's side also runs on that. */
export async function compare(
  { name, peer, needs, rows, ours, theirs, onBuild }: Comparison,
  count: number,
  release?: string,
): Promise<void> {
  if (needs !== undefined && spawnSync(needs[0], ["--version"]).error !== undefined) {
    process.stderr.write(
      `${name}: not run without ${needs[0]}; install it: apt install ${needs[1]}\n`,
    );
    process.exitCode = 1;
    return;
  }
  const runs: (readonly number[])[][] = [];
  const released = release === undefined ? undefined : onBuild?.(buildRelease(release));
  while (runs.length < count) {
    const run = [await runOnce(ours), await runOnce(theirs)];
    if (released !== undefined) run.push(await runOnce(released));
    runs.push(run);
  }
  for (const [index, row] of rows.entries()) {
    const medianOf = (side: number): number => median(runs.map((run) => run[side]![index]!));
    printResult(row, peer, medianOf(0), medianOf(1), released && medianOf(2));
  }
}
