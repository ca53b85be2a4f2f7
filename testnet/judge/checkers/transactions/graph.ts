/** Finds short cycles in directed graphs. Nothing here recurses, since a path can be as long as the history. */

/** Only edges with a label count towards the length of a cycle. Every cycle must have at least two of them. */
export type Edge<Label> = { readonly to: number; readonly label?: Label };

/** The outgoing edges of each vertex. */
export type Graph<Label> = readonly (readonly Edge<Label>[])[];

/** After this many visits, the shortest cycle so far is good enough. Whether a cycle is found never depends on it. */
const visitsMax = 2_000_000;

/** Returns the labels along a shortest cycle, or undefined if there is no cycle. */
export function shortestCycle<Label>(graph: Graph<Label>): Label[] | undefined {
  const component = components(graph);
  const cyclic = graph.map((edges, from) =>
    edges.filter(({ to }) => component[to] === component[from]),
  );
  const work = { visits: 0 };
  let best: Label[] | undefined;
  for (const [start, edges] of cyclic.entries()) {
    if (edges.length === 0) continue;
    best = cycleThrough(cyclic, start, best?.length ?? Infinity, work) ?? best;
    if (best?.length === 2 || work.visits > visitsMax) break;
    cyclic[start] = []; // No shorter cycle passes through this vertex.
  }
  return best;
}

type Path<Label> = { readonly edge: Edge<Label>; readonly before?: Path<Label> };

/** Searches breadth-first for a cycle that is shorter than `limit`. */
function cycleThrough<Label>(
  graph: Graph<Label>,
  start: number,
  limit: number,
  work: { visits: number },
): Label[] | undefined {
  const visited = new Set<number>();
  let paths: Path<Label>[] = [{ edge: { to: start } }];
  for (let length = 0; length < limit && paths.length > 0; length++) {
    const longer: Path<Label>[] = [];
    for (const path of paths) {
      const { to } = path.edge;
      work.visits++;
      if (to === start && length > 0) return labelsOf(path);
      if (visited.has(to)) continue;
      visited.add(to);
      for (const edge of graph[to]!)
        (edge.label === undefined ? paths : longer).push({ edge, before: path });
    }
    paths = longer;
  }
  return undefined;
}

function labelsOf<Label>(end: Path<Label>): Label[] {
  const labels: Label[] = [];
  for (let path = end; path.before !== undefined; path = path.before) {
    if (path.edge.label !== undefined) labels.push(path.edge.label);
  }
  return labels.toReversed();
}

/** Numbers the strongly connected component of each vertex from 1, by Tarjan's algorithm. */
function components(graph: Graph<unknown>): Int32Array {
  const component = new Int32Array(graph.length);
  const index = new Int32Array(graph.length);
  const lowLink = new Int32Array(graph.length);
  const edgesDone = new Int32Array(graph.length);
  const unassigned: number[] = [];
  let count = 0;
  for (const root of graph.keys()) {
    const path = index[root] === 0 ? [root] : [];
    while (path.length > 0) {
      const vertex = path.at(-1)!;
      if (index[vertex] === 0) {
        index[vertex] = ++count;
        lowLink[vertex] = count;
        unassigned.push(vertex);
      }
      const to = graph[vertex]![edgesDone[vertex]!]?.to;
      if (to === undefined) {
        path.pop();
        if (lowLink[vertex] !== index[vertex]) continue;
        while (component[vertex] === 0) component[unassigned.pop()!] = index[vertex]!;
      } else if (index[to] === 0) {
        path.push(to);
      } else {
        if (component[to] === 0) lowLink[vertex] = Math.min(lowLink[vertex]!, lowLink[to]!);
        edgesDone[vertex]!++;
      }
    }
  }
  return component;
}
