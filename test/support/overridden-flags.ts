/** Splits a command line in which a later `--flag value` overrides an earlier one. Commands refuse a flag that is given twice. */
export function wordsWithOverrides(line: string): string[] {
  return line.replaceAll(/(--[\w-]+) (?!--)\S+ (?=(?:.* )?\1 )/g, "").split(" ");
}
