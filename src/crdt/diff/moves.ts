/**
 * Finds moved passages that are not whole lines, or were also changed: text that is unique in the base, and reappears elsewhere.
 *
 *     hunks    [The committee approved the budget. →]Nobody objected. …[→The committee approved the new budget. ]
 *     result   the span of the first sentence
 */
import type { Span } from "./align.ts";
import { forEachRun, notePlace, type Pair, sampleMask, uniquePairs } from "./anchors.ts";
import { growthOf, type Hunk, isLineStart } from "./hunks.ts";

/** Short runs of units survive changes in the moved text, and long ones are unique in a long text. */
const runLengths = [10, 32];
/** A smaller hunk moves nothing, though it can make its line look like another, as renumbering does. */
const hunkUnitsMin = 8;
const runsMax = 2 ** 17;
/** A passage has so many runs that moved about equally far, which is about 30 letters. A Chinese character counts as three. */
const passageRunsMin = 20;
const passageUnitsMin = 30;
const wideUnitMin = 0x2e80;
/** Runs of one passage are at most this far apart, and the distances that they moved differ by at most this much. */
const gapUnitsMax = 64;
const driftUnitsMax = 16;

/** Only the hunks that `counts` selects can move text. */
export function movedPassages<Each extends Hunk>(
  base: string,
  other: string,
  hunks: readonly Each[],
  counts: (hunk: Each) => boolean,
): Span[] {
  const [removed, inserted]: [Span[], Span[]] = [[], []];
  let shift = 0;
  for (const hunk of hunks) {
    const from = hunk.from + shift;
    if (hunk.to - hunk.from >= hunkUnitsMin && counts(hunk)) removed.push(hunk);
    if (hunk.insert.length >= hunkUnitsMin && counts(hunk))
      inserted.push({ from, to: from + hunk.insert.length });
    shift += growthOf(hunk);
  }
  if (removed.length === 0 || inserted.length === 0) return [];
  const [baseUnits, otherUnits] = [unitsOf(base), unitsOf(other)];
  const units = [...removed, ...inserted].reduce((sum, { from, to }) => sum + to - from, 0);
  const mask = sampleMask(units, runsMax);
  const passages = runLengths.flatMap((length) => {
    const gone = runsIn(baseUnits, removed, length, mask);
    const come = runsIn(otherUnits, inserted, length, mask);
    for (const hash of gone.keys()) if (!come.has(hash)) gone.delete(hash);
    if (gone.size === 0) return [];
    const inBase = new Map<number, number>();
    forEachRun(
      baseUnits,
      length,
      mask,
      (hash, at) => gone.has(hash) && notePlace(inBase, hash, at),
    );
    return passagesOf(base, uniquePairs(inBase, come), length, mask + 1);
  });
  // A record has too few unique runs if it differs from the others only in a number.
  const pasted = new Set(inserted.map(({ from, to }) => other.slice(from, to)));
  const isPasted = ({ from, to }: Span): boolean =>
    to - from >= passageUnitsMin && pasted.has(base.slice(from, to));
  return [...passages, ...removed.filter(isPasted)];
}

/** Returns the lines beside inserted ones that they begin or end with. A moved passage may have landed on either side of such a line. */
export function repeatedNeighbours(base: string, hunks: readonly Hunk[]): Span[] {
  return hunks.flatMap(({ from, to, insert }) => {
    if (from < to || !isLineStart(base, from)) return [];
    const first = insert.slice(0, insert.indexOf("\n") + 1);
    const last = insert.slice(insert.lastIndexOf("\n", insert.length - 2) + 1);
    return [
      ...(first !== "" && base.startsWith(first, from) ? [{ from, to: from + first.length }] : []),
      ...(last.endsWith("\n") && base.endsWith(`\n${last}`, from)
        ? [{ from: from - last.length, to: from }]
        : []),
    ];
  });
}

function unitsOf(text: string): Int32Array {
  return new Int32Array(text.length).map((_, at) => text.charCodeAt(at));
}

/** The places of the runs that overlap the spans. A moved passage can begin with the words that its neighbour begins with. */
function runsIn(
  units: Int32Array,
  spans: readonly Span[],
  length: number,
  mask: number,
): Map<number, number> {
  const places = new Map<number, number>();
  let next = 0;
  for (const span of spans) {
    const from = Math.max(next, span.from - length + 1);
    const around = units.subarray(from, span.to + length - 1);
    forEachRun(around, length, mask, (hash, at) => notePlace(places, hash, from + at));
    next = span.to;
  }
  return places;
}

/** Each pair stands for `sampled` runs. */
function passagesOf(base: string, pairs: readonly Pair[], length: number, sampled: number): Span[] {
  const passages: Span[] = [];
  let [first, runs] = [0, 0];
  for (const [at, { x, y }] of pairs.entries()) {
    runs += base.charCodeAt(x) >= wideUnitMin ? 3 * sampled : sampled;
    const next = pairs[at + 1];
    const continues =
      next !== undefined &&
      next.x - x <= gapUnitsMax * sampled &&
      Math.abs(next.y - next.x - (y - x)) <= driftUnitsMax * sampled;
    if (continues) continue;
    if (runs >= passageRunsMin && at > first)
      passages.push({ from: pairs[first]!.x, to: x + length });
    [first, runs] = [at + 1, 0];
  }
  return passages;
}
