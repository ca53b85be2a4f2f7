/** The kinds of partitions in the partition test. Each round draws anew which nodes are on which side. */
import {
  blockedSenders,
  parsePartition,
  type Partition,
  partitionedFrom,
} from "../../lab/record/partition.ts";
import { formatNodeSet } from "../../lab/record/node-set.ts";
import type { Reachability } from "../../judge/model/history.ts";

export const partitionKinds = [
  "full",
  "majority",
  "isolated",
  "bridge",
  "ring",
  "asymmetric",
  "flapping",
] as const;
export type PartitionKind = (typeof partitionKinds)[number];

export type PartitionPlan = {
  readonly kind: PartitionKind;
  readonly words: readonly string[];
  /** The cut comes and goes while it lasts. */
  readonly flaps: boolean;
  readonly hears: Reachability;
  /** Nodes that reach one another both ways, over any path. */
  readonly sides: readonly (readonly number[])[];
};

/** `random` is uniform in [0, 1). Of four nodes or more. */
export function randomPartition(
  kind: PartitionKind,
  count: number,
  random: () => number,
): PartitionPlan {
  const order = Array.from({ length: count }, (_, node) => ({ node, at: random() }))
    .toSorted((a, b) => a.at - b.at)
    .map(({ node }) => node);
  const words = partitionWords(kind, order);
  const flaps = kind === "flapping";
  return { kind, words, flaps, ...reachabilityOf(words, count, flaps) };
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

/** The words as one split that a caller names himself, such as `0-4 5-9`. */
export function parsePartitionPlan(words: readonly string[], count: number): PartitionPlan {
  return { kind: "full", words, flaps: false, ...reachabilityOf(words, count, false) };
}

function reachabilityOf(
  words: readonly string[],
  count: number,
  flaps: boolean,
): Pick<PartitionPlan, "hears" | "sides"> {
  const cut = parsePartition(words, count);
  const nodes = Array.from({ length: count }, (_, node) => node);
  const reached = nodes.map((node) => (flaps ? new Set(nodes) : heardBy(cut, node, nodes)));
  const hears: Reachability = (to, from) => reached[to]?.has(from) === true;
  const both = (a: number, b: number): boolean => hears(a, b) && hears(b, a);
  const sides = nodes.flatMap((node) => {
    const side = nodes.filter((other) => both(node, other));
    return side[0] === node ? [side] : [];
  });
  return { hears, sides };
}

/** Itself included. */
function heardBy(
  { partition, oneWay }: Partition,
  node: number,
  nodes: readonly number[],
): Set<number> {
  const heard = new Set([node]);
  for (const at of heard) {
    const deaf = new Set([...partitionedFrom(partition, at), ...blockedSenders(oneWay, at)]);
    for (const other of nodes) if (!deaf.has(other)) heard.add(other);
  }
  return heard;
}
