/** Checks that every node has all data after recovery, which the models of logs and weak transactions do not demand. */
import { type ModelName, transactionWriteOf } from "./check.ts";
import { cite, contradictionText } from "./contradiction.ts";
import { groupByNode, type Recovery } from "./final-operations.ts";
import type { Operation } from "./history.ts";
import { findLostCommit, whyCommitsUnread } from "./kafka-commits.ts";
import { findMissingMessage, whyLogsUnread } from "./kafka.ts";
import type { ConsistencyModel } from "./transactions/consistency-models.ts";
import { checkReplicas } from "./transactions/replicas.ts";

/** The operations must fit the model. Those from the index `finalFrom` on are the final reads. */
export function checkRecovery(
  all: readonly Operation[],
  model: ModelName,
  consistency: ConsistencyModel,
  finalFrom: number,
): Recovery {
  const load = all.slice(0, finalFrom);
  const final = all.slice(finalFrom);
  const nodes = groupByNode(final);
  const write = transactionWriteOf(model);
  if (write !== undefined) return checkReplicas(all, nodes, write, consistency);
  if (model === "kafka") {
    return {
      problems: [findMissingMessage(load, nodes) ?? [], findLostCommit(load, nodes) ?? []].flat(),
      doubt: whyLogsUnread(nodes) ?? whyCommitsUnread(nodes),
    };
  }
  // Followers may refuse reads, so one node that answers is enough.
  if (model !== "register" || final.length === 0 || final.some(({ outcome }) => outcome === "ok"))
    return { problems: [] };
  const headline = "no node served a read after the recovery time";
  return { problems: [], doubt: contradictionText(headline, cite(final.at(-1))) };
}
