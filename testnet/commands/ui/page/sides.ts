/** Divides the nodes into the boxes that the page draws. */
import type { NodeView, TestnetView } from "../messages.ts";

export type Side = { readonly name: string; readonly members: readonly NodeView[] };
type Cut = Pick<TestnetView, "nodes" | "partition">;

/** False if there is no partition, or if its groups overlap, as those of a bridge or a ring do. Boxes cannot show such groups. */
export function hasSides(partition: Cut["partition"]): partition is NonNullable<Cut["partition"]> {
  return partition !== null && new Set(partition.flat()).size === partition.flat().length;
}

export function sidesOf({ nodes, partition }: Cut): Side[] {
  if (!hasSides(partition)) return [{ name: "Nodes", members: nodes }];
  const byGroup = Map.groupBy(nodes, ({ index }) =>
    partition.findIndex((group) => group.includes(index)),
  );
  return [...byGroup]
    .toSorted(([a], [b]) => a - b)
    .map(([group, members]) => ({ name: group < 0 ? "Not cut off" : `Group ${group}`, members }));
}

/** The order of the ring in which daemons choose their neighbours: by peer id. */
export function inRingOrder(nodes: readonly NodeView[]): NodeView[] {
  return nodes.toSorted((a, b) => {
    const [one, other] = [a.peerId ?? "", b.peerId ?? ""];
    return Number(one > other) - Number(one < other);
  });
}
