import { type Static, Type } from "typebox";
import { Count } from "../../../../api/schema.ts";
import { toCoterieError } from "../../../../core/errors.ts";
import { FailedLines } from "../../../../core/failed-lines.ts";
import { kvLimits } from "../limits.ts";

/** Progress of an import; `done` in the last line of the response. */
export const ImportProgress = Type.Object(
  {
    lines: Count,
    written: Count,
    failed: Count,
    expired: Type.Optional(Type.Integer({ description: "lines skipped since their time is over" })),
    done: Type.Boolean(),
    errors: Type.Array(Type.Object({ line: Count, code: Type.String(), message: Type.String() }), {
      description: "the first errors, with line numbers from 1",
    }),
    failedLines: Type.Optional(
      Type.String({
        description:
          "the refused lines, such as 3, 7-9, if `errors` does not name them all; at most 50,000 ranges, and only in the last report",
      }),
    ),
    stopped: Type.Optional(Type.String({ description: "why the rest of the input was not read" })),
  },
  { title: "ImportProgress" },
);
export type ImportProgress = Static<typeof ImportProgress>;

/** Counts the lines of an import and keeps its first errors. */
export class ImportStats {
  #lines = 0;
  #written = 0;
  #failed = 0;
  #expired = 0;
  #lastError: unknown;
  readonly #errors: ImportProgress["errors"] = [];
  readonly #failedLines = new FailedLines();

  get lines(): number {
    return this.#lines;
  }

  addLine(): void {
    this.#lines++;
  }

  addExpired(): void {
    this.#expired++;
  }

  addWritten(lines: number): void {
    this.#written += lines;
  }

  /** `lines` failed for the same reason. It is reported once, also if the next lines fail with the same error object. */
  addFailed(line: number, error: unknown, lines = 1): void {
    const { code, message } = toCoterieError(error);
    this.#failed += lines;
    this.#failedLines.add(line);
    if (error === this.#lastError) return;
    this.#lastError = error;
    if (this.#errors.length < kvLimits.importErrorsReported) {
      this.#errors.push({ line, code, message });
    }
  }

  /** @internal The last line of an import that writes each line on its own. */
  resultLine(stopped?: Error): string {
    const namesAll = this.#failed === this.#errors.length;
    return this.#line(true, stopped, namesAll ? undefined : this.#failedLines.toString());
  }

  /** An `ImportProgress` as a line of the response. */
  progressLine(done: boolean, stopped?: Error): string {
    return this.#line(done, stopped);
  }

  #line(done: boolean, stopped?: Error, failedLines?: string): string {
    const progress: ImportProgress = {
      lines: this.#lines,
      written: this.#written,
      failed: this.#failed,
      ...(this.#expired > 0 && { expired: this.#expired }),
      done,
      errors: this.#errors.toSorted((a, b) => a.line - b.line),
      ...(failedLines !== undefined && { failedLines }),
      ...(stopped && { stopped: stopped.message }),
    };
    return `${JSON.stringify(progress)}\n`;
  }
}
