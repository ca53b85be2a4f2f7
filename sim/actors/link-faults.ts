/** Faults of the links between nodes. Each returns what ends it. */
import type { Fault, Pair } from "../plan.ts";
import type { SimNode } from "../machine/sim-node.ts";
import type { Wires } from "../transport/wires.ts";

type Direction = ReturnType<Wires["direction"]>;

export function cutLinks(
  wires: Wires,
  nodes: readonly SimNode[],
  { pairs }: Extract<Fault, { kind: "cut" }>,
): () => void {
  const directions = directionsOf(wires, nodes, pairs);
  for (const direction of directions) wires.block(direction);
  return () => {
    for (const direction of directions) wires.unblock(direction);
  };
}

export function shapeLinks(
  wires: Wires,
  nodes: readonly SimNode[],
  fault: Extract<Fault, { kind: "link" }>,
): () => void {
  const { delayMs, jitterMs, resets, drops, duplicates } = fault;
  const changed = directionsOf(wires, nodes, fault.pairs).map((direction) => {
    return { direction, before: { ...direction } };
  });
  for (const { direction } of changed) {
    direction.delayMs += delayMs;
    direction.jitterMs += jitterMs;
    Object.assign(direction, { resets, drops, duplicates });
  }
  return () => {
    for (const { direction, before } of changed) {
      Object.assign(direction, { ...before, blocks: direction.blocks });
    }
  };
}

function directionsOf(
  wires: Wires,
  nodes: readonly SimNode[],
  pairs: readonly Pair[],
): Direction[] {
  return pairs.flatMap(([from, to]) => {
    const [source, target] = [nodes[from], nodes[to]];
    if (source === undefined || target === undefined) return [];
    return [wires.direction(source.peer, target.peer)];
  });
}
