/**
 * Finds changed lines that cannot be told from lines that were pasted beside them. Another member's edit of such a line could land in
 * the wrong one.
 *
 *     base     buy 2 red pens⏎
 *     other    buy 2 blue pens⏎buy 5 red pens⏎
 *     result   the span of the base's line, since either new line may be that one
 */
import type { Span } from "./align.ts";
import { type Change, growthOf } from "./hunks.ts";
import { type Tokens, tokensOf, wordPattern } from "./tokens.ts";

/** The tokens of an edit in the base, and in the other text. */
type Edit = { readonly removed: Span; readonly added: Span; readonly isRoutine: boolean };

export function lookalikeLines(base: string, other: string, hunks: readonly Change[]): Span[] {
  if (!hunks.some(({ insert }) => /\n|[}\]],/.test(insert) && /\S/.test(insert))) return [];
  const [first, second] = tokensOf(base, other, wordPattern);
  const [before, after] = [new Lines(first), new Lines(second)];
  let shift = 0;
  const edits = hunks.flatMap((hunk): Edit[] => {
    const from = hunk.from + shift;
    shift += growthOf(hunk);
    if (!/\S/.test(hunk.insert + base.slice(hunk.from, hunk.to))) return [];
    const added = after.tokensIn({ from, to: from + hunk.insert.length });
    return [{ removed: before.tokensIn(hunk), added, isRoutine: hunk.isRoutine }];
  });
  return edits
    .flatMap((_, at) => doubtedLines(before, after, edits, at))
    .map((line) => before.unitsOf(line));
}

/** Of the lines at the two ends of an edit, those that may have become another line than it seems. */
function doubtedLines(before: Lines, after: Lines, edits: readonly Edit[], at: number): Span[] {
  const { removed, added, isRoutine } = edits[at]!;
  // Rewrapping puts line breaks between replaced words, but pastes nothing.
  if (isRoutine && removed.from < removed.to) return [];
  const [head, tail] = [before.lineOf(removed.from - 1), before.lineOf(removed.to)];
  const lines = after.linesOver(added);
  // If new lines are in the middle of an old one, either end of that one may be a match by chance.
  const isInLine = !before.startsLine(removed.from) && !before.startsLine(removed.to);
  if (isInLine && lines.length > 1) return [head, tail];
  // A line that seems split in two was copied instead, if each half has nearly all its words.
  const halves = isInLine ? after.linesOver({ from: added.from - 1, to: added.to + 1 }) : [];
  const isCopy = (half: Span): boolean => shareOf(before, head, after.wordsOf(half)) >= 0.75;
  if (halves.length > 1 && halves.every(isCopy)) return [head, tail];
  if (!lines.some(({ from, to }) => from >= added.from && to <= added.to)) return [];
  const isHeadChanged =
    !before.startsLine(removed.from) ||
    !after.startsLine(added.from) ||
    (edits[at - 1]?.removed.to ?? -1) >= head.from;
  const isTailChanged =
    !before.startsLine(removed.to) ||
    !after.startsLine(added.to) ||
    (edits[at + 1]?.removed.from ?? Infinity) <= tail.to;
  const wordsOver = (from: number, to: number): Set<number>[] =>
    after.linesOver({ from, to }).map((line) => after.wordsOf(line));
  const isHeadLost = isHeadChanged && !isFirst(before, head, wordsOver(added.from - 1, added.to));
  const isTailLost =
    isTailChanged && !isFirst(before, tail, wordsOver(added.from, added.to + 1).toReversed());
  return [...(isHeadLost ? [head] : []), ...(isTailLost ? [tail] : [])];
}

/** True if the first candidate has kept half of a line, and twice as much as any other. */
function isFirst(before: Lines, line: Span, candidates: readonly Set<number>[]): boolean {
  const [kept = 0, ...others] = candidates.map((words) => weightIn(before, line, words));
  const whole = weightIn(before, line, before.wordsOf(line));
  return 2 * kept >= whole && others.every((other) => kept >= 2 * other);
}

function shareOf(before: Lines, line: Span, words: Set<number>): number {
  return weightIn(before, line, words) / weightIn(before, line, before.wordsOf(line));
}

/** Sums the words that a line of the base has too. The rarer a word is, the more it counts. */
function weightIn(before: Lines, line: Span, some: Set<number>): number {
  const words = before.wordsOf(line);
  return [...some].reduce((sum, word) => sum + (words.has(word) ? 1 / before.countOf(word) : 0), 0);
}

/** The lines of a text, or its records if it is JSON. Spans count tokens. */
class Lines {
  readonly #tokens: Tokens;
  readonly #counts = new Map<number, number>();

  constructor(tokens: Tokens) {
    this.#tokens = tokens;
    for (const word of tokens.numbers) this.#counts.set(word, this.countOf(word) + 1);
  }

  countOf(word: number): number {
    return this.#counts.get(word) ?? 0;
  }

  wordsOf({ from, to }: Span): Set<number> {
    return new Set(this.#tokens.numbers.subarray(from, to));
  }

  startsLine(at: number): boolean {
    return this.#tokens.startsLine[at] === 1;
  }

  /** Empty beyond either end of the text. */
  lineOf(at: number): Span {
    const { startsLine, numbers } = this.#tokens;
    if (at < 0 || at >= numbers.length) return { from: 0, to: 0 };
    return { from: startsLine.lastIndexOf(1, at), to: startsLine.indexOf(1, at + 1) };
  }

  linesOver({ from, to }: Span): Span[] {
    const lines: Span[] = [];
    const end = Math.min(to, this.#tokens.numbers.length);
    for (let at = Math.max(0, from); at < end; at = lines.at(-1)!.to) lines.push(this.lineOf(at));
    return lines;
  }

  /** The tokens that have a unit in a span of the text. */
  tokensIn({ from, to }: Span): Span {
    return { from: countUpTo(this.#tokens.ends, from), to: countUpTo(this.#tokens.starts, to - 1) };
  }

  /** Includes the white space around the line, since its indentation and line breaks belong to it. */
  unitsOf({ from, to }: Span): Span {
    const { starts, ends } = this.#tokens;
    return { from: ends[from - 1] ?? 0, to: starts[to] ?? ends[to - 1]! + 1 };
  }
}

function countUpTo(ascending: Int32Array, value: number): number {
  let [low, high] = [0, ascending.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (ascending[middle]! <= value) low = middle + 1;
    else high = middle;
  }
  return low;
}
