/**
 * Turns an edited copy into edits of a shared text. Edits that others have made meanwhile may arrive later, and Yjs then interleaves the
 * two without looking at them. So each edit replaces whole values, and brings a separator of its own:
 *
 *     text     Tim pays 4.50
 *     edits    [Tim␣→Tom␣]pays[␣4.50→␣4.90]
 *     others   [Tim␣→Tina␣]pays[␣4.50→␣5.50]
 *     result   Tom Tina pays 4.90 5.50
 *
 * `doc edit` refuses such a result (documents/rivals.ts), and whoever corrects it can read both versions.
 */
import type { Hunk } from "./diff/hunks.ts";
import { valueChangesBetween } from "./diff/text-diff.ts";
import { isValueUnit, Values } from "./diff/values.ts";
import { splitsSurrogatePair } from "./splices.ts";

/** Returns ascending hunks, which must be applied in that order. */
export function editsOfCopy(text: string, copy: string): Hunk[] {
  return editsOfChanges(text, valueChangesBetween(text, copy));
}

/** As `editsOfCopy`, for ascending changes of whole values. */
export function editsOfChanges(text: string, hunks: readonly Hunk[]): Hunk[] {
  let taken = 0;
  return hunks.flatMap((hunk, at) => {
    const wide = hasWords(text, hunk) ? withSeparator(text, hunk) : hunk;
    const fits = wide.from >= taken && wide.to <= (hunks[at + 1]?.from ?? Infinity);
    const edit = fits ? wide : hunk;
    taken = edit.to;
    return hasWords(text, edit) || text[edit.to - 1] === " " ? anchoredInside(text, edit) : [edit];
  });
}

function hasWords(text: string, { from, to, insert }: Hunk): boolean {
  return /\S/.test(insert + text.slice(from, to));
}

/**
 * A word owns the space after it, as a deleted or inserted one does anyway. A field, or the last word before punctuation, owns the
 * separator before it. Only a value that is alone on its line owns the line break, since two authors who each replaced one in the same
 * line would add a blank line.
 */
function withSeparator(text: string, hunk: Hunk): Hunk {
  const { from, to, insert } = hunk;
  const [before = "\n", after = "\n"] = [text[from - 1], text[to]];
  const own = insert || text.slice(from, to);
  const isField = /[,;|\t]/.test(before) && isValueUnit(own[0]);
  if (isField && (from === to || insert === "") && own.endsWith(before))
    return { from: from - 1, to: to - 1, insert: (before + insert).slice(0, -1) };
  if (insert === "") return hunk;
  if (after === " " && !insert.endsWith(" ")) return { from, to: to + 1, insert: `${insert} ` };
  const startsLine = /(?:^|\n)[ \t]*$/.test(text.slice(Math.max(0, from - 64), from));
  const isLast = !/\s$/.test(insert) || (insert.endsWith(" ") && isLastWord(text, to));
  const needsBefore = isLast && isValueUnit(insert[0]) && isOneValue(text.slice(from, to));
  if (!startsLine && needsBefore && /[\p{P}\p{Zs}|\t>]/u.test(before))
    return { from: from - 1, to, insert: before + insert };
  // The first field has no separator of its own. If it shared the second one's, edits of both would add a column.
  const endsField = /^[,;|\t]\S/.test(text.slice(to, to + 2));
  const canFollow = text[to] === "\n" ? startsLine : /\p{P}/u.test(after) && !endsField;
  const needsAfter =
    from < to && (isValueUnit(insert.at(-1)) || (after === "\n" && !/\s$/.test(insert)));
  return canFollow && needsAfter ? { from, to: to + 1, insert: insert + after } : hunk;
}

function isOneValue(text: string): boolean {
  return !text.includes(" ") || new Values(text).isInside(text.indexOf(" "));
}

function isLastWord(text: string, from: number): boolean {
  const rest = text.slice(from, from + 64);
  const values = new Values(rest);
  let to = 1;
  while (values.isInside(to)) to++;
  return rest[to] !== " ";
}

/** Puts a replacement before the last letter that it removes, so that others' insertions at either end stay on their side of it. */
function anchoredInside(text: string, hunk: Hunk): Hunk[] {
  const { from, to, insert } = hunk;
  if (from === to || insert === "") return [hunk];
  const end = to - from > 2 && text[to - 1] === " " ? to - 1 : to;
  const last = end - (splitsSurrogatePair(text, end - 1) ? 2 : 1);
  return [
    { from, to: last, insert },
    { from: last, to, insert: "" },
  ];
}
