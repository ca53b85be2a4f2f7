/** Environment variables that make a generated test search longer. test/README.md lists them. */

/** Throws on a mistyped value, with which a test would try nothing and pass. */
export function countFrom(variable: string, usual: number): number {
  const count = Number(process.env[variable] ?? usual);
  if (Number.isSafeInteger(count) && count > 0) return count;
  throw new Error(`${variable} must be a positive whole number`);
}

/** Returns `NAME_SEEDS` seeds, starting at `NAME_FIRST_SEED`. */
export function seedsFrom(name: string, usualCount: number, usualFirst = 1): number[] {
  const first = countFrom(`${name}_FIRST_SEED`, usualFirst);
  return Array.from({ length: countFrom(`${name}_SEEDS`, usualCount) }, (_, at) => first + at);
}
