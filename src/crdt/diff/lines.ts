/**
 * The first step of a comparison finds the lines that are certainly the same in both texts. Those that keep their order divide the
 * texts into small parts. The others were moved, and are blanked out: word by word, a sorted table would look like one with new values.
 */
import { align, type Span } from "./align.ts";
import { longestChain, type Pair, placesOf, uniquePairs } from "./anchors.ts";
import type { Hunk } from "./hunks.ts";
import { blanks, linePattern, type Tokens, tokensOf } from "./tokens.ts";

export type LineDifference = {
  /** The first text with its moved lines blanked out. */
  readonly before: string;
  /** The parts between the lines that stay. Their moved lines are blanked out too. */
  readonly parts: readonly Hunk[];
};

/** A shorter line can be equal by chance, as the last line of a reflowed paragraph is. */
const distinctUnitsMin = 24;
const nearLinesMax = 2;
/** How much text is searched for other copies of short lines. */
const searchedUnitsMax = 64_000_000;
/** So many equal lines in a row count towards the order, though each occurs more than once. With more, they also divide the texts. */
const runLinesMin = { ordering: 3, dividing: 32 };

export function compareLines(first: string, second: string): LineDifference {
  const [a, b] = tokensOf(first, second, linePattern);
  const unique = distinctLines(uniqueLines(a, b), a, first, second);
  // Only long runs count here, so the shortest reach is enough.
  const { matches } = align(a.numbers, b.numbers, Infinity);
  const runs = runLengths(matches);
  const inRuns = Array.from(matches, (y, x) => ({ x, y })).filter(
    ({ x }) => runs[x]! >= runLinesMin.ordering,
  );
  const chain = longestChain([...unique, ...inRuns]);
  const [partners, ordered] = [unique, chain].map(
    (pairs) => new Map(pairs.map(({ x, y }) => [x, y])),
  );
  const strays = unique.filter(({ x, y }) => ordered!.get(x) !== y);
  const moved = withoutCopies(distinctLines(strays, a, first, second), a, b);
  const before = blankOut(
    first,
    a,
    moved.map(({ x }) => x),
    blanks[0],
  );
  const after = blankOut(
    second,
    b,
    moved.map(({ y }) => y),
    blanks[1],
  );

  const parts: Hunk[] = [];
  let [from, next] = [0, 0];
  for (const { x, y } of chain) {
    if (partners!.get(x) !== y && runs[x]! < runLinesMin.dividing) continue;
    parts.push({ from, to: a.starts[x]!, insert: after.slice(next, b.starts[y]) });
    [from, next] = [a.ends[x]!, b.ends[y]!];
  }
  parts.push({ from, to: before.length, insert: after.slice(next) });
  return { before, parts };
}

/**
 * The parts that lines left or came to. With more than two, the lines were sorted, and equal ones between them have moved unnoticed.
 */
export function reordered(before: string, parts: readonly Hunk[]): Span[] {
  const places = parts.filter(({ from, to, insert }) => {
    return before.slice(from, to).includes(blanks[0]) || insert.includes(blanks[1]);
  });
  return places.length > 2 ? [{ from: places[0]!.from, to: places.at(-1)!.to }] : places;
}

/** The lines that occur once in each text. Indentation does not count. */
function uniqueLines(a: Tokens, b: Tokens): Pair[] {
  return uniquePairs(placesOf(a.numbers), placesOf(b.numbers));
}

/** Keeps the lines that are long, next to another of the pairs, or not even a part of any other line. */
function distinctLines(
  pairs: readonly Pair[],
  lines: Tokens,
  first: string,
  second: string,
): Pair[] {
  let searchesLeft = searchedUnitsMax / (first.length + second.length);
  return pairs.filter(({ x }, at) => {
    const line = first.slice(lines.starts[x], lines.ends[x]);
    if (line.length >= distinctUnitsMin) return true;
    if (hasNeighbour(pairs, at)) return true;
    const hasOne = (text: string): boolean => !text.includes(line, text.indexOf(line) + 1);
    return searchesLeft-- > 0 && hasOne(first) && hasOne(second);
  });
}

/** A single line that turns up among new lines is a part of a pasted passage, and the original was changed or deleted. */
function withoutCopies(pairs: readonly Pair[], a: Tokens, b: Tokens): Pair[] {
  const known = new Set(a.numbers);
  return pairs.filter(({ y }, at) => {
    const around = b.numbers.subarray(Math.max(0, y - nearLinesMax), y + nearLinesMax + 1);
    return hasNeighbour(pairs, at) || around.every((line) => known.has(line));
  });
}

function hasNeighbour(pairs: readonly Pair[], at: number): boolean {
  return [-1, 1].some((by) => pairs[at + by]?.x === pairs[at]!.x + by);
}

/** For each line, the length of the run of matches that it belongs to. */
function runLengths(matches: Int32Array): Int32Array {
  const lengths = new Int32Array(matches.length);
  for (let from = 0, to = 1; from < matches.length; from = to++) {
    if (matches[from]! < 0) continue;
    while (matches[to] === matches[to - 1]! + 1) to++;
    lengths.fill(to - from, from, to);
  }
  return lengths;
}

function blankOut(text: string, { starts, ends }: Tokens, lines: number[], blank: string): string {
  let [result, next] = ["", 0];
  for (const line of lines.toSorted((a, b) => a - b)) {
    result += text.slice(next, starts[line]) + blank.repeat(ends[line]! - starts[line]!);
    next = ends[line]!;
  }
  return result + text.slice(next);
}
