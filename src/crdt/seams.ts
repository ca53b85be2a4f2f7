/**
 * Checks the white space where changes of two sides meet. White space belongs to the text on both sides of it, so once the other side
 * has changed that text, it may join the wrong things. These merges are refused:
 *
 * | Base        | One side     | The other   | As applied    |
 * |-------------|--------------|-------------|---------------|
 * | `a⏎b⏎# c`   | `a b⏎# c`    | `a⏎# c`     | `a # c`       |
 * | `a,b c`     | `a,x b c`    | `ab c`      | `ax b c`      |
 */
import type { Span } from "./diff/align.ts";
import { applyHunks, type Change, growthOf, isLineStart } from "./diff/hunks.ts";
import { runTogether } from "./diff/values.ts";

/** One side's changes, ascending. */
export type Side = readonly Change[];

/** A part of the base in which every word was changed by a side. It extends to the nearest unchanged words. */
export type Meeting = Span & { readonly sides: readonly [Side, Side] };

/** The white space that must come before and after a text, unless there are as many line breaks anyway. */
type Needs = { readonly before: string; readonly after: string };

const contextUnits = 64;
/** A heading, quotation or list item means something only at the start of a line. */
const lineMarkup = /^\s*(?:[#>*+-]+|\d+[.)])(?: |$)/;

/** `kept` are the changes that apply, in order. Undefined if they would join lines or values that no side has joined. */
export function textOfMeeting(
  base: string,
  meeting: Meeting,
  kept: readonly Change[],
): string | undefined {
  if (meeting.sides.some(({ length }) => length === 0)) return applyHunks(base, kept, meeting);
  const [mine, theirs] = meeting.sides.map((changes) => applyHunks(base, changes, meeting));
  if (mine === theirs && kept.length === meeting.sides[1].length) return theirs;
  const ends = needsAtEnds(base, meeting);
  const needs = new Map([0, 1].flatMap((side) => needsOfInsertions(base, meeting, side)));
  let [text, gap, needed, next] = ["", "", ends.before, meeting.from];
  let left = base.slice(Math.max(0, meeting.from - contextUnits), meeting.from);
  const gapFits = (right: string, alsoNeeded: string): boolean =>
    (left === "" || mostBreaks(gap, needed, alsoNeeded) === gap) &&
    (gap !== "" || !runTogether(left, right));
  for (const change of kept) {
    const { from, to, insert } = change;
    const words = insert.trim();
    gap += base.slice(next, from) + spaceAtStart(insert);
    next = Math.max(next, to);
    // A new blank line stays one, even if the other side has joined the lines around it.
    if (isLineStart(base, from) && /^\s*\n$/.test(insert))
      needed = mostBreaks(needed, `\n${insert}`);
    if (words === "") continue;
    const { before, after } = needs.get(change)!;
    if (!gapFits(words, before)) return undefined;
    text += gap + words;
    [left, gap, needed] = [words, spaceAtEnd(insert), after];
  }
  gap += base.slice(next, meeting.to);
  const right = base.slice(meeting.to, meeting.to + contextUnits);
  return gapFits(right, ends.after) ? text + gap : undefined;
}

/** The words around a meeting keep the line breaks that both sides give them. */
function needsAtEnds(base: string, meeting: Meeting): Needs {
  const { sides, to } = meeting;
  const versions = sides.map((changes) => applyHunks(base, changes, meeting));
  const ends = versions.map(spaceAtEnd);
  const startsOwnLine = sides.every((side) => startsLine(base, meeting, to, side.at(-1)));
  return {
    before: fewestBreaks(versions.map(spaceAtStart)),
    after: mostBreaks(fewestBreaks(ends), startsOwnLine && to < base.length ? "\n" : ""),
  };
}

/** An insertion keeps a line break beside it if the other side has put nothing on that line. */
function needsOfInsertions(base: string, meeting: Meeting, side: number): [Change, Needs][] {
  const [changes, others] = [meeting.sides[side]!, meeting.sides[1 - side]!];
  const version = applyHunks(base, changes, meeting);
  const otherStart = spaceAtStart(applyHunks(base, others, meeting));
  let [shift, passed] = [-meeting.from, 0];
  return changes.map((change) => {
    const { from, to, insert } = change;
    const start = from + shift;
    shift += growthOf(change);
    while (passed < others.length && others[passed]!.from < Math.max(to, from + 1)) passed++;
    // Blank lines beside the insertion are not its own, so the other side may delete them.
    const outsideBefore = spaceAtEnd(version.slice(0, start)).replace(/^[^]*\n/, "\n");
    const outsideAfter = spaceAtStart(version.slice(start + insert.length)).replace(/\n[^]*/, "\n");
    const before = outsideBefore + spaceAtStart(insert);
    const after = spaceAtEnd(insert) + (insert.endsWith("\n") ? "" : outsideAfter);
    const last = others[passed - 1];
    const keepsStart =
      (insert.trim() + after).includes("\n") ||
      startsLine(base, meeting, from, last) ||
      (lineMarkup.test(insert) && last?.insert.trim() === "");
    const keepsEnd = from === 0 || (otherStart + before + insert.trim()).includes("\n");
    return [change, { before: keepsStart ? before : "", after: keepsEnd ? after : "" }];
  });
}

/** True if a side has put nothing between the start of a line and a place in a meeting. `last` is its last change up to there. */
function startsLine(base: string, meeting: Meeting, at: number, last: Change | undefined): boolean {
  const hasBreak = (from: number, to: number): boolean =>
    from === 0 || base.slice(from, to).includes("\n");
  if (last === undefined) return hasBreak(meeting.from, at);
  if (hasBreak(Math.max(1, last.to), at) || spaceAtEnd(last.insert).includes("\n")) return true;
  const isBlank = last.insert.trim() === "";
  return isBlank && (last.from === 0 || spaceAtEnd(base.slice(0, last.from)).includes("\n"));
}

/** Of equal ones, these take the first. */
function mostBreaks(...gaps: string[]): string {
  return gaps.reduce((best, gap) => (breaksIn(gap) > breaksIn(best) ? gap : best));
}

function fewestBreaks(gaps: string[]): string {
  return gaps.reduce((best, gap) => (breaksIn(gap) < breaksIn(best) ? gap : best));
}

function breaksIn(text: string): number {
  return text.split("\n").length - 1;
}

function spaceAtStart(text: string): string {
  return text.slice(0, text.length - text.trimStart().length);
}

function spaceAtEnd(text: string): string {
  return text.slice(text.trimEnd().length);
}
