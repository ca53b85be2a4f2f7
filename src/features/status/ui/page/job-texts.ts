import { plural } from "../../../../cli/format.ts";
import { quoteForSh } from "../../../../core/quote-for-sh.ts";

const units = [
  ["week", 604_800_000],
  ["day", 86_400_000],
  ["hour", 3_600_000],
  ["minute", 60_000],
] as const;

/** Uses the largest unit that divides the interval: "every day", but "every 36 hours". */
export function intervalText(everyMs: number): string {
  const [unit, unitMs] = units.find(([, ms]) => everyMs % ms === 0) ?? ["second", 1_000];
  return `every ${everyMs === unitMs ? unit : plural(everyMs / unitMs, unit)}`;
}

export function commandText(words: readonly string[]): string {
  return words.map(quoteForSh).join(" ");
}
