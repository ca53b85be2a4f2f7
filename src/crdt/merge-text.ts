/**
 * Three-way merge of texts: applies the changes of an edited copy to a text that others have changed since. There are no
 * conflicts: where both inserted text at the same place, both insertions stay, and a change that both made is applied
 * once. Differences are found by lines, then by words within changed lines.
 */
import { crdtLimits } from "./limits.ts";
import { type Splice, splitsSurrogatePair } from "./splices.ts";
import { align, type Alignment, type Budget, spend } from "./token-diff.ts";

/** Replaces the UTF-16 units `from` to `to` of the base by `insert`. */
export type Hunk = { readonly from: number; readonly to: number; readonly insert: string };

/** Splices that apply the changes between `base` and `mine` to `current`. */
export function mergeTexts(base: string, mine: string, current: string): Splice[] {
  const theirs = hunksBetween(base, current);
  let [first, shift] = [0, 0];
  const rebased = hunksBetween(base, mine).map((hunk) => {
    while (first < theirs.length && theirs[first]!.to < hunk.from)
      shift += growthOf(theirs[first++]!);
    let end = first;
    while (end < theirs.length && theirs[end]!.from <= hunk.to) end++;
    const near = theirs.slice(first, end);
    return near.some((their) => sameHunk(hunk, their)) ? [] : rebaseHunk(hunk, near, shift);
  });
  return rebased.toReversed().flat();
}

function growthOf({ from, to, insert }: Hunk): number {
  return insert.length - (to - from);
}

function sameHunk(a: Hunk, b: Hunk): boolean {
  return a.from === b.from && a.to === b.to && a.insert === b.insert;
}

/** Converts a hunk of the base to splices of the current text, last position first, so that none shifts another. */
function rebaseHunk(hunk: Hunk, theirs: readonly Hunk[], shiftBefore: number): Splice[] {
  const splices: Splice[] = [];
  let from = hunk.from;
  /** Offset from positions in the base to positions in the current text, after the hunks so far. */
  let shift = shiftBefore;
  let at: number | undefined;
  for (const their of theirs) {
    if (their.from > hunk.to || (their.from === hunk.to && hunk.from < hunk.to)) break;
    if (their.from > hunk.from) {
      at ??= from + shift;
      if (their.from > from) splices.push(removal(from + shift, their.from - from));
    }
    from = Math.max(from, their.to);
    shift += growthOf(their);
  }
  at ??= from + shift;
  if (hunk.to > from) splices.push(removal(from + shift, hunk.to - from));
  splices.reverse();
  const first = splices.at(-1);
  if (hunk.insert === "") return splices;
  if (first?.at !== at) return [...splices, { at, remove: 0, insert: hunk.insert }];
  return [...splices.slice(0, -1), { ...first, insert: hunk.insert }];
}

function removal(at: number, remove: number): Splice {
  return { at, remove, insert: "" };
}

/** The changes from `base` to `other`, ascending and not adjacent. Past the budget, hunks also span unchanged text. */
export function hunksBetween(
  base: string,
  other: string,
  budget: Budget = { steps: crdtLimits.diffStepsMax },
): Hunk[] {
  if (base === other) return [];
  return splitByLines(base, other, budget)
    .flatMap((lines) => splitByWords(lines, base, budget))
    .flatMap((words) => trimHunk(words, base));
}

/** Replaces the one range that differs: for a single input, which this finds much faster than `hunksBetween`. */
export function spliceBetween(base: string, other: string): Splice {
  const [hunk] = trimHunk({ from: 0, to: base.length, insert: other }, base);
  return {
    at: hunk?.from ?? 0,
    remove: hunk ? hunk.to - hunk.from : 0,
    insert: hunk?.insert ?? "",
  };
}

/** Removes equal text from both ends of a hunk; returns nothing when all of it is equal. */
function trimHunk({ from, to, insert }: Hunk, base: string): Hunk[] {
  const shorter = Math.min(to - from, insert.length);
  let start = 0;
  while (start < shorter && base.charCodeAt(from + start) === insert.charCodeAt(start)) start++;
  if (splitsSurrogatePair(base, from + start) || splitsSurrogatePair(insert, start)) start--;
  let end = 0;
  while (
    end < shorter - start &&
    base.charCodeAt(to - 1 - end) === insert.charCodeAt(insert.length - 1 - end)
  ) {
    end++;
  }
  if (splitsSurrogatePair(base, to - end) || splitsSurrogatePair(insert, insert.length - end))
    end--;
  const hunk = {
    from: from + start,
    to: to - end,
    insert: insert.slice(start, insert.length - end),
  };
  return hunk.from === hunk.to && hunk.insert === "" ? [] : [hunk];
}

/** What splitting a text into lines or words costs. */
const stepsPerLine = 3;
const stepsPerChar = 3;

function splitByLines(base: string, other: string, budget: Budget): Hunk[] {
  const whole = [{ from: 0, to: base.length, insert: other }];
  const [before, after] = [linesOf(base, budget), linesOf(other, budget)];
  if (before === undefined || after === undefined) return whole;
  const alignment = align(before, after, budget);
  return alignment === undefined ? whole : hunksOf(alignment, before, after, 0);
}

function splitByWords(hunk: Hunk, base: string, budget: Budget): Hunk[] {
  const { from, to, insert } = hunk;
  if (from === to || insert === "") return [hunk];
  if (!spend(budget, stepsPerChar * (to - from + insert.length))) return [hunk];
  const [before, after] = [wordsOf(base.slice(from, to)), wordsOf(insert)];
  const alignment = align(before, after, budget);
  return alignment === undefined ? [hunk] : hunksOf(alignment, before, after, from);
}

/** The gaps between aligned tokens. `before` begins at `start` in the base. */
function hunksOf(
  alignment: Alignment,
  before: readonly string[],
  after: readonly string[],
  start: number,
): Hunk[] {
  const hunks: Hunk[] = [];
  let [from, to, next] = [start, start, 0];
  for (let at = 0; at <= before.length; at++) {
    // the ends of the lists are aligned too
    const match = alignment[at] ?? after.length;
    const length = before[at]?.length ?? 0;
    if (match >= 0) {
      if (from < to || next < match)
        hunks.push({ from, to, insert: after.slice(next, match).join("") });
      from = to + length;
      next = match + 1;
    }
    to += length;
  }
  return hunks;
}

function linesOf(text: string, budget: Budget): string[] | undefined {
  const lines: string[] = [];
  for (let from = 0; from < text.length;) {
    if (!spend(budget, stepsPerLine)) return undefined;
    const to = text.indexOf("\n", from) + 1 || text.length;
    lines.push(text.slice(from, to));
    from = to;
  }
  return lines;
}

/** Without the bounds, a run of millions overflows the stack of the regular expression. */
function wordsOf(text: string): string[] {
  return text.match(/[\p{L}\p{N}_]{1,65536}|\s{1,65536}|[^\p{L}\p{N}_\s]/gu) ?? [];
}
