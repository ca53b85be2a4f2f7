/** The lines in which two texts differ, with a few lines around them. */
import { align } from "../../../../crdt/diff/align.ts";

export type DiffLine = {
  /** `first` and `second` are only in that text. A `gap` stands for equal lines that are left out. */
  readonly kind: "first" | "second" | "both" | "gap";
  readonly text: string;
};

const contextLines = 2;
const differingLinesMax = 1_000;

/** Undefined if the texts differ too much. */
export function diffLines(firstText: string, secondText: string): DiffLine[] | undefined {
  const [first, second] = [firstText.split(/\r?\n/), secondText.split(/\r?\n/)];
  const numbers = new Map([...first, ...second].map((line, index) => [line, index]));
  const numbered = (texts: string[]): Int32Array => Int32Array.from(texts, (t) => numbers.get(t)!);
  const { matches } = align(numbered(first), numbered(second));
  const lines: DiffLine[] = [];
  let next = 0;
  const addSecondUpTo = (end: number): void => {
    for (const text of second.slice(next, end)) lines.push({ kind: "second", text });
    next = end + 1;
  };
  for (const [index, match] of matches.entries()) {
    if (match >= 0) addSecondUpTo(match);
    lines.push({ kind: match < 0 ? "first" : "both", text: first[index]! });
  }
  addSecondUpTo(second.length);
  const differing = lines.filter(({ kind }) => kind !== "both").length;
  return differing > differingLinesMax ? undefined : withGaps(lines);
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
