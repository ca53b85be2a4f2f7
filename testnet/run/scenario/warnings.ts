/** A warning names behaviour that is hardly intended, but that a correct program may show. It fails only a strict run. */
import type { CheckResult } from "./check-result.ts";

export const strictHelp = "fail if there is a warning";

export const warningText = (warning: string): string => `warning: ${warning}`;

/** Turns the warnings of a check that has not failed otherwise into its failure. */
export function failOnWarnings(result: CheckResult): CheckResult {
  const { ok, inconclusive, warnings = [] } = result;
  if (warnings.length === 0 || (!ok && !inconclusive)) return result;
  return { ok: false, seen: warnings.map(warningText).join("\n"), warnings };
}

export function warningsOf(steps: readonly CheckResult[]): string[] {
  return [...new Set(steps.flatMap(({ warnings = [] }) => warnings))];
}

/** Leaves out the warnings that are already shown as a failure. */
export function otherWarningsOf(steps: readonly CheckResult[]): string[] {
  return warningsOf(steps).filter((warning) => !steps.some(({ seen }) => seen.includes(warning)));
}
