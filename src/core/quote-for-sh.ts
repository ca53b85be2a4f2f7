/** Quotes a word for sh, unless it needs no quotes. Pages use it too, so it must not depend on Node. */
export function quoteForSh(word: string): string {
  return /^[\w./@:+,-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`;
}
