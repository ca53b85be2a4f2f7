/** The text of a contradiction: a headline, then one operation per line. */
import { type Operation, operationText } from "./history.ts";

/** An operation and its part in the contradiction. The note must not quote the user's values. */
export type Citation = { readonly operation: Operation; readonly note: string };

export function cite(operation: Operation | undefined, note = ""): Citation[] {
  return operation === undefined ? [] : [{ operation, note }];
}

/** Cites a write that cannot be the source of a value, because it failed or began too late. */
export function citeImpossibleWrite(write: Operation | undefined): Citation[] {
  if (write?.outcome !== "fail") return cite(write, "began only afterwards");
  return cite(write, 'ended with "fail"; if it may have taken effect, its outcome is "info"');
}

export function contradictionText(headline: string, ...citations: Citation[][]): string {
  const lines = citations
    .flat()
    .toSorted((a, b) => a.operation.startedAt - b.operation.startedAt)
    .map(({ operation, note }) => `  ${operationText(operation)}${note === "" ? "" : `: ${note}`}`);
  return [headline, ...lines].join("\n");
}

/** The lines of the history on which the cited operations begin. */
export function citedLines(problem: string): number[] {
  const found = problem.matchAll(/^ *process .*\((?:line|event)s? (\d+)/gm);
  return [...found].map(([, line]) => Number(line));
}
