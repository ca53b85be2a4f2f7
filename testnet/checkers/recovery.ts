/** Checks that every node has all data after recovery. Logs and weak transactions may lag forever, so these are only warnings. */
import { type ModelName, transactionWriteOf } from "./check.ts";
import { groupByNode } from "./final-operations.ts";
import type { Operation } from "./history.ts";
import { finalCommitWarnings } from "./kafka-commits.ts";
import { findMissingMessage } from "./kafka.ts";
import { replicaWarnings } from "./transactions/replicas.ts";

/** The operations must fit the model. Those from the index `finalFrom` on are the final reads. */
export function recoveryWarnings(
  all: readonly Operation[],
  model: ModelName,
  finalFrom: number,
): string[] {
  const load = all.slice(0, finalFrom);
  const nodes = groupByNode(all.slice(finalFrom));
  const write = transactionWriteOf(model);
  if (write !== undefined) return replicaWarnings(all, nodes, write);
  if (model !== "kafka") return [];
  return [findMissingMessage(load, nodes) ?? [], finalCommitWarnings(load, nodes)].flat();
}
