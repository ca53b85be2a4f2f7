/** Computes the reachability between nodes during a partition. */
import { blockedSenders, type Partition, partitionedFrom } from "../../lab/record/partition.ts";
import type { Reachability } from "./history.ts";

export type Sides = {
  readonly hears: Reachability;
  /** Nodes that reach one another both ways, over any path. */
  readonly sides: readonly (readonly number[])[];
};

export function reachabilityOf(cut: Partition, count: number): Sides {
  const nodes = Array.from({ length: count }, (_, node) => node);
  const reached = nodes.map((node) => heardBy(cut, node, nodes));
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
