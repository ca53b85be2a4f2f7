/**
 * The first step of a comparison finds the lines that are certainly the same in both texts. Those that keep their order divide the
 * texts into small parts. The others were moved, and are blanked out: word by word, a sorted table would look like one with new values.
 *
 *     lines    A B C D E   and   B C2 D E A
 *     parts    [▒→] B [C→C2] D E [→░], where ▒ and ░ hide the moved line A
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
/** A line this close to a new one may belong to a paste. */
const nearLinesMax = 2;
/** How much text is searched for other copies of short lines. */
const searchedUnitsMax = 64_000_000;
/** So many equal lines in a row count towards the order, though each occurs more than once. With more, they also divide the texts. */
const runLinesMin = { ordering: 3, dividing: 32 };

export function compareLines(first: string, second: string): LineDifference {
  const [a, b] = tokensOf(first, second, linePattern);
  const { unique, movedOf } = pairLines(first, second, a, b);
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
  const moved = movedOf(unique.filter(({ x, y }) => ordered!.get(x) !== y));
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

/**
 * Pairs the lines that occur once in each text, apart from their indentation, unless they may be equal by chance. `movedOf` takes those
 * that are out of order, and leaves out any that may be a pasted copy of a line which was then changed.
 */
function pairLines(
  first: string,
  second: string,
  a: Tokens,
  b: Tokens,
): { unique: Pair[]; movedOf: (strays: readonly Pair[]) => Pair[] } {
  const known = placesOf(a.numbers);
  let searchesLeft = searchedUnitsMax / (first.length + second.length);
  const isDistinct = ({ x }: Pair): boolean => {
    const line = first.slice(a.starts[x], a.ends[x]);
    const hasOne = (text: string): boolean => !text.includes(line, text.indexOf(line) + 1);
    return (
      line.length >= distinctUnitsMin || (searchesLeft-- > 0 && hasOne(first) && hasOne(second))
    );
  };
  const isAmongOld = ({ y }: Pair): boolean =>
    b.numbers
      .subarray(Math.max(0, y - nearLinesMax), y + nearLinesMax + 1)
      .every((line) => known.has(line));
  /** True if a line has kept a neighbour, or was sorted along with one. */
  const hasCompany = (pair: Pair, at: number, pairs: readonly Pair[]): boolean =>
    [-1, 1].some((by) => {
      const next = pairs[at + by];
      return next?.x === pair.x + by && (next.y === pair.y + by || isAmongOld(pair));
    });
  return {
    unique: uniquePairs(known, placesOf(b.numbers)).filter(
      (pair, at, pairs) => hasCompany(pair, at, pairs) || isDistinct(pair),
    ),
    movedOf: (strays) =>
      strays.filter(
        (pair, at) => hasCompany(pair, at, strays) || (isAmongOld(pair) && isDistinct(pair)),
      ),
  };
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
