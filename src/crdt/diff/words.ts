/**
 * The second step of a comparison finds the changed words in a part of the text.
 *
 *     part     [the colour is red⏎→the color is dark red⏎]
 *     result   the colo[u→]r is [→dark ]red⏎
 */
import { align, type Alignment, type Span } from "./align.ts";
import { notePlace, uniquePairs } from "./anchors.ts";
import { type Hunk, isLineStart, trimLetters } from "./hunks.ts";
import { type Budget, realign } from "./realign.ts";
import { type Tokens, tokensOf, wordPattern } from "./tokens.ts";

export type WordDifference = {
  readonly hunks: readonly Hunk[];
  /** See `Difference.unsure`. They are whole lines or records. */
  readonly unsure: readonly Span[];
};

/** Fewer words in a new order can be a coincidence. */
const shuffledWordsMin = 6;

/** `workload` is as for `align`. */
export function compareWords(
  base: string,
  part: Hunk,
  workload: number,
  budget: Budget,
): WordDifference {
  const [a, b] = tokensOf(base.slice(part.from, part.to), part.insert, wordPattern);
  const alignment = align(a.numbers, b.numbers, workload);
  realign(a, b, alignment.matches, budget);
  const hunks = unmatched(base, part, a, b, alignment)
    .flatMap((hunk) => splitByLines(base, hunk))
    .flatMap((hunk) => splitByWords(base, hunk))
    .flatMap((hunk) => trimLetters(base, hunk));
  const unsure = [...alignment.guessed, ...shuffledWords(a, b, alignment)].map(({ from, to }) => {
    const [first, end] = [a.startsLine.lastIndexOf(1, from), a.startsLine.indexOf(1, to)];
    return { from: part.from + a.starts[first]!, to: part.from + a.ends[end - 1]! };
  });
  return { hunks, unsure };
}

/** The text between matched tokens, where it differs. It includes the white space around it. */
function unmatched(base: string, part: Hunk, a: Tokens, b: Tokens, { matches }: Alignment): Hunk[] {
  const hunks: Hunk[] = [];
  let [from, next] = [part.from, 0];
  const addUpTo = (to: number, end: number): void => {
    const insert = part.insert.slice(next, end);
    if (base.slice(from, to) !== insert) hunks.push({ from, to, insert });
  };
  for (let x = 0; x < matches.length; x++) {
    const y = matches[x]!;
    if (y < 0) continue;
    addUpTo(part.from + a.starts[x]!, b.starts[y]!);
    [from, next] = [part.from + a.ends[x]!, b.ends[y]!];
  }
  addUpTo(part.to, part.insert.length);
  return hunks;
}

/** A change at the end of a line is separate from those of the following lines, and likewise one at the start. */
function splitByLines(base: string, hunk: Hunk): Hunk[] {
  if (!hunk.insert.includes("\n")) return [hunk];
  const atEnds = isLineStart(base, hunk.from) ? [atLastBreak] : [atOuterBreaks, atFirstBreak];
  for (const split of [(text: string) => text.split(/(\n)/), ...atEnds]) {
    const hunks = pairUp(base, hunk, split);
    if (hunks !== undefined) return hunks;
  }
  return [hunk];
}

function atFirstBreak(text: string): string[] {
  const end = text.indexOf("\n");
  return end < 0 ? [text] : [text.slice(0, end), "\n", text.slice(end + 1)];
}

function atLastBreak(text: string): string[] {
  const end = text.lastIndexOf("\n");
  return end < 0 ? [text] : [text.slice(0, end), "\n", text.slice(end + 1)];
}

function atOuterBreaks(text: string): string[] {
  const [head, ...rest] = atLastBreak(text);
  return [...atFirstBreak(head!), ...rest];
}

/** Neighbouring words changed separately if two of them changed alike, or one was only respelled. */
function splitByWords(base: string, hunk: Hunk): Hunk[] {
  if (!/\S\s+\S/.test(hunk.insert)) return [hunk];
  const words = pairUp(base, hunk, (text) => text.split(/(\s+)/)) ?? [];
  const hunks = words.flatMap((word) => trimLetters(base, word));
  const size = ({ from, to, insert }: Hunk): number => to - from + insert.length;
  const isRespelled = hunks.some((each, at) => 2 * size(each) <= size(words[at]!));
  const distinct = new Set(hunks.map((each) => repetitionOf(base, each).key));
  return isRespelled || distinct.size < hunks.length ? hunks : [hunk];
}

/** Splits both sides of a hunk, if that gives equally many pieces. */
function pairUp(base: string, hunk: Hunk, split: (text: string) => string[]): Hunk[] | undefined {
  const [removed, inserted] = [split(base.slice(hunk.from, hunk.to)), split(hunk.insert)];
  if (removed.length !== inserted.length) return undefined;
  let to = hunk.from;
  return removed.flatMap((text, at) => {
    to += text.length;
    return text === inserted[at] ? [] : [{ from: to - text.length, to, insert: inserted[at]! }];
  });
}

/** The `key` is equal for hunks that make the same change apart from white space. A hunk makes it so many `times` in a row. */
export function repetitionOf(base: string, hunk: Hunk): { key: string; times: number } {
  const [removed = "", insert = ""] = [base.slice(hunk.from, hunk.to), hunk.insert].map((text) =>
    text.replaceAll(/\s/g, ""),
  );
  // Changed white space beside a word has kept its equal letters in the hunk.
  const [letters] = trimLetters(removed, { from: 0, to: removed.length, insert });
  const sides = [removed.slice(letters?.from, letters?.to ?? 0), letters?.insert ?? ""];
  const partOf = (text: string, times: number): string => text.slice(0, text.length / times);
  const repeats = (times: number): boolean =>
    sides.every((text) => partOf(text, times).repeat(times) === text);
  const times = [5, 4, 3, 2].find(repeats) ?? 1;
  return { key: sides.map((text) => partOf(text, times)).join(" "), times };
}

/**
 * Finds similar records that were reordered, but are not whole lines. They match each other except for their own words, so nearly every
 * word that is removed once is inserted once, out of order. Renumbering keeps the order.
 */
function shuffledWords(a: Tokens, b: Tokens, { matches }: Alignment): Span[] {
  const [removed, inserted] = [new Map<number, number>(), new Map<number, number>()];
  let next = 0;
  for (let x = 0; x <= matches.length; x++) {
    const y = matches[x] ?? b.numbers.length;
    if (y < 0) notePlace(removed, a.numbers[x]!, x);
    for (; next <= y; next++) if (next < y) notePlace(inserted, b.numbers[next]!, next);
  }
  const pairs = uniquePairs(removed, inserted);
  const removedOnce = [...removed.values()].filter((x) => x >= 0).length;
  const hasDescent = pairs.some(({ y }, at) => y < (pairs[at - 1]?.y ?? 0));
  const isShuffled =
    pairs.length >= shuffledWordsMin && 4 * pairs.length >= 3 * removedOnce && hasDescent;
  return isShuffled ? [{ from: pairs[0]!.x, to: pairs.at(-1)!.x + 1 }] : [];
}
