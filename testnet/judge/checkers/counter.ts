/**
 * Checks the reads of a counter with `add` and `read`. An addition that was acknowledged before a read began counts, and any other that
 * began before the read ended may count. Each value must be such a sum, and what one read has counted, later reads count too.
 *
 * The time is linear in the number of operations, for a given number of concurrent clients.
 */
import { plural } from "../../../src/cli/format.ts";
import { type Citation, cite, contradictionText } from "./contradiction.ts";
import type { Operation } from "./history.ts";
import { eventsOf } from "./linearize.ts";
import { PossibleSums } from "./possible-sums.ts";

/** The sums of additions without an outcome are built once, and those of concurrent additions for each read. */
const unknownRangesMax = 4_096;
const concurrentRangesMax = 256;

/** The sums of the positive and of the negative amounts. Neither is negative. */
type Totals = { readonly up: number; readonly down: number };

/** A read, and the additions around it. */
export type Reading = {
  readonly read: Operation;
  readonly value: number;
  /** The additions that were acknowledged before the read began. */
  readonly certain: Totals;
  /** The additions that began before the read ended. */
  readonly begun: Totals;
  /** The part of `begun` that was acknowledged at some time. */
  readonly acknowledged: Totals;
  /** False if no choice among the additions gives the value, although it may lie in their range. */
  readonly isSum: boolean;
};

const isAddition = ({ name, outcome }: Operation): boolean => name === "add" && outcome !== "fail";

export function checkCounter(operations: readonly Operation[]): string | undefined {
  const tolerance = toleranceOf(operations);
  const readings = readingsOf(operations, tolerance === 0);
  for (const { read, value, certain, begun, isSum } of readings) {
    const least = certain.up - begun.down;
    const greatest = begun.up - certain.down;
    if (value < least - tolerance || value > greatest + tolerance)
      return outOfRangeText(read, least, greatest, operations);
    if (!isSum) {
      const headline =
        "wrong count: no choice among the concurrent additions and those without an outcome gives this sum";
      return contradictionText(headline, cite(read));
    }
  }
  return findSetback(readings, "up", tolerance) ?? findSetback(readings, "down", tolerance);
}

/** Sums of fractions and of huge numbers depend on their order. Returns by how much they may differ, which is 0 for exact sums. */
export function toleranceOf(operations: readonly Operation[]): number {
  const amounts = operations.filter(isAddition).map(({ input }) => Math.abs(Number(input)));
  const total = amounts.reduce((sum, amount) => sum + amount, 0);
  const isExact = Number.isSafeInteger(total) && amounts.every(Number.isInteger);
  return isExact ? 0 : total * amounts.length * Number.EPSILON;
}

/** Returns the successful reads in the order of their ends. Without `triesSums`, every value counts as a sum. */
export function readingsOf(operations: readonly Operation[], triesSums: boolean): Reading[] {
  const readings: Reading[] = [];
  const unknownSums = new PossibleSums(unknownRangesMax);
  const openAdditions = new Set<Operation>();
  const openReads = new Map<Operation, { certain: Totals; concurrent: Operation[] }>();
  let certain: Totals = { up: 0, down: 0 };
  let begun = certain;
  let acknowledged = certain;
  for (const { operation, isEnd } of eventsOf(operations)) {
    const amount = Number(operation.input);
    if (operation.name === "read" && !isEnd) {
      openReads.set(operation, { certain, concurrent: [...openAdditions] });
    } else if (operation.name === "read") {
      const { certain: before, concurrent } = openReads.get(operation)!;
      openReads.delete(operation);
      const value = Number(operation.output);
      const rest = value - (before.up - before.down);
      const isSum = !triesSums || isSumOf(rest, unknownSums, concurrent);
      readings.push({ read: operation, value, certain: before, begun, acknowledged, isSum });
    } else if (isEnd) {
      openAdditions.delete(operation);
      certain = plus(certain, amount);
    } else if (operation.outcome === "ok") {
      begun = plus(begun, amount);
      acknowledged = plus(acknowledged, amount);
      openAdditions.add(operation);
      for (const { concurrent } of openReads.values()) concurrent.push(operation);
    } else {
      begun = plus(begun, amount);
      if (triesSums) unknownSums.add(amount);
    }
  }
  return readings;
}

function plus({ up, down }: Totals, amount: number): Totals {
  return amount > 0 ? { up: up + amount, down } : { up, down: down - amount };
}

function isSumOf(total: number, unknown: PossibleSums, concurrent: readonly Operation[]): boolean {
  if (total === 0) return true;
  const sums = new PossibleSums(concurrentRangesMax);
  for (const { input } of concurrent) sums.add(Number(input));
  return Number.isInteger(total) && unknown.canMake(total, sums);
}

/** Finds a read that has undone additions in this direction, which an earlier read had counted. */
function findSetback(
  readings: readonly Reading[],
  direction: keyof Totals,
  tolerance: number,
): string | undefined {
  const sign = direction === "up" ? 1 : -1;
  const opposite = direction === "up" ? "down" : "up";
  // A read has counted at least this much in the direction, and a later one at most that much.
  const atLeast = ({ value, certain }: Reading): number => sign * value + certain[opposite];
  const atMost = ({ value, begun }: Reading): number => sign * value + begun[opposite];
  // The same holds for the part of it that only additions without an outcome can explain.
  const unknownAtLeast = (each: Reading): number => atLeast(each) - each.acknowledged[direction];
  const unknownAtMost = (each: Reading): number => atMost(each) - each.certain[direction];
  const pair =
    findDecrease(readings, atLeast, (each) => atMost(each) + tolerance) ??
    findDecrease(readings, unknownAtLeast, (each) => unknownAtMost(each) + tolerance);
  return pair && setbackText(...pair);
}

/** Finds two reads, of which the first ended before the second began, and has a floor above the second's ceiling. */
export function findDecrease(
  readings: readonly Reading[],
  floorOf: (earlier: Reading) => number,
  ceilingOf: (later: Reading) => number,
): [Reading, Reading] | undefined {
  let highest: Reading | undefined;
  let ended = 0;
  for (const later of readings.toSorted((a, b) => a.read.startedAt - b.read.startedAt)) {
    for (; readings[ended]!.read.endedAt < later.read.startedAt; ended++) {
      const earlier = readings[ended]!;
      if (highest === undefined || floorOf(earlier) >= floorOf(highest)) highest = earlier;
    }
    if (highest !== undefined && floorOf(highest) > ceilingOf(later)) return [highest, later];
  }
  return undefined;
}

export function setbackText(earlier: Reading, later: Reading): string {
  return contradictionText(
    `wrong count: a read of ${later.value} lacks additions that an earlier read of ${earlier.value} had counted`,
    cite(earlier.read),
    cite(later.read),
  );
}

function outOfRangeText(
  read: Operation,
  least: number,
  greatest: number,
  operations: readonly Operation[],
): string {
  const value = Number(read.output);
  const range = least === greatest ? `of ${least}` : `from ${least} to ${greatest}`;
  const before = operations.filter((each) => isAddition(each) && each.startedAt < read.endedAt);
  return contradictionText(
    `wrong count: ${plural(before.length, "addition")} made a sum ${range}`,
    citeMissed(read, before, value < least ? 1 : -1),
    cite(read, value < least ? `${least - value} too low` : `${value - greatest} too high`),
  );
}

/** A sum does not tell which additions it lacks, so the last one stands for all suspects. */
function citeMissed(read: Operation, additions: readonly Operation[], sign: 1 | -1): Citation[] {
  const suspects = additions.filter(({ input, outcome, endedAt }) => {
    return outcome === "ok" && endedAt < read.startedAt && Math.sign(Number(input)) === sign;
  });
  const note = suspects.length === 1 ? "" : `the last of ${suspects.length} that were `;
  return cite(suspects.at(-1), `${note}acknowledged before the read began`);
}
