/** Finds out when the operations of a history took place, for the picture. Histories have an order, and no times. */
import { clientsOf } from "../../judge/checkers/clients.ts";
import { citedLines } from "../../judge/checkers/contradiction.ts";
import {
  type Operation,
  operationLabel,
  operationText,
  parseHistory,
} from "../../judge/checkers/history.ts";
import { hasSucceeded } from "../../judge/checkers/inconclusive.ts";

/** The size of the history at a time. */
export type HistorySize = { readonly atMs: number; readonly bytes: number };

export type OperationSpan = {
  readonly process: string;
  /** See `clientsOf`. */
  readonly client: string;
  readonly name: string;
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
  nodes = 0,
  operations: readonly Operation[] = parseHistory(history),
): OperationSpan[] {
  const times = lineTimes(history, sizes);
  const endMs = sizes.at(-1)?.atMs ?? 0;
  const wrong = new Set(problems.flatMap(citedLines));
  const goesOnAtMs = new Map<string, number>();
  const clients = clientsOf(operations, nodes);
  const spans = operations.toReversed().map((operation): OperationSpan => {
    const { process, name, outcome, startedAt, endedAt } = operation;
    const fromMs = times[startedAt - 1] ?? endMs;
    const toMs = times[(operation.gaveUpAt ?? endedAt) - 1] ?? goesOnAtMs.get(process) ?? endMs;
    goesOnAtMs.set(process, fromMs);
    return {
      process,
      client: clients.get(process)!,
      name,
      label: operationLabel(operation),
      text: operationText(operation),
      outcome: hasSucceeded(operation) ? "ok" : outcome,
      isWrong: wrong.has(startedAt),
      fromMs,
      toMs,
    };
  });
  return spans.toReversed();
}

/** Of each line, evenly between two looks at the file. */
export function lineTimes(history: string, sizes: readonly HistorySize[]): number[] {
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
