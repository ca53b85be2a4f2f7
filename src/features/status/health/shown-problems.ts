/** Which of a verdict's problems people see. JSON and the metrics have all of them. */
import { sentence } from "../../../cli/format.ts";
import { isFaultMode } from "./fault-mode.ts";
import type { HealthProblem } from "./schema.ts";

export function shownProblems(problems: readonly HealthProblem[] = []): HealthProblem[] {
  return problems.filter((problem) => problem.causedBy === undefined && !isFaultMode(problem));
}

/** The summary of an unhealthy node is its first error. That error is `headline`, of which only the fix remains to be shown. */
export function splitHeadline(verdict: {
  readonly summary?: string;
  readonly problems: readonly HealthProblem[];
}): { headline: HealthProblem | undefined; others: HealthProblem[] } {
  const shown = shownProblems(verdict.problems);
  const headline = shown.find(({ message }) => sentence(message) === verdict.summary);
  return { headline, others: shown.filter((problem) => problem !== headline) };
}
