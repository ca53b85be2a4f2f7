/** Sets of nodes as people write them: `3`, `node-3`, `0-4`, `0,node-2,4`, `all`. */
import { CoterieError } from "../../../src/core/errors.ts";

/** A daemon is named `node-3`, and a Maelstrom program `n3`. */
const rangePattern = /^(?:node-|n)?(\d{1,6})(?:-(?:node-|n)?(\d{1,6}))?$/;

export function nodeSetUsageError(message: string): never {
  throw new CoterieError("USAGE", message, {
    hint: "a set of nodes is written 3, node-3, 0-4, 0-2,node-7 or all",
  });
}

/** Checks only the spelling, not whether the nodes exist. */
export function isNodeSet(text: string): boolean {
  return text.split(",").every((part) => part === "all" || rangePattern.test(part));
}

/** Ascending, each once. Throws `USAGE` for what is no set, and for nodes that a testnet of `count` has not. */
export function parseNodeSet(text: string, count: number): number[] {
  const nodes = text.split(",").flatMap((part) => parseRange(part, text, count));
  return [...new Set(nodes)].toSorted((a, b) => a - b);
}

function parseRange(part: string, text: string, count: number): number[] {
  if (part === "all") return Array.from({ length: count }, (_, index) => index);
  const match = rangePattern.exec(part);
  if (match === null) return nodeSetUsageError(`"${text}" is not a set of nodes`);
  const first = Number(match[1]);
  const last = Number(match[2] ?? match[1]);
  if (last < first) nodeSetUsageError(`"${part}" is a descending range`);
  if (last >= count) nodeSetUsageError(`there is no node ${last}: the last one is ${count - 1}`);
  return Array.from({ length: last - first + 1 }, (_, index) => first + index);
}

/** The shortest spelling of an ascending list: `0-4,7`; `none` for an empty one. */
export function formatNodeSet(nodes: readonly number[]): string {
  const ranges: [number, number][] = [];
  for (const node of nodes) {
    const range = ranges.at(-1);
    if (range !== undefined && range[1] === node - 1) range[1] = node;
    else ranges.push([node, node]);
  }
  const parts = ranges.map(([first, last]) => (first === last ? `${first}` : `${first}-${last}`));
  return parts.length === 0 ? "none" : parts.join(",");
}
