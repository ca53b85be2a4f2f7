/** The sums that additions can make if each of them may or may not count. */
import { countWhile } from "./count-while.ts";

type Range = { readonly least: number; greatest: number };

/**
 * Keeps the sums of integers as sorted ranges. Subset sum is NP-hard, so beyond `rangesMax` ranges the narrowest gaps are filled: an
 * impossible sum may then be accepted, but a possible one is never rejected.
 */
export class PossibleSums {
  readonly #rangesMax: number;
  #ranges: readonly Range[] = [{ least: 0, greatest: 0 }];
  /** Ranges that are no further apart than this are one. */
  #resolution = 1;

  constructor(rangesMax: number) {
    this.#rangesMax = rangesMax;
  }

  add(amount: number): void {
    const shifted = this.#ranges.map(({ least, greatest }) => ({
      least: least + amount,
      greatest: greatest + amount,
    }));
    this.#join([...this.#ranges, ...shifted].toSorted((a, b) => a.least - b.least));
    while (this.#ranges.length > this.#rangesMax) {
      this.#resolution *= 2;
      this.#join(this.#ranges);
    }
  }

  /** True if one of these sums and one of the other's make the total. */
  canMake(total: number, other: PossibleSums): boolean {
    return other.#ranges.some(({ least, greatest }) => {
      const at = countWhile(this.#ranges, (range) => range.greatest < total - greatest);
      return at < this.#ranges.length && this.#ranges[at]!.least <= total - least;
    });
  }

  #join(sorted: readonly Range[]): void {
    const joined: Range[] = [];
    for (const { least, greatest } of sorted) {
      const last = joined.at(-1);
      if (last === undefined || least - last.greatest > this.#resolution)
        joined.push({ least, greatest });
      else last.greatest = Math.max(last.greatest, greatest);
    }
    this.#ranges = joined;
  }
}
