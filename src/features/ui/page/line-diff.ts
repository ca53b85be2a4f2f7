/** The lines in which two texts differ, with a few lines around them. */
import { align } from "../../../crdt/token-diff.ts";

export type DiffLine = {
  /** `first` and `second` are only in that text. A `gap` stands for equal lines that are left out. */
  readonly kind: "first" | "second" | "both" | "gap";
  readonly text: string;
};

const contextLines = 2;
const stepsMax = 10_000_000;

/** Undefined if the texts differ too much. */
export function diffLines(firstText: string, secondText: string): DiffLine[] | undefined {
  const [first, second] = [firstText.split(/\r?\n/), secondText.split(/\r?\n/)];
  const alignment = align(first, second, { steps: stepsMax });
  if (alignment === undefined) return undefined;
  const lines: DiffLine[] = [];
  let next = 0;
  const addSecondUpTo = (end: number): void => {
    for (const text of second.slice(next, end)) lines.push({ kind: "second", text });
    next = end + 1;
  };
  for (const [index, match] of alignment.entries()) {
    if (match >= 0) addSecondUpTo(match);
    lines.push({ kind: match < 0 ? "first" : "both", text: first[index]! });
  }
  addSecondUpTo(second.length);
  return withGaps(lines);
}

function withGaps(lines: readonly DiffLine[]): DiffLine[] {
  const shown: DiffLine[] = [];
  for (const [index, line] of lines.entries()) {
    const around = lines.slice(Math.max(0, index - contextLines), index + contextLines + 1);
    if (around.some(({ kind }) => kind !== "both")) shown.push(line);
    else if (shown.at(-1)?.kind !== "gap") shown.push({ kind: "gap", text: "" });
  }
  return shown;
}
