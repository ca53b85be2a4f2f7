/**
 * Three-way merge of texts. A change that both sides made is applied once. Where both changed one value, or one changed text that the
 * other deleted, there is no merge. A routine change is the exception: a deleted line leaves no indentation or replaced word behind.
 */
import type { Span } from "./diff/align.ts";
import { applyHunks, type Change, type Hunk, isLineStart, trimLetters } from "./diff/hunks.ts";
import { type Difference, differenceBetween } from "./diff/text-diff.ts";
import { type Meeting, type Side, textOfMeeting } from "./seams.ts";

export type Merge = {
  /** It means nothing if there are clashes. */
  readonly text: string;
  /** The parts of the base in which the changes of the two sides do not fit together. */
  readonly clashes: readonly Span[];
};

type MergeOptions = {
  /** True if `current` certainly lacks my insertions, so equal ones are another author's. */
  readonly isNew?: boolean;
  /** True if whole lines that both sides insert at one place clash, as do their deletions of the same text. */
  readonly areLinesRivals?: boolean;
  /** True if my edits were typed in an editor. Insertions at one place then both apply, as they do in Yjs. */
  readonly isTyped?: boolean;
};

/** A replacement must remove this many more units than a routine change, or it is a rival version of the same word. */
const absorbingUnitsMin = 4;

/** Applies the changes between `base` and `mine` to `current`. Undefined if they clash, or if one side changed text that is unsure. */
export function mergeTexts(
  base: string,
  mine: string,
  current: string,
  options: MergeOptions = {},
): string | undefined {
  if (current === base) return mine;
  if (mine === base) return current;
  const [own, others] = [differenceBetween(base, mine), differenceBetween(base, current)];
  const merged = mergeDifferences(base, own, others, options);
  return merged?.clashes.length === 0 ? merged.text : undefined;
}

export function mergeDifferences(
  base: string,
  mine: Difference,
  theirs: Difference,
  options: MergeOptions = {},
): Merge | undefined {
  // Equal changes count here: two people who move one chapter to different places make the same deletion.
  const isUnsure =
    changesWithin(base, mine.changes, theirs.unsure) ||
    changesWithin(base, theirs.changes, mine.unsure);
  const haveOwn = changesNotIn(mine, theirs).length > 0 && changesNotIn(theirs, mine).length > 0;
  if (isUnsure && haveOwn) return undefined;
  const clashes: Span[] = [];
  let [text, next] = ["", 0];
  for (const meeting of meetingsOf(base, mine.changes, theirs.changes)) {
    const kept = survivorsOf(base, meeting.sides, options.isNew ?? false);
    let merged: string | undefined;
    if (options.isTyped && kept.every(({ from, to }) => from === to))
      merged = applyHunks(base, kept, meeting);
    else if (!hasRivals(base, kept, options)) merged = textOfMeeting(base, meeting, kept);
    if (merged === undefined) clashes.push(meeting);
    else text += base.slice(next, meeting.from) + merged;
    next = meeting.to;
  }
  return { text: text + base.slice(next), clashes };
}

/** Widens a span to whole lines. */
export function linesAround(text: string, { from, to }: Span): Span {
  return {
    from: from === 0 ? 0 : text.lastIndexOf("\n", from - 1) + 1,
    to: text.indexOf("\n", Math.max(from, to - 1)) + 1 || text.length,
  };
}

/** True if one of two insertions has all lines of the other, which may then be the same edit. */
export function repeatsLines(one: string, other: string): boolean {
  const [shorter, longer] = [one.trim(), other.trim()].toSorted((a, b) => a.length - b.length);
  return shorter !== "" && `\n${longer}\n`.includes(`\n${shorter}\n`);
}

/** The changes that only the first side made. */
export function changesNotIn(one: Difference, other: Difference): Change[] {
  const made = new Set(other.changes.map(keyOf));
  return one.changes.filter((change) => !made.has(keyOf(change)));
}

function keyOf({ from, to, insert }: Hunk): string {
  return `${from} ${to} ${insert}`;
}

/** Groups the changes that have at most white space between them. Each meeting includes the white space around it. */
function meetingsOf(base: string, mine: Side, theirs: Side): Meeting[] {
  const all = [mine, theirs].flatMap((changes, side) =>
    changes.map((change) => ({ change, side })),
  );
  const meetings: { from: number; to: number; sides: [Change[], Change[]] }[] = [];
  for (const { change, side } of all.toSorted((a, b) => a.change.from - b.change.from)) {
    if (change.from > (meetings.at(-1)?.to ?? -1)) {
      let { from } = change;
      while (/\s/.test(base[from - 1] ?? "")) from--;
      meetings.push({ from, to: from, sides: [[], []] });
    }
    const meeting = meetings.at(-1)!;
    meeting.sides[side]!.push(change);
    meeting.to = Math.max(meeting.to, change.to);
    while (/\s/.test(base[meeting.to] ?? "")) meeting.to++;
  }
  return meetings;
}

/** The changes of a meeting that apply, in the order of the merged text. */
function survivorsOf(
  base: string,
  [mine, theirs]: Meeting["sides"],
  isNew: boolean,
): readonly Change[] {
  if (mine.length === 0 || theirs.length === 0) return [...mine, ...theirs];
  const made = new Set(theirs.filter(({ from, to }) => !isNew || from < to).map(keyOf));
  const all = [...theirs, ...mine.filter((change) => !made.has(keyOf(change)))];
  // Whatever absorbs a change comes before it, and is the one that reaches furthest.
  let outer: Change | undefined;
  const kept = all
    .toSorted((a, b) => a.from - b.from || b.to - a.to || Number(a.isRoutine) - Number(b.isRoutine))
    .filter((change) => {
      if (outer !== undefined && absorbs(base, outer, change)) return false;
      if (change.to > (outer?.to ?? -1)) outer = change;
      return true;
    });
  const isLive = new Set(kept);
  return all
    .filter((change) => isLive.has(change))
    .toSorted((a, b) => a.from - b.from || rankOf(base, a) - rankOf(base, b) || a.to - b.to);
}

/** True if both sides changed the same characters, or inserted the same kind of text at one place. */
function hasRivals(base: string, changes: readonly Change[], options: MergeOptions): boolean {
  /** The earlier change that reaches furthest. */
  let outer: Change | undefined;
  return changes.some((change, at) => {
    const [last, rank] = [changes[at - 1], rankOf(base, change)];
    const isInOther = change.from < (outer?.to ?? 0) && rank !== ranks.space;
    const isBeside = last?.from === change.from && rankOf(base, last) === rank;
    const other = isInOther ? outer : isBeside ? last : undefined;
    if (change.to > (outer?.to ?? 0)) outer = change;
    return other !== undefined && !canBothApply(base, other, change, options);
  });
}

/** Deletions may overlap, and new lines may stand beside the other side's new lines, or among those that it deleted. */
function canBothApply(base: string, first: Hunk, second: Hunk, options: MergeOptions): boolean {
  if (options.areLinesRivals) return false;
  if (first.insert === "" && second.insert === "") return true;
  const isOfLines = ({ from, to, insert }: Hunk): boolean =>
    (isLineStart(base, from) && isLineStart(base, to) && /(?:^|\n)$/.test(insert)) ||
    (from === to && (base[to] ?? "\n") === "\n" && insert.startsWith("\n"));
  const isRepeated = !options.isNew && repeatsLines(first.insert, second.insert);
  return second.from === second.to && isOfLines(first) && isOfLines(second) && !isRepeated;
}

/** Both lists ascend by their starts. */
function changesWithin(base: string, changes: readonly Change[], spans: readonly Span[]): boolean {
  let at = 0;
  return spans.some((span) => {
    while (at < changes.length && changes[at]!.to < span.from) at++;
    return changes.slice(at, at + 2).some((change) => overlaps(base, span, change));
  });
}

/** True if a hunk changes the span's text. An insertion at its start does so if it belongs to the span's first line. */
function overlaps(base: string, { from, to }: Span, hunk: Hunk): boolean {
  if (hunk.from < to && hunk.to > from) return true;
  if (hunk.from < hunk.to || from === to || hunk.from !== from) return false;
  if (/^\n\s*$/.test(hunk.insert)) return isRecordStart(base, to);
  const hasLines = isLineStart(base, from) && base.lastIndexOf("\n", to - 1) >= from;
  return hasLines && !hunk.insert.endsWith("\n");
}

/** JSON on one line is indented by a line break before each record. */
function isRecordStart(base: string, at: number): boolean {
  return /^[}\]],(?!\s)/.test(base.slice(at - 2, at + 1));
}

/** True if `inner` is a routine change of text that `outer` removes, so that nothing is left for it to apply to. */
function absorbs(base: string, outer: Change, inner: Change): boolean {
  if (!inner.isRoutine || inner.to > outer.to || !overlaps(base, outer, inner)) return false;
  if (inner.to === outer.from)
    return outer.insert === "" && (isLineStart(base, outer.to) || isRecordStart(base, outer.to));
  if (outer.insert === "") return true;
  if (!outer.isRoutine && ` ${outer.insert} `.includes(` ${inner.insert} `)) return true;
  // The unchanged ends of a widened change remove nothing.
  const [removed = outer] = trimLetters(base, outer);
  const extraUnits = removed.to - removed.from - (inner.to - inner.from);
  return extraUnits >= absorbingUnitsMin && overlaps(base, removed, inner);
}

/** Changes that begin at the same place are made in this order, so that each stays with its line or word. */
const ranks = { lines: 0, space: 1, words: 2, lineBreak: 3, replacement: 4 };

/** At equal rank, the change that is already in the text comes first. */
function rankOf(base: string, { from, to, insert }: Hunk): number {
  if (from < to) return ranks.replacement;
  if (isLineStart(base, from) && insert.endsWith("\n")) return ranks.lines;
  if (/^[\r\n]/.test(insert)) return ranks.lineBreak;
  return /\S/.test(insert) ? ranks.words : ranks.space;
}
