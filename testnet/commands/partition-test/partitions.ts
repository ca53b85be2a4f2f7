/** The kinds of partitions in the partition test. Each round draws anew which nodes are on which side. */
import { formatNodeSet } from "../../lab/record/node-set.ts";

export const partitionKinds = [
  "full",
  "majority",
  "isolated",
  "bridge",
  "ring",
  "one-way",
  "flapping",
] as const;
export type PartitionKind = (typeof partitionKinds)[number];

/** `random` is uniform in [0, 1). Returns the sets of a partition of four nodes or more. */
export function randomPartition(
  kind: PartitionKind,
  count: number,
  random: () => number,
): string[] {
  const order = Array.from({ length: count }, (_, node) => ({ node, at: random() }))
    .toSorted((a, b) => a.at - b.at)
    .map(({ node }) => node);
  return partitionWords(kind, order);
}

function partitionWords(kind: PartitionKind, order: readonly number[]): string[] {
  const half = Math.ceil(order.length / 2);
  const [left, right] = [order.slice(0, half), order.slice(half)];
  switch (kind) {
    // in three where there are enough for it, else in two
    case "full": {
      const third = Math.ceil(order.length / 3);
      if (order.length < 5) return formatGroups(left, right);
      return formatGroups(
        order.slice(0, third),
        order.slice(third, 2 * third),
        order.slice(2 * third),
      );
    }
    case "majority":
    case "flapping": {
      const few = Math.max(1, Math.floor((order.length - 1) / 2));
      return formatGroups(order.slice(0, few), order.slice(few));
    }
    case "isolated":
      return formatGroups(order.slice(0, 1), order.slice(1));
    case "bridge":
      return formatGroups(left, [left[0]!, ...right]);
    case "ring":
      return formatGroups(...order.map((node, at) => [node, order[(at + 1) % order.length]!]));
    default:
      return [`${formatGroup(left)}>${formatGroup(right)}`];
  }
}

function formatGroups(...groups: readonly (readonly number[])[]): string[] {
  return groups.map(formatGroup);
}

function formatGroup(nodes: readonly number[]): string {
  return formatNodeSet(nodes.toSorted((a, b) => a - b));
}
