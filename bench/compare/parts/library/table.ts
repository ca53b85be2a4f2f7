/** Prints the medians of each row, and their ratios to the peer's beside the bounds. */
import { median } from "../../../../src/core/percentile.ts";
import { printRow } from "../../../support/comparison.ts";
import { number } from "../../../support/report.ts";
import type { Figures } from "./round.ts";
import type { Row } from "./rows.ts";

/** The figures of each round, or none if one failed. */
export type Rounds = readonly Figures[];

export const medianOf = (rounds: Rounds, figure: keyof Figures = "value"): number =>
  median(rounds.map((round) => round[figure]));

export function printHead(sides: readonly string[]): void {
  const columns = [
    "Work",
    ...sides,
    "Peer",
    ...sides.map((side) => `${side} ÷ peer`),
    "Required",
    "Goal",
    "CPU µs per item",
  ];
  printRow(...columns);
  printRow(...columns.map(() => "---"));
}

/** Returns whether the first `judged` sides meet the required ratio. */
export function printResult(
  row: Row,
  ours: readonly Rounds[],
  judged: number,
  peer: string,
  theirs: Rounds | undefined,
): boolean {
  const isTime = row.kind === "handover";
  const figure = (rounds: Rounds): string =>
    rounds.length === 0 ? "failed" : `${number(medianOf(rounds))}${isTime ? " ms" : "/s"}`;
  const ratioOf = (rounds: Rounds): number =>
    rounds.length > 0 && theirs?.length ? medianOf(rounds) / medianOf(theirs) : Number.NaN;
  const ratioText = (rounds: Rounds): string => {
    if (Number.isNaN(ratioOf(rounds))) return "";
    const each = rounds.map(({ value }, round) => value / theirs![round]!.value);
    const range = ` (${Math.min(...each).toFixed(2)}–${Math.max(...each).toFixed(2)})`;
    return ratioOf(rounds).toFixed(2) + (each.length > 1 ? range : "");
  };
  const [required, goal] = row.bounds ?? [];
  const isMet =
    required === undefined ||
    ours
      .slice(0, judged)
      .map(ratioOf)
      .every((ratio) => (isTime ? ratio <= required : ratio >= required));
  const cpu = [...ours, ...(theirs ? [theirs] : [])].map((rounds) =>
    rounds.length === 0 ? "-" : number(medianOf(rounds, "cpuMicroseconds")),
  );
  printRow(
    row.what,
    ...ours.map(figure),
    theirs ? `${peer} ${figure(theirs)}` : "",
    ...ours.map(ratioText),
    `${required ?? ""}${isMet ? "" : ", missed"}`,
    `${goal ?? ""}`,
    cpu.join("; "),
  );
  return isMet;
}
