/** Decides how much history stays. Live data comes first, and the oldest versions go first. */
import type { Objects } from "../format/history.ts";

/** A section, or versions that are about to become one. */
export type Generation = {
  readonly leftAtMs: number;
  readonly packs: Objects;
  /** What its records take. */
  readonly logBytes: number;
};

/** Returns what an object would take without any history. */
export type LiveBytes = (object: string) => number;

/** Each cut costs a checkpoint, so it frees at least this share of the history. */
const cutShareMin = 1 / 4;

/** Returns the bytes that each generation adds to the live data and to the newer ones. They are given the oldest first. */
export function costsOf(generations: readonly Generation[], liveBytes: LiveBytes): number[] {
  const counted = new Set<string>();
  const costOf = ({ logBytes, packs }: Generation): number =>
    packs.entries().reduce((sum, [object, bytes]) => {
      if (counted.has(object)) return sum;
      counted.add(object);
      return sum + Math.max(0, bytes - liveBytes(object));
    }, logBytes);
  return generations.toReversed().map(costOf).toReversed();
}

/** Returns how many of the oldest generations must go to free `wantedBytes`, and what that frees. */
export function cutOf(
  costs: readonly number[],
  wantedBytes: number,
): { count: number; bytes: number } {
  const total = costs.reduce((sum, cost) => sum + cost, 0);
  const goal = wantedBytes > 0 ? Math.max(wantedBytes, cutShareMin * total) : 0;
  let [count, bytes] = [0, 0];
  while (bytes < goal && count < costs.length) bytes += costs[count++]!;
  return { count, bytes };
}
