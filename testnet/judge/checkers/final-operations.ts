/** The operations that follow the recovery at the end of a Maelstrom test. */
import { nodeOf } from "./clients.ts";
import type { Operation } from "./history.ts";

/** The keys are names of nodes, such as `node 0`. */
export type FinalOperations = ReadonlyMap<string, readonly Operation[]>;

export type Recovery = {
  /** What a node has lost, or has differently from another. */
  readonly problems: readonly string[];
  /** Why the final reads could have missed a loss. */
  readonly doubt?: string | undefined;
};

export const slowReplicationAdvice =
  "if replication is only slow, raise --recovery-time, or --timeout of testnet test";

export function groupByNode(operations: readonly Operation[]): FinalOperations {
  return Map.groupBy(operations, ({ process }) => `node ${nodeOf(process, Infinity) ?? process}`);
}
