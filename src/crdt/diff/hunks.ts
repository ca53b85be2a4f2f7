/**
 * Hunks, and where exactly they begin and end. In the examples of this directory, `[a→b]` is a hunk and ⏎ a line break.
 *
 *     hunk      row [1: red⏎row →]2: red⏎
 *     settled   [row 1: red⏎→]row 2: red⏎
 */
import { type Splice, splitsSurrogatePair } from "../splices.ts";
import type { Span } from "./align.ts";

/** Replaces the UTF-16 units `from` to `to` of the base by `insert`. */
export type Hunk = { readonly from: number; readonly to: number; readonly insert: string };

export type Change = Hunk & {
  /** True for a change of white space, and for one that is made in many places, as by search and replace. */
  readonly isRoutine: boolean;
};

/** How far a hunk is widened or moved to reach the start of a line or sentence. */
const contextUnitsMax = 4_096;
const insideEmoji = /(?<=\u200d)|(?=\u200d|\ufe0f|\p{EMod})|(?<=\p{RI})(?=\p{RI})/uy;
const insideNumber = /(?<=\p{Nd})(?=\p{Nd})/uy;
/** The ends of lines, and then those of sentences and records. */
const passageEnds = [/\n$/, /[.!?。！？}\]],? ?$/];

export function growthOf({ from, to, insert }: Hunk): number {
  return insert.length - (to - from);
}

/** Returns a span of the base with ascending hunks applied. */
export function applyHunks(base: string, hunks: readonly Hunk[], { from, to }: Span): string {
  const parts = hunks.map(
    (each, at) => base.slice(hunks[at - 1]?.to ?? from, each.from) + each.insert,
  );
  return parts.join("") + base.slice(hunks.at(-1)?.to ?? from, to);
}

export function isLineStart(text: string, at: number): boolean {
  return at === 0 || text[at - 1] === "\n";
}

/**
 * Removes equal text from both ends of a hunk, and returns nothing if all of it is equal. An emoji stays whole, and so does a number in
 * which digits are replaced.
 */
export function trimLetters(base: string, hunk: Hunk): Hunk[] {
  const cutsEmoji = (text: string, at: number): boolean =>
    splitsSurrogatePair(text, at) || matchesAt(insideEmoji, text, at);
  const trimmed = trim(base, hunk, cutsEmoji);
  if (trimmed.every(({ from, to, insert }) => from === to || insert === "")) return trimmed;
  return trim(base, hunk, (text, at) => cutsEmoji(text, at) || matchesAt(insideNumber, text, at));
}

/** As `trimLetters`, but lines of ordinary length stay whole. */
export function trimLines(base: string, hunk: Hunk): Hunk[] {
  const isPause = (text: string, at: number): boolean => /[\s,]/.test(text[at - 1] ?? " ");
  return trim(base, hunk, (text, at, skipped) => {
    if (skipped < contextUnitsMax) return !isLineStart(text, at);
    return skipped < 2 * contextUnitsMax ? !isPause(text, at) : splitsSurrogatePair(text, at);
  });
}

/** `isBadCut` is also told how many equal units have been given up in the search for a good cut. */
function trim(
  base: string,
  { from, to, insert }: Hunk,
  isBadCut: (text: string, at: number, skipped: number) => boolean,
): Hunk[] {
  const removed = base.slice(from, to);
  if (removed === insert) return [];
  const shorter = Math.min(removed.length, insert.length);
  const isBad = (inRemoved: number, inInsert: number, skipped: number): boolean =>
    isBadCut(removed, inRemoved, skipped) || isBadCut(insert, inInsert, skipped);
  let [start, end] = [0, 0];
  while (start < shorter && removed.charCodeAt(start) === insert.charCodeAt(start)) start++;
  for (let skipped = 0; start > 0 && isBad(start, start, skipped); skipped++) start--;
  const [removedEnd, insertEnd] = [removed.length, insert.length];
  while (
    end < shorter - start &&
    removed.charCodeAt(removedEnd - 1 - end) === insert.charCodeAt(insertEnd - 1 - end)
  )
    end++;
  for (let skipped = 0; end > 0 && isBad(removedEnd - end, insertEnd - end, skipped); skipped++)
    end--;
  return [{ from: from + start, to: to - end, insert: insert.slice(start, insertEnd - end) }];
}

function matchesAt(pattern: RegExp, text: string, at: number): boolean {
  pattern.lastIndex = at;
  return pattern.test(text);
}

/**
 * Among similar lines, one insertion or deletion fits several places, and the search may pick one inside a line. This moves it to
 * whole lines, or else to whole sentences, and joins hunks that touch.
 */
export function settle(base: string, hunks: readonly Hunk[]): Hunk[] {
  const settled: Hunk[] = [];
  for (const [at, found] of hunks.entries()) {
    const last = settled.at(-1);
    const hunk = slide(base, found, last?.to ?? 0, hunks[at + 1]?.from ?? base.length);
    if (last?.to !== hunk.from) settled.push(hunk);
    else settled[settled.length - 1] = { ...last, to: hunk.to, insert: last.insert + hunk.insert };
  }
  return settled;
}

/** Of several good places it takes the last, so that two people's equal edits are equal hunks. */
function slide(base: string, hunk: Hunk, fromMin: number, toMax: number): Hunk {
  const { from, to, insert } = hunk;
  if (from < to && insert !== "") return hunk;
  const text = insert || base.slice(from, to);
  const roomMax = Math.min(text.length, contextUnitsMax);
  let [left, right] = [0, 0];
  while (left < Math.min(roomMax, from - fromMin) && base[from - left - 1] === text.at(-left - 1))
    left++;
  while (right < Math.min(roomMax, toMax - to) && base[to + right] === text[right]) right++;
  if (left + right === 0) return hunk;
  // This has the hunk's text at each of its places.
  const around = base.slice(from - left, from) + text + base.slice(to, to + right);
  const follows = (end: RegExp, whole: string, at: number): boolean =>
    end.test(whole.slice(Math.max(0, at - 3), at) || "\n");
  for (const end of passageEnds) {
    for (let at = left + right; at >= 0; at--) {
      const by = at - left;
      if (follows(end, base, from + by) && follows(end, around, at + text.length))
        return { from: from + by, to: to + by, insert: around.slice(at, at + insert.length) };
    }
  }
  return hunk;
}

/** Takes ascending hunks. */
export function splicesOf(hunks: readonly Hunk[]): Splice[] {
  let shift = 0;
  return hunks.map((hunk) => {
    const splice = { at: hunk.from + shift, remove: hunk.to - hunk.from, insert: hunk.insert };
    shift += growthOf(hunk);
    return splice;
  });
}
