/** Finds out when the operations of a history took place, for the picture. Histories have an order, and no times. */
import { type Operation, operationText, parseHistory } from "../checkers/history.ts";

/** The size of the history at a time. */
export type HistorySize = { readonly atMs: number; readonly bytes: number };

export type OperationSpan = {
  readonly process: string;
  /** Such as `write 3`. */
  readonly label: string;
  readonly text: string;
  readonly outcome: Operation["outcome"];
  /** True if it is part of a contradiction. */
  readonly isWrong: boolean;
  readonly fromMs: number;
  /** Without an outcome, when its client went on. */
  readonly toMs: number;
};

/** `problems` are those that the checkers found. */
export function operationSpans(
  history: string,
  sizes: readonly HistorySize[],
  problems: readonly string[],
): OperationSpan[] {
  const times = lineTimes(history, sizes);
  const endMs = sizes.at(-1)?.atMs ?? 0;
  const wrong = new Set(problems.flatMap(linesNamedIn));
  const goesOnAtMs = new Map<string, number>();
  const spans = parseHistory(history)
    .toReversed()
    .map((operation): OperationSpan => {
      const { process, name, input, output, outcome, startedAt, endedAt } = operation;
      const value = name === "read" ? output : input;
      const fromMs = times[startedAt - 1] ?? endMs;
      const toMs = times[endedAt - 1] ?? goesOnAtMs.get(process) ?? endMs;
      goesOnAtMs.set(process, fromMs);
      return {
        process,
        label: value === undefined ? name : `${name} ${JSON.stringify(value)}`,
        text: operationText(operation),
        outcome,
        isWrong: wrong.has(startedAt),
        fromMs,
        toMs,
      };
    });
  return spans.toReversed();
}

/** Where the operations begin that a problem names by `operationText`. */
function linesNamedIn(problem: string): number[] {
  return [...problem.matchAll(/\((?:line|event)s? (\d+)/g)].map(([, line]) => Number(line));
}

/** Of each line, evenly between two looks at the file. */
function lineTimes(history: string, sizes: readonly HistorySize[]): number[] {
  let bytes = 0;
  let next = 0;
  return history.split("\n").map((line) => {
    bytes += Buffer.byteLength(line) + 1;
    while (next < sizes.length - 1 && sizes[next]!.bytes < bytes) next++;
    const after = sizes[next];
    const before = sizes[next - 1];
    if (after === undefined || before === undefined) return after?.atMs ?? 0;
    const share = Math.min(1, (bytes - before.bytes) / Math.max(1, after.bytes - before.bytes));
    return Math.round(before.atMs + share * (after.atMs - before.atMs));
  });
}
