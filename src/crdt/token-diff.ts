/**
 * Differences between lists of lines or words (Myers 1986). The cost grows with the square of the differences, so it has a budget. That
 * counts steps instead of time, so that every machine gets the same result. Ties are broken as in the package `diff`, which members on
 * earlier releases merge with.
 */
import { crdtLimits } from "./limits.ts";

/** The steps that are left. A step is one comparison of two tokens. */
export type Budget = { steps: number };
/** For each token of the first list, its index in the second, or -1 if it was removed. */
export type Alignment = Int32Array;

/** Comparing equal strings reads all of them. */
const charsPerStep = 16;
const stepsPerLookup = 6;
const origin = Int32Array.of(0);

/** Takes the steps from the budget, unless it has fewer. */
export function spend(budget: Budget, steps: number): boolean {
  if (steps > budget.steps) return false;
  budget.steps -= steps;
  return true;
}

/** Undefined past the budget, or with too many differences. */
export function align(
  before: readonly string[],
  after: readonly string[],
  budget: Budget,
): Alignment | undefined {
  if (Math.abs(before.length - after.length) > crdtLimits.diffEditsMax) return undefined;
  const tokens = new Tokens(before.concat(after), budget);
  /** How far a path gets in `before`, by its number of edits and by how many of them are removals. */
  const rows: Int32Array[] = [];
  for (let edits = 0; edits <= crdtLimits.diffEditsMax; edits++) {
    const previous = rows.at(-1) ?? origin;
    const row = new Int32Array(edits + 1);
    rows.push(row);
    for (let removals = 0; removals <= edits; removals++) {
      if (!spend(budget, 1)) return undefined;
      let from = endsInRemoval(previous, removals)
        ? previous[removals - 1]! + 1
        : previous[removals]!;
      let to = from + edits - 2 * removals;
      while (
        from < before.length &&
        to < after.length &&
        tokens.areEqual(from, before.length + to)
      ) {
        from++;
        to++;
      }
      row[removals] = from;
      if (from === before.length && to === after.length)
        return traceBack(rows, before.length, removals);
    }
  }
  return undefined;
}

function endsInRemoval(previous: Int32Array, removals: number): boolean {
  return (
    removals === previous.length || (removals > 0 && previous[removals - 1]! >= previous[removals]!)
  );
}

/** Follows a path of the last row back to its start. */
function traceBack(rows: readonly Int32Array[], length: number, allRemovals: number): Alignment {
  const alignment = new Int32Array(length).fill(-1);
  let removals = allRemovals;
  for (let edits = rows.length - 1; edits >= 0; edits--) {
    const previous = rows[edits - 1] ?? origin;
    const [end, shift] = [rows[edits]![removals]!, edits - 2 * removals];
    const start = endsInRemoval(previous, removals)
      ? previous[--removals]! + 1
      : previous[removals]!;
    for (let at = start; at < end; at++) alignment[at] = at + shift;
  }
  return alignment;
}

/** Tokens that differ get numbers, since the search compares them many more times. Most others are compared once. */
class Tokens {
  readonly #texts: readonly string[];
  readonly #budget: Budget;
  readonly #numbers: Int32Array;
  readonly #known = new Map<string, number>();

  constructor(texts: readonly string[], budget: Budget) {
    this.#texts = texts;
    this.#budget = budget;
    this.#numbers = new Int32Array(texts.length);
  }

  areEqual(one: number, other: number): boolean {
    const numbers = this.#numbers;
    if (numbers[one] !== numbers[other] && numbers[one] !== 0 && numbers[other] !== 0) return false;
    const text = this.#texts[one]!;
    this.#budget.steps -= Math.ceil(text.length / charsPerStep);
    if (text === this.#texts[other]) return true;
    numbers[one] ||= this.#numberOf(text);
    numbers[other] ||= this.#numberOf(this.#texts[other]!);
    return false;
  }

  #numberOf(text: string): number {
    this.#budget.steps -= stepsPerLookup;
    return this.#known.get(text) ?? this.#known.set(text, this.#known.size + 1).size;
  }
}
