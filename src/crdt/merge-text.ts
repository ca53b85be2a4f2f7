/**
 * Three-way merge of texts: applies the changes of an edited copy to a text that others have changed since. There are no
 * conflicts: where both inserted text at the same place, both insertions stay, and a change that both made is applied
 * once. Differences are found by lines, then by words within changed lines (Myers 1986, package `diff`).
 */
import { diffArrays } from "diff";
import { type Splice, splitsSurrogatePair } from "./splices.ts";

/** Replaces the UTF-16 units `from` to `to` of the base by `insert`. */
type Hunk = { readonly from: number; readonly to: number; readonly insert: string };

/** Splices that apply the changes between `base` and `mine` to `current`. */
export function mergeTexts(base: string, mine: string, current: string): Splice[] {
  const theirs = hunksBetween(base, current);
  return hunksBetween(base, mine)
    .toReversed()
    .filter((hunk) => !theirs.some((their) => sameHunk(hunk, their)))
    .flatMap((hunk) => rebaseHunk(hunk, theirs));
}

function sameHunk(a: Hunk, b: Hunk): boolean {
  return a.from === b.from && a.to === b.to && a.insert === b.insert;
}

/** Converts a hunk of the base to splices of the current text, last position first, so that none shifts another. */
function rebaseHunk(hunk: Hunk, theirs: readonly Hunk[]): Splice[] {
  const splices: Splice[] = [];
  let from = hunk.from;
  /** Offset from positions in the base to positions in the current text, after the hunks so far. */
  let shift = 0;
  let at: number | undefined;
  for (const their of theirs) {
    if (their.from > hunk.to || (their.from === hunk.to && hunk.from < hunk.to)) break;
    if (their.from > hunk.from) {
      at ??= from + shift;
      if (their.from > from) splices.unshift(removal(from + shift, their.from - from));
    }
    from = Math.max(from, their.to);
    shift += their.insert.length - (their.to - their.from);
  }
  at ??= from + shift;
  if (hunk.to > from) splices.unshift(removal(from + shift, hunk.to - from));
  const first = splices.at(-1);
  if (hunk.insert === "") return splices;
  if (first?.at !== at) return [...splices, { at, remove: 0, insert: hunk.insert }];
  return [...splices.slice(0, -1), { ...first, insert: hunk.insert }];
}

function removal(at: number, remove: number): Splice {
  return { at, remove, insert: "" };
}

/** With more changes, the texts are treated as entirely different: the cost grows with the square of the changes. */
const changedLinesMax = 1_000;
const changedWordsMax = 1_000;

/** The changes from `base` to `other`, ascending and not adjacent. */
export function hunksBetween(base: string, other: string): Hunk[] {
  const whole = { from: 0, to: base.length, insert: other };
  return splitHunk(whole, base, linesOf, changedLinesMax)
    .flatMap((lines) => splitHunk(lines, base, wordsOf, changedWordsMax))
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

/** Splits a hunk at equal tokens, or returns it unchanged when there are more than `editsMax` differences. */
function splitHunk(
  { from, to, insert }: Hunk,
  base: string,
  tokensOf: (text: string) => string[],
  editsMax: number,
): Hunk[] {
  const options = { maxEditLength: editsMax };
  const changes = diffArrays(tokensOf(base.slice(from, to)), tokensOf(insert), options);
  if (changes === undefined) return [{ from, to, insert }];
  const hunks: Hunk[] = [];
  let at = from;
  let open: Hunk | undefined;
  for (const { value, added, removed } of changes) {
    const text = value.join("");
    if (added || removed) {
      open ??= { from: at, to: at, insert: "" };
      if (removed) at += text.length;
      open = { from: open.from, to: at, insert: added ? open.insert + text : open.insert };
      continue;
    }
    if (open !== undefined) hunks.push(open);
    open = undefined;
    at += text.length;
  }
  if (open !== undefined) hunks.push(open);
  return hunks;
}

function linesOf(text: string): string[] {
  return text.split(/(?<=\n)/);
}

function wordsOf(text: string): string[] {
  return text.match(/[\p{L}\p{N}_]+|\s+|[^\p{L}\p{N}_\s]/gu) ?? [];
}
