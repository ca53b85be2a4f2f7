/** The merge of two versions of a text file. Unlike a document, a folder can keep both, so it does when their edits are close. */
import type { Span } from "../../../../crdt/diff/align.ts";
import { type Change, isLineStart } from "../../../../crdt/diff/hunks.ts";
import { differenceBetween } from "../../../../crdt/diff/text-diff.ts";
import { changesNotIn, mergeDifferences } from "../../../../crdt/merge-text.ts";

/** Undefined for a conflict. The order of `one` and `other` does not matter. */
export function mergeLines(base: string, one: string, other: string): string | undefined {
  const texts = [base, one, other];
  const hasReturns = texts.map((text) => text.includes("\r\n"));
  if (texts.some((text, at) => hasReturns[at] && /(?<!\r)\n/.test(text)))
    return merge(base, one, other);
  // A side that converts the line ends also converts those that the other has added.
  const [before, first, second] = texts.map((text) => text.replaceAll("\r\n", "\n"));
  const merged = merge(before!, first!, second!);
  const wantsReturns = hasReturns[hasReturns[1] === hasReturns[0] ? 2 : 1];
  return wantsReturns ? merged?.replaceAll("\n", "\r\n") : merged;
}

function merge(base: string, one: string, other: string): string | undefined {
  const [ours, theirs] = [differenceBetween(base, one), differenceBetween(base, other)];
  const [own, foreign] = [changesNotIn(ours, theirs), changesNotIn(theirs, ours)];
  if (areClose(editedLines(base, own), editedLines(base, foreign))) return undefined;
  const merged = mergeDifferences(base, ours, theirs, { areLinesRivals: true });
  return merged?.clashes.length === 0 ? merged.text : undefined;
}

/** The lines with changes that are not routine. New lines take up no room, and lie between two others. */
function editedLines(base: string, changes: readonly Change[]): Span[] {
  const spans: Span[] = [];
  for (const change of changes.filter(({ isRoutine }) => !isRoutine)) {
    if (change.to < (spans.at(-1)?.to ?? 0)) continue; // A long line is not searched for its ends again.
    const from = change.from === 0 ? 0 : base.lastIndexOf("\n", change.from - 1) + 1;
    const endsLine = /(?:^|\n)$/.test(base.slice(from, change.from) + change.insert);
    const isWhole = endsLine && isLineStart(base, change.to);
    spans.push({
      from,
      to: isWhole ? change.to : base.indexOf("\n", change.to) + 1 || base.length,
    });
  }
  return spans;
}

/** True if both sides changed the same or neighbouring lines. New lines can stand next to a changed one. */
function areClose(ours: readonly Span[], theirs: readonly Span[]): boolean {
  let first = 0;
  return ours.some(({ from, to }) => {
    while (first < theirs.length && theirs[first]!.to < from) first++;
    for (let at = first; at < theirs.length && theirs[at]!.from <= to; at++) {
      const their = theirs[at]!;
      const hasNewLines = from === to || their.from === their.to;
      if (!hasNewLines || (their.from < to && from < their.to)) return true;
    }
    return false;
  });
}
