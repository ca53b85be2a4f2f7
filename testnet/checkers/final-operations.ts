/** The operations that follow the recovery at the end of a Maelstrom test. */
import { nodeOf } from "./clients.ts";
import type { Operation } from "./history.ts";

/** The keys are names of nodes, such as `node 0`. */
export type FinalOperations = ReadonlyMap<string, readonly Operation[]>;

export function groupByNode(operations: readonly Operation[]): FinalOperations {
  return Map.groupBy(operations, ({ process }) => `node ${nodeOf(process, Infinity) ?? process}`);
}
