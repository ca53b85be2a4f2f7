/**
 * The fewest differences are not always the edits that somebody made. Beside a pasted or deleted passage, the words of a changed line
 * also match words in that passage. So the surroundings of each large difference are aligned again, by an edit distance with affine
 * gaps (Gotoh 1982) that prefers few differences, whole lines and rare words.
 *
 *     before   row [→7: is red⏎row ]1: [is→was] red⏎
 *     after    [→row 7: is red⏎]row 1: [is→was] red⏎
 */
import type { Span } from "./align.ts";
import { placesOf } from "./anchors.ts";
import type { Tokens } from "./tokens.ts";

/** The cells of the distance table that are left for one comparison. Without them, the first alignment stands. */
export type Budget = { cells: number };

/** A difference is large if it has so many tokens, or spans lines. */
const largeTokensMin = 16;
/** The matches on each side of it that are aligned again: twice its size, or as many as the cells allow. */
const margin = { tokensMin: 32, cellsMax: [500_000, 50_000] };
/** A smaller difference seldom has a whole line by chance. */
const chanceTokensMin = 128;

const costs = {
  token: 2,
  /** A token that each side has once, such as a row's number. */
  rareToken: 8,
  /** Less than a removal and an insertion, so that one unchanged word between two differences stays matched. */
  gap: 2,
  /** Once for a gap that takes in a line break while the other text is in the middle of a line. */
  crossing: 10,
  /** Once for a gap of several lines, for each doubling of the difference. The longer a paste is, the more it matches by chance. */
  passage: 2,
  /** A match that starts a line in only one of the texts. */
  reflow: 3,
  /** The same after a gap within the line, such as a word that was typed in front. */
  shifted: 1,
};
/** A gap only moves on to later states. */
const states = { matched: 0, inGap: 1, inPassage: 2, crossed: 3 };
const stateCount = 4;
/** A step advances in the first text, the second, or both. */
const steps = { first: 1, second: 2, both: 3 };
const unreachable = 2 ** 29;

export function realign(a: Tokens, b: Tokens, matches: Int32Array, budget: Budget): void {
  for (const [xs, ys] of affordableRegions(a, b, matches, budget)) {
    const cells = cellsOf(xs, ys);
    if (cells > budget.cells) continue;
    budget.cells -= cells;
    const sides = [sideOf(a, xs, b, ys), sideOf(b, ys, a, xs)] as const;
    if (isReflowed(a, b, matches, xs)) for (const { startsLine } of sides) startsLine.fill(0);
    const ways = cheapestWays(...sides);
    matches.fill(-1, xs.from, xs.to);
    let [x, y, state] = [xs.to - xs.from, ys.to - ys.from, ways.at(-1)!];
    for (const width = y + 1; x + y > 0;) {
      const way = ways[stateCount * (x * width + y) + state]!;
      if (way & steps.first) x--;
      if (way & steps.second) y--;
      if (state === states.matched) matches[xs.from + x] = ys.from + y;
      state = way >> 2;
    }
  }
}

/** The regions with the widest margins that fit the budget. */
function affordableRegions(
  a: Tokens,
  b: Tokens,
  matches: Int32Array,
  budget: Budget,
): [Span, Span][] {
  for (const cellsMax of margin.cellsMax) {
    const regions = regionsOf(a, b, matches, cellsMax);
    if (regions.reduce((sum, region) => sum + cellsOf(...region), 0) <= budget.cells)
      return regions;
  }
  return regionsOf(a, b, matches, 0);
}

function cellsOf(xs: Span, ys: Span): number {
  return (xs.to - xs.from + 1) * (ys.to - ys.from + 1);
}

/** The tokens around the large differences. */
function regionsOf(a: Tokens, b: Tokens, matches: Int32Array, cellsMax: number): [Span, Span][] {
  const matched = [-1];
  for (let x = 0; x < matches.length; x++) if (matches[x]! >= 0) matched.push(x);
  const last = matched.push(matches.length) - 1;
  const between = (from: number, to: number): [Span, Span] => [
    { from: matched[from]! + 1, to: matched[to]! },
    { from: (matches[matched[from]!] ?? -1) + 1, to: matches[matched[to]!] ?? b.numbers.length },
  ];
  const regions: Span[] = [];
  for (let at = 0; at < last; at++) {
    const [x, next] = [matched[at]!, matched[at + 1]!];
    if (next === x + 1 && matches[next] === matches[x]! + 1) continue;
    const [xs, ys] = between(at, at + 1);
    if (!isLarge(a, xs) && !isLarge(b, ys)) continue;
    const size = xs.to - xs.from + ys.to - ys.from;
    const tokens = Math.max(margin.tokensMin, Math.min(2 * size, Math.floor(cellsMax / size)));
    let [from, to] = [Math.max(0, at - tokens), Math.min(last, at + 1 + tokens)];
    while (from < (regions.at(-1)?.to ?? 0)) {
      const earlier = regions.pop()!;
      [from, to] = [Math.min(from, earlier.from), Math.max(to, earlier.to)];
    }
    regions.push({ from, to });
  }
  return regions.map(({ from, to }) => between(from, to));
}

function isLarge({ startsLine }: Tokens, { from, to }: Span): boolean {
  if (to - from >= largeTokensMin) return true;
  return to - from > 1 && startsLine.subarray(from + 1, to + 1).includes(1);
}

/** True if a line break between unchanged words has come or gone. Then lines say nothing about the edits. */
function isReflowed(a: Tokens, b: Tokens, matches: Int32Array, { from, to }: Span): boolean {
  for (let x = from + 2; x < to - 1; x++) {
    const y = matches[x]!;
    const isInRun = y > 1 && [-2, -1, 1].every((by) => matches[x + by] === y + by);
    if (isInRun && a.startsLine[x] !== b.startsLine[y]) return true;
  }
  return false;
}

/** The tokens of one text in a region. `startsLine` has one more, for what follows. */
type Side = Pick<Tokens, "numbers" | "startsLine"> & { readonly weights: Int32Array };

function sideOf(own: Tokens, span: Span, other: Tokens, otherSpan: Span): Side {
  const numbers = own.numbers.subarray(span.from, span.to);
  const [here, there] = [
    placesOf(numbers),
    placesOf(other.numbers.subarray(otherSpan.from, otherSpan.to)),
  ];
  const isRare = (number: number): boolean =>
    here.get(number)! >= 0 && (there.get(number) ?? -1) >= 0;
  const weights = numbers.map((number) => (isRare(number) ? costs.rareToken : costs.token));
  return { numbers, weights, startsLine: own.startsLine.slice(span.from, span.to + 1) };
}

/** For each cell and state, the last step of the cheapest way there, and above its two bits the state before. Then the final state. */
function cheapestWays(a: Side, b: Side): Uint8Array {
  const width = b.numbers.length + 1;
  const ways = new Uint8Array(stateCount * (a.numbers.length + 1) * width + 1);
  const tolls = tollsOf(Math.abs(a.numbers.length - b.numbers.length));
  let [above, row] = [new Int32Array(stateCount * width), new Int32Array(stateCount * width)];
  let [x, y] = [0, 0];
  const offer = (state: number, cost: number, way: number): void => {
    if (cost >= row[stateCount * y + state]!) return;
    row[stateCount * y + state] = cost;
    ways[stateCount * (x * width + y) + state] = way;
  };
  const skip = (source: Int32Array, at: number, step: number, cost: number, gap: number): void => {
    for (let state = 0; state < stateCount; state++) {
      const isFirstLine = state === states.matched && gap === states.inPassage;
      const next = isFirstLine ? states.inGap : Math.max(state, gap);
      const toll = tolls[next]! - tolls[state]!;
      offer(next, source[stateCount * at + state]! + cost + toll, step | (state << 2));
    }
  };
  for (; x <= a.numbers.length; x++) {
    [above, row] = [row, above.fill(unreachable)];
    if (x === 0) row[states.matched] = 0;
    for (y = 0; y < width; y++) {
      if (x > 0) skip(above, y, steps.first, a.weights[x - 1]!, gapOver(a, x - 1, b, y));
      if (y > 0) skip(row, y - 1, steps.second, b.weights[y - 1]!, gapOver(b, y - 1, a, x));
      if (x === 0 || y === 0) continue;
      const isUneven = a.startsLine[x - 1] !== b.startsLine[y - 1];
      const gap = isUneven ? states.crossed : states.inGap;
      skip(above, y - 1, steps.both, a.weights[x - 1]! + b.weights[y - 1]!, gap);
      if (a.numbers[x - 1] !== b.numbers[y - 1]) continue;
      for (let state = 0; state < stateCount; state++) {
        const uneven = state === states.inGap ? costs.shifted : costs.reflow;
        const cost = above[stateCount * (y - 1) + state]! + (isUneven ? uneven : 0);
        offer(states.matched, cost, steps.both | (state << 2));
      }
    }
  }
  const ends = row.subarray(-stateCount);
  ways[ways.length - 1] = ends.indexOf(Math.min(...ends));
  return ways;
}

/** What a gap has cost in each state besides its tokens, if one text has so many more tokens than the other. */
function tollsOf(surplus: number): number[] {
  const doublings = 32 - Math.clz32(surplus / chanceTokensMin);
  const passage = costs.gap + costs.passage * doublings;
  return [0, costs.gap, passage, passage + costs.crossing];
}

/** The least state of a gap that takes in a token of one text, while the other text is at `otherAt`. */
function gapOver(own: Side, at: number, other: Side, otherAt: number): number {
  if (own.startsLine[at] === 0) return states.inGap;
  return other.startsLine[otherAt] === 0 ? states.crossed : states.inPassage;
}
