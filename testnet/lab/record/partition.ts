/** Partitions as people write them (`0-4 5-9`, `'0-4>5-9'`). Groups may overlap: a node in two groups is a bridge between them. */
import { CoterieError } from "../../../src/core/errors.ts";
import { nodeSetUsageError, parseNodeSet, formatNodeSet } from "./node-set.ts";
import type { OneWayCut, TestnetRecord } from "./schema.ts";

/** The two sides of `0-4>5-9`, or undefined for what has no arrow. Throws `USAGE`. */
export function parseOneWay(
  word: string,
  count: number,
): { from: number[]; to: number[] } | undefined {
  const sides = word.split(">");
  if (sides.length === 1) return undefined;
  if (sides.length > 2) nodeSetUsageError(`"${word}" has more than one arrow`);
  const [from = [], to = []] = sides.map((side) => parseNodeSet(side, count));
  return { from, to };
}

export type Partition = Pick<TestnetRecord, "partition" | "oneWay" | "silent">;

/** Indexes of the nodes that `index` cannot reach: those that share no group with it. Empty for a node in no group. */
export function partitionedFrom(partition: Partition["partition"], index: number): number[] {
  const own = partition?.filter((group) => group.includes(index)) ?? [];
  if (partition === null || own.length === 0) return [];
  const reached = new Set(own.flat());
  return [...new Set(partition.flat())].filter((other) => !reached.has(other));
}

/** Indexes of the nodes whose packets do not reach `index`. */
export function blockedSenders(oneWay: Partition["oneWay"], index: number): number[] {
  const unheard = oneWay.filter(({ to }) => to.includes(index)).flatMap(({ from }) => from);
  return [...new Set(unheard)].filter((other) => other !== index);
}

/** The nodes that hear this one and that it hears, with itself. */
export function reachableNodes(
  { partition, oneWay }: Partition,
  count: number,
  index: number,
): number[] {
  const cutOff = [...partitionedFrom(partition, index), ...blockedSenders(oneWay, index)];
  return Array.from({ length: count }, (_, other) => other).filter(
    (other) => !cutOff.includes(other) && !blockedSenders(oneWay, other).includes(index),
  );
}

export function isolatedNodes(cuts: Partition, count: number): number[] {
  return Array.from({ length: count }, (_, index) => index).filter(
    (index) => reachableNodes(cuts, count, index).length <= count / 2,
  );
}

/**
 * Of `0-4 5-9` (apart), `0-5 5-9` (node 5 is a bridge), `0-4>5-9` (one way), or both kinds. A single set is apart from all other nodes.
 * Throws `USAGE`.
 */
export function parsePartition(words: readonly string[], count: number): Partition {
  const groups: number[][] = [];
  const oneWay: OneWayCut[] = [];
  for (const word of words) {
    const arrow = parseOneWay(word, count);
    if (arrow === undefined) groups.push(parseNodeSet(word, count));
    else oneWay.push(arrow);
  }
  const [only = []] = groups;
  if (groups.length === 1) {
    const others = Array.from({ length: count }, (_, index) => index);
    groups.push(others.filter((index) => !only.includes(index)));
  }
  const partition = groups.length === 0 ? null : groups;
  const apart = groups.flat().some((index) => partitionedFrom(partition, index).length > 0);
  if (groups.length > 0 && !apart) partitionUsageError("these groups separate no nodes");
  for (const { from, to } of oneWay) {
    if (to.every((index) => blockedSenders([{ from, to }], index).length === 0)) {
      partitionUsageError(`${formatNodeSet(from)} cannot be cut off from itself`);
    }
  }
  return { partition, oneWay };
}

function partitionUsageError(message: string): never {
  throw new CoterieError("USAGE", message, {
    hint: "a partition is written 0-4 5-9, with a bridge 0-5 5-9, or one way '0-4>5-9'",
  });
}

/** As a person writes it: `0-4 | 5-9, 3 > 4`. */
export function formatPartition({ partition, oneWay, silent }: Partition): string {
  const groups = partition === null ? [] : [partition.map(formatNodeSet).join(" | ")];
  const arrows = oneWay.map(({ from, to }) => `${formatNodeSet(from)} > ${formatNodeSet(to)}`);
  const text = [...groups, ...arrows].join(", ");
  return silent && text !== "" ? `${text} (silent)` : text;
}
