/** The numbers of the lines that an import has refused. Its report explains only the first errors, but the user must find all of them. */

/** The last report is one line of a stream, which bounds its size. */
const rangesMax = 50_000;

/** The first and the last line. */
type LineRange = [number, number];

export class FailedLines {
  readonly #ranges: LineRange[] = [];

  /** Lines may come in any order. */
  add(line: number): void {
    const last = this.#ranges.at(-1);
    if (last?.[1] === line - 1) last[1] = line;
    else if (this.#ranges.length < rangesMax) this.#ranges.push([line, line]);
  }

  /** Such as `3, 7-9`. */
  toString(): string {
    return this.#ranges
      .toSorted(([a], [b]) => a - b)
      .map(([first, last]) => (first === last ? `${first}` : `${first}-${last}`))
      .join(", ");
  }
}
