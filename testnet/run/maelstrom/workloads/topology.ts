/** The neighbours that the workload `broadcast` suggests to each node. */

/** Returns the indexes around a node. Those that no node has are ignored. */
type Neighbours = (at: number, count: number) => number[];

const grid: Neighbours = (at, count) => {
  const side = Math.ceil(Math.sqrt(count));
  const isInRow = (other: number): boolean => Math.floor(other / side) === Math.floor(at / side);
  return [at + side, at - side, ...[at + 1, at - 1].filter(isInRow)];
};

function tree(width: number): Neighbours {
  return (at) => {
    const children = Array.from({ length: width }, (_, child) => width * at + 1 + child);
    return [Math.floor((at - 1) / width), ...children];
  };
}

const topologies = {
  grid,
  line: (at) => [at - 1, at + 1],
  total: (at, count) => Array.from({ length: count }, (_, other) => other).toSpliced(at, 1),
  tree: tree(2),
  tree2: tree(2),
  tree3: tree(3),
  tree4: tree(4),
} as const satisfies Record<string, Neighbours>;

export type TopologyName = keyof typeof topologies;
export const topologyNames = Object.keys(topologies) as TopologyName[];

export function topologyOf(name: TopologyName, nodes: readonly string[]): Record<string, string[]> {
  const around = (at: number): string[] =>
    topologies[name](at, nodes.length).flatMap((other) => nodes[other] ?? []);
  return Object.fromEntries(nodes.map((node, at) => [node, around(at)]));
}
