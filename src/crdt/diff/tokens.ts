/**
 * Splits texts into the tokens that are compared. White space is never a token, so indenting and reflowing leave the tokens equal.
 *
 * In scripts that put no spaces between words, each character is a token. docs/internals/decisions.md says why.
 *
 *     text     pay 4.50 明天
 *     tokens   pay | 4 | . | 50 | 明 | 天
 */

export type Tokens = {
  /** Equal tokens have equal numbers, in both texts. */
  readonly numbers: Int32Array;
  readonly starts: Int32Array;
  readonly ends: Int32Array;
  /** 1 for the first token of a line or of a record in JSON, and for the end of the text. */
  readonly startsLine: Int32Array;
};

/**
 * These hide moved lines in the first and the second text. As half surrogate pairs, they match no real text. See `lines.ts`.
 */
export const blanks = ["\uD800", "\uD801"] as const;

/** The scripts without spaces, for a character class. */
export const unspaced = ["Hani", "Hira", "Kana", "Thai", "Laoo", "Khmr", "Mymr", "Tibt"]
  .map((script) => String.raw`\p{scx=${script}}`)
  .join("");
const spacedLetter = String.raw`[^\P{L}${unspaced}]`;
/** A longer run, such as a DNA sequence, is split into characters. Else two edits in it would span the text between them. */
const runOf = (unit: string, tail = ""): string =>
  `(?<!${unit})(?:${unit}${tail}){1,32}(?!${unit})`;
const word = runOf(spacedLetter, String.raw`\p{M}{0,8}`);
const number = runOf(String.raw`\p{Nd}`);
const blankRun = String.raw`\p{Cs}{1,4096}`;
/** A flag, or a character with its marks and what is joined to it. */
const character = String.raw`\p{RI}{2}|\S(?:[\p{M}\p{EMod}]|\u200d\S){0,16}`;

export const wordPattern = new RegExp(`${word}|${number}|${blankRun}|${character}`, "uy");
export const linePattern = /\S(?:[^\n]*\S)?/y;
const lineEndPattern = /\n|[}\]],/g;

export function tokensOf(before: string, after: string, pattern: RegExp): [Tokens, Tokens] {
  const known = new Map<string, number>();
  return [split(before, pattern, known), split(after, pattern, known)];
}

/** The pattern is sticky, and matches wherever a token starts. `test` is much faster than `exec`, which builds an array. */
function split(text: string, pattern: RegExp, known: Map<string, number>): Tokens {
  const size = text.length + 1;
  const all = new Int32Array(4 * size);
  let [count, lineEnd] = [0, 0];
  for (let at = 0; at < text.length;) {
    pattern.lastIndex = at;
    if (!pattern.test(text)) {
      at++;
      continue;
    }
    const end = pattern.lastIndex;
    const token = end - at > 1 ? text.slice(at, end) : undefined;
    all[count] =
      token === undefined
        ? -text.charCodeAt(at)
        : (known.get(token) ?? known.set(token, known.size + 1).size);
    all[size + count] = at;
    all[2 * size + count] = end;
    if (at >= lineEnd) {
      all[3 * size + count] = 1;
      lineEndPattern.lastIndex = at;
      lineEnd = lineEndPattern.test(text) ? lineEndPattern.lastIndex : size;
    }
    count++;
    at = end;
  }
  all[3 * size + count] = 1;
  const column = (index: number, length = count): Int32Array =>
    all.subarray(index * size, index * size + length);
  return {
    numbers: column(0),
    starts: column(1),
    ends: column(2),
    startsLine: column(3, count + 1),
  };
}
