import { type Static, Type } from "typebox";
import { Count } from "../../../api/schema.ts";
import { toCoterieError } from "../../../core/errors.ts";
import { FailedLines } from "../../../core/failed-lines.ts";
import { exportLimits } from "./limits.ts";

const problem = { code: Type.String(), message: Type.String(), hint: Type.Optional(Type.String()) };
const count = (description: string) => Type.Integer({ minimum: 0, description });

export const ImportReport = Type.Object(
  {
    written: Count,
    unchanged: count("entries that were here already"),
    skipped: count("entries that the filters exclude"),
    failed: Count,
    removed: count("entries that the end of the file counts, but the file no longer has"),
    errors: Type.Array(Type.Object({ line: Count, lines: Count, ...problem }), {
      description: "the first errors, each with its first line (from 1) and its number of lines",
    }),
    failedLines: Type.Optional(
      Type.String({
        description:
          "the refused lines, such as 3, 7-9, if `errors` does not name them all; at most 50,000 ranges, and only in the last report",
      }),
    ),
    fileError: Type.Optional(
      Type.Object(problem, { description: "the file is truncated, or not an export" }),
    ),
    done: Type.Boolean(),
  },
  { title: "ImportReport" },
);
export type ImportReport = Static<typeof ImportReport>;

export function emptyReport(): ImportReport {
  return { written: 0, unchanged: 0, skipped: 0, failed: 0, removed: 0, errors: [], done: false };
}

/** These stay out of the reports of progress, which are frequent. */
const failedLinesOf = new WeakMap<ImportReport, FailedLines>();

export function addFailure(report: ImportReport, line: number, thrown: unknown): void {
  const error = toCoterieError(thrown);
  const known = report.errors.find(({ message }) => message === error.message);
  report.failed++;
  failedLinesOf.getOrInsertComputed(report, () => new FailedLines()).add(line);
  if (known !== undefined) known.lines++;
  else if (report.errors.length < exportLimits.errorsReported)
    report.errors.push({ line, lines: 1, ...error.toBody() });
}

/** The report as a line of the response. Only the last one names the failed lines. */
export function reportLine(report: ImportReport, done: boolean): string {
  const namesLines = done && report.failed > report.errors.length;
  const failedLines = namesLines ? String(failedLinesOf.get(report)) : undefined;
  return `${JSON.stringify({ ...report, done, failedLines })}\n`;
}
