/**
 * Three-way merge of texts: applies the changes of an edited copy to a text that others have changed since. Where both inserted text
 * at the same place, both insertions stay, and a change that both made is applied once. An insertion survives the deletion of the text
 * around it, unless it is routine: a deleted line leaves no indentation or replaced word behind.
 */
import type { Span } from "./diff/align.ts";
import { growthOf, type Hunk, isLineStart } from "./diff/hunks.ts";
import { type Change, type Difference, differenceBetween } from "./diff/text-diff.ts";
import { isWordUnit } from "./diff/tokens.ts";
import type { Splice } from "./splices.ts";

/** One of my changes, those of the others that it touches, and how much their earlier changes have shifted the text. */
export type Meeting = {
  readonly mine: Change;
  readonly theirs: readonly Change[];
  readonly shift: number;
};

/** A replacement must remove this many more units than a routine change, or it is a rival version of the same word. */
const absorbingUnitsMin = 4;

/**
 * Returns the splices that apply the changes between `base` and `mine` to `current`, last position first. Undefined if one side changed
 * text that the other moved, or changed too much to follow.
 */
export function mergeTexts(base: string, mine: string, current: string): Splice[] | undefined {
  return mergeDifferences(base, differenceBetween(base, mine), differenceBetween(base, current));
}

export function mergeDifferences(
  base: string,
  mine: Difference,
  theirs: Difference,
): Splice[] | undefined {
  const own = changesNotIn(mine, theirs);
  if (own.length === 0) return [];
  // Equal changes count here: two people who move one chapter to different places make the same deletion.
  if (changesWithin(base, mine.changes, theirs.unsure)) return undefined;
  if (changesWithin(base, theirs.changes, mine.unsure)) return undefined;
  return rebaseChanges(base, own, theirs.changes);
}

/** Converts changes of the base to splices of the text that the others' changes have made of it, last position first. */
export function rebaseChanges(
  base: string,
  own: readonly Change[],
  others: readonly Change[],
): Splice[] {
  return meetings(own, others)
    .flatMap((meeting) => rebase(base, meeting))
    .toReversed();
}

/**
 * Divides splices, last position first, into two such lists to apply in turn. Yjs puts a replacement after the text that it removes, where
 * somebody else's indentation could come between a word and its new ending. So the white space after that word is replaced afterwards.
 */
export function endingsFirst(text: string, splices: readonly Splice[]): Splice[][] {
  const [first, second]: [Splice[], Splice[]] = [[], []];
  let shift = 0;
  for (const splice of splices.toReversed()) {
    const { at, remove, insert } = splice;
    const replacesSpace = remove === 1 && /\s/.test(text[at]!) && /\s$/.test(insert);
    if (replacesSpace && continuesWord(text, { from: at, to: at, insert })) {
      first.push({ at, remove: 0, insert: insert.slice(0, -1) });
      second.push({ at: at + shift + insert.length - 1, remove, insert: insert.slice(-1) });
    } else first.push(splice);
    shift += insert.length - remove;
  }
  return [first.toReversed(), second.toReversed()].filter(({ length }) => length > 0);
}

/** The changes that only the first side made. */
export function changesNotIn(one: Difference, other: Difference): Change[] {
  const byPlace = new Map(other.changes.map((change) => [change.from, change]));
  return one.changes.filter(({ from, to, insert }) => {
    const same = byPlace.get(from);
    return same?.to !== to || same.insert !== insert;
  });
}

export function meetings(own: readonly Change[], others: readonly Change[]): Meeting[] {
  let [first, shift] = [0, 0];
  return own.map((mine) => {
    while (first < others.length && others[first]!.to < mine.from)
      shift += growthOf(others[first++]!);
    let end = first;
    while (end < others.length && others[end]!.from <= mine.to) end++;
    return { mine, theirs: others.slice(first, end), shift };
  });
}

/** Both lists ascend by their starts. */
function changesWithin(base: string, changes: readonly Change[], spans: readonly Span[]): boolean {
  let at = 0;
  return spans.some((span) => {
    while (at < changes.length && changes[at]!.to < span.from) at++;
    return changes.slice(at, at + 2).some((change) => overlaps(base, span, change));
  });
}

/** True if a hunk changes the span's text. An insertion at its edge does so if it belongs to the span's first line or last word. */
function overlaps(base: string, { from, to }: Span, hunk: Hunk): boolean {
  if (hunk.from < to && hunk.to > from) return true;
  if (hunk.from < hunk.to || from === to) return false;
  if (hunk.from === to) return continuesWord(base, hunk);
  if (hunk.from === from && /^\n\s*$/.test(hunk.insert)) return isRecordStart(base, to);
  const hasLines = isLineStart(base, from) && base.lastIndexOf("\n", to - 1) >= from;
  return hunk.from === from && hasLines && !hunk.insert.endsWith("\n");
}

/** JSON on one line is indented by a line break before each record. */
function isRecordStart(base: string, at: number): boolean {
  return /^[}\]],(?!\s)/.test(base.slice(at - 2, at + 1));
}

function continuesWord(base: string, { from, insert }: Hunk): boolean {
  return isWordUnit(base[from - 1]) && isWordUnit(insert[0]) && !isWordUnit(base[from]);
}

/** True if `inner` is a routine change of text that `outer` removes, so that nothing is left for it to apply to. */
export function absorbs(base: string, outer: Change, inner: Change): boolean {
  if (!inner.isRoutine || inner.from < outer.from || inner.to > outer.to) return false;
  if (inner.from === outer.from && inner.from === inner.to)
    return (
      (isLineStart(base, outer.to) || isRecordStart(base, outer.to)) &&
      outer.insert === "" &&
      overlaps(base, outer, inner)
    );
  const extraUnits = outer.to - outer.from - (inner.to - inner.from);
  const leavesNothing = outer.insert === "" || extraUnits >= absorbingUnitsMin;
  const repeats = !outer.isRoutine && outer.insert.includes(inner.insert);
  return (leavesNothing || repeats) && overlaps(base, outer, inner);
}

/** Converts one of my changes to splices of the current text, first position first. */
function rebase(base: string, { mine, theirs, shift: shiftBefore }: Meeting): Splice[] {
  const splices: Splice[] = [];
  let [from, shift] = [mine.from, shiftBefore];
  let insert = theirs.some((their) => absorbs(base, their, mine)) ? "" : mine.insert;
  /** Removes what is left of my range before a position, and puts my insertion at the first opportunity. */
  const replaceUpTo = (to: number): void => {
    if (to > from || insert !== "")
      splices.push({ at: from + shift, remove: Math.max(0, to - from), insert });
    insert = "";
  };
  for (const their of theirs) {
    const isLater = their.from - mine.from || rankOf(base, their) - rankOf(base, mine);
    if (isLater > 0) replaceUpTo(their.from);
    if (their.insert !== "" && absorbs(base, mine, their))
      splices.push({ at: their.from + shift, remove: their.insert.length, insert: "" });
    from = Math.max(from, their.to);
    shift += growthOf(their);
  }
  replaceUpTo(mine.to);
  return splices;
}

/** Changes that begin at the same place are made in this order, so that each stays with its line or word. */
const ranks = { lines: 0, wordEnding: 1, space: 2, words: 3, lineBreak: 4, replacement: 5 };

/** At equal rank, the change that is already in the text comes first. */
export function rankOf(base: string, hunk: Hunk): number {
  const { from, to, insert } = hunk;
  if (from < to) return ranks.replacement;
  if (isLineStart(base, from) && insert.endsWith("\n")) return ranks.lines;
  if (/^[\r\n]/.test(insert)) return ranks.lineBreak;
  if (continuesWord(base, hunk)) return ranks.wordEnding;
  return /\S/.test(insert) ? ranks.words : ranks.space;
}
