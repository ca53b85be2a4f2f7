/**
 * Aligns two lists of tokens, such as lines or words. Myers' search (1986) finds the fewest differences, but its cost grows with their
 * square. So it looks only a fixed number of differences ahead. Lists with more are cut at anchors, as in patience diff, and
 * lists without anchors are searched window by window. The time is about linear, and every machine gets the same result.
 *
 *     lists     a b c d   and   a c x d
 *     matches   0, -1, 1, 3
 */
import { crdtLimits } from "../limits.ts";
import { longestChain, sharedPlaces } from "./anchors.ts";

/** From the first index up to the second. */
export type Span = { readonly from: number; readonly to: number };

export type Alignment = {
  /** For each token of the first list, its index in the second, or -1 if it was removed. */
  readonly matches: Int32Array;
  /** The parts of the first list where the search lost its way, so that their matches are guesses. */
  readonly guessed: readonly Span[];
};

const { diffReachMin, diffReachMax, diffStepsMax } = crdtLimits;
const anchorDepthMax = 4;
/** The anchors must beat the search by so many, since a few can be words that moved. */
const anchorsMin = 3;
/** A shorter run of matches between two differences may be a coincidence. */
const chanceTokensMax = 8;

/**
 * How far a path gets in the first list, or -1 if it leaves a list. `cell` finds a path by its number of edits and by how many of
 * them are removals.
 */
const furthest = new Int32Array(cell(diffReachMax + 1, 0));

/** Equal tokens have equal numbers. `workload` is the size of the whole comparison, if these lists are only a part of it. */
export function align(
  before: Int32Array,
  after: Int32Array,
  workload = before.length + after.length,
): Alignment {
  const reach = Math.max(diffReachMin, Math.min(diffReachMax, Math.floor(diffStepsMax / workload)));
  const aligner = new Aligner(before, after, reach);
  aligner.alignPart({ from: 0, to: before.length }, { from: 0, to: after.length }, 0);
  aligner.joinRuns();
  return aligner;
}

/** The end of a path: `edits` removals and insertions lead to the indexes `x` and `y`. */
type Path = {
  readonly edits: number;
  readonly removals: number;
  readonly x: number;
  readonly y: number;
};

class Aligner implements Alignment {
  readonly matches: Int32Array;
  readonly guessed: Span[] = [];
  readonly #before: Int32Array;
  readonly #after: Int32Array;
  readonly #reach: number;

  constructor(before: Int32Array, after: Int32Array, reach: number) {
    this.matches = new Int32Array(before.length).fill(-1);
    this.#before = before;
    this.#after = after;
    this.#reach = reach;
  }

  alignPart(wholeA: Span, wholeB: Span, depth: number): void {
    const [a, b] = this.#matchEnds(wholeA, wholeB);
    if (a.from === a.to || b.from === b.to) return;
    const path = this.#search(a, b);
    const isFound = path.x === a.to && path.y === b.to;
    if (isFound) this.#follow(a, b, path, path.edits);
    if (isFound && path.edits <= diffReachMin) return;
    const [listA, listB] = [
      this.#before.subarray(a.from, a.to),
      this.#after.subarray(b.from, b.to),
    ];
    const shared = depth < anchorDepthMax ? sharedPlaces(listA, listB) : [];
    const anchors = longestChain(shared);
    // Among similar records, the fewest differences can pair each record with its neighbour.
    const onPath = shared.filter(({ x, y }) => this.matches[a.from + x] === b.from + y);
    if (anchors.length < longestChain(onPath).length + anchorsMin)
      return isFound ? undefined : this.#alignByWindows(a, b);
    this.matches.fill(-1, a.from, a.to);
    let [x, y] = [a.from, b.from];
    for (const anchor of anchors) {
      const [toX, toY] = [a.from + anchor.x, b.from + anchor.y];
      this.alignPart({ from: x, to: toX }, { from: y, to: toY }, depth + 1);
      this.matches[toX] = toY;
      [x, y] = [toX + 1, toY + 1];
    }
    this.alignPart({ from: x, to: a.to }, { from: y, to: b.to }, depth + 1);
  }

  /**
   * The search takes the first match that it finds, so the start of unchanged text can match words inside the difference before it.
   * This moves such a run next to the run after it, which leaves one difference in place of two.
   */
  joinRuns(): void {
    const { matches } = this;
    for (let x = matches.length, y = this.#after.length; x > 0;) {
      let to = x;
      while (to > 0 && matches[to - 1]! < 0) to--;
      if (to === 0) return;
      let from = to - 1;
      while (from > 0 && matches[from - 1]! >= 0 && matches[from - 1] === matches[from]! - 1)
        from--;
      const length = to - from;
      const isBetween = from > 0 || matches[from]! > 0;
      if (
        isBetween &&
        length <= chanceTokensMax &&
        this.#areEqual(x - length, y - length, length)
      ) {
        matches.fill(-1, from, to);
        for (let left = length; left > 0; left--) matches[--x] = --y;
      } else [x, y] = [from, matches[from]!];
    }
  }

  #areEqual(x: number, y: number, length: number): boolean {
    for (let at = 0; at < length; at++)
      if (this.#before[x + at] !== this.#after[y + at]) return false;
    return true;
  }

  /** Matches the equal tokens at both ends, and returns the parts between them. */
  #matchEnds(a: Span, b: Span): [Span, Span] {
    const [before, after] = [this.#before, this.#after];
    let [x, y, endX, endY] = [a.from, b.from, a.to, b.to];
    while (x < endX && y < endY && before[x] === after[y]) this.matches[x++] = y++;
    while (x < endX && y < endY && before[endX - 1] === after[endY - 1])
      this.matches[--endX] = --endY;
    return [
      { from: x, to: endX },
      { from: y, to: endY },
    ];
  }

  /** Keeps the first half of each window's best path, since the second half was chosen without seeing what follows. */
  #alignByWindows(wholeA: Span, wholeB: Span): void {
    let [a, b] = [wholeA, wholeB];
    let isLost = false;
    while (a.from < a.to && b.from < b.to) {
      const path = this.#search(a, b);
      const isLast = path.x === a.to && path.y === b.to;
      const matched = path.x - a.from - path.removals;
      isLost ||= !isLast && 4 * matched < path.edits;
      const [x, y] = this.#follow(a, b, path, isLast ? path.edits : path.edits >> 1);
      [a, b] = [
        { from: x, to: a.to },
        { from: y, to: b.to },
      ];
    }
    // A short part beside a long one is a paste or a deletion, which `realign` looks at again.
    const shorter = Math.min(wholeA.to - wholeA.from, wholeB.to - wholeB.from);
    if (!isLost || shorter <= diffReachMax) return;
    const inFirst = new Set(this.#before.subarray(wholeA.from, wholeA.to));
    const isRelated = this.#after
      .subarray(wholeB.from, wholeB.to)
      .some((each) => inFirst.has(each));
    if (isRelated) this.guessed.push(wholeA);
  }

  /** Returns the shortest path to the end of both parts, or else the one that gets furthest. */
  #search(a: Span, b: Span): Path {
    const [before, after] = [this.#before, this.#after];
    for (let edits = 0; edits <= this.#reach; edits++) {
      for (let removals = 0; removals <= edits; removals++) {
        let x = startOf(a, b, edits, removals);
        let y = x + offsetOf(a, b, edits, removals);
        if (x >= 0) for (; x < a.to && y < b.to && before[x] === after[y]; y++) x++;
        furthest[cell(edits, removals)] = x;
        if (x === a.to && y === b.to) return { edits, removals, x, y };
      }
    }
    return bestPath(a, b, this.#reach);
  }

  /** Records the matches along the first `editsKept` edits of the last search's path, and returns where they end. */
  #follow(a: Span, b: Span, path: Path, editsKept: number): [number, number] {
    let end: [number, number] | undefined;
    for (let { edits, removals } = path; edits >= 0; edits--) {
      const [from, to] = [startOf(a, b, edits, removals), furthest[cell(edits, removals)]!];
      const offset = offsetOf(a, b, edits, removals);
      if (edits <= editsKept) {
        end ??= [to, to + offset];
        for (let x = from; x < to; x++) this.matches[x] = x + offset;
      }
      if (removals === edits || furthest[cell(edits - 1, removals)] !== from) removals--;
    }
    return end!;
  }
}

function cell(edits: number, removals: number): number {
  return ((edits * (edits + 1)) >> 1) + removals;
}

/** The index in the second list, less the index in the first. */
function offsetOf(a: Span, b: Span, edits: number, removals: number): number {
  return b.from - a.from + edits - 2 * removals;
}

/** Where a path is in the first list after its last edit, or -1 if neither an insertion nor a removal leads there. */
function startOf(a: Span, b: Span, edits: number, removals: number): number {
  if (edits === 0) return a.from;
  const inserted = removals < edits ? furthest[cell(edits - 1, removals)]! : -1;
  const removed = removals > 0 ? furthest[cell(edits - 1, removals - 1)]! : -1;
  return Math.max(
    inserted + offsetOf(a, b, edits, removals) <= b.to ? inserted : -1,
    removed >= 0 && removed < a.to ? removed + 1 : -1,
  );
}

/** Of equally long paths, the best leaves parts of the most similar lengths. */
function bestPath(a: Span, b: Span, edits: number): Path {
  const imbalance = ({ x, y }: Path): number => Math.abs(a.to - x - (b.to - y));
  let best: Path | undefined;
  for (let removals = 0; removals <= edits; removals++) {
    const x = furthest[cell(edits, removals)]!;
    if (x < 0) continue;
    const path = { edits, removals, x, y: x + offsetOf(a, b, edits, removals) };
    best ??= path;
    if ((path.x + path.y - best.x - best.y || imbalance(best) - imbalance(path)) > 0) best = path;
  }
  return best!;
}
