/** Says why a history that fits its model still shows too little for a test of several nodes under faults. */
import { type ModelName, transactionWriteOf } from "../../judge/checkers/check.ts";
import { clientsOf } from "../../judge/checkers/clients.ts";
import { exchangesIn, unseenWriters } from "../../judge/checkers/exchanges.ts";
import type { Operation } from "../../judge/checkers/history.ts";
import { hasSucceeded } from "../../judge/checkers/inconclusive.ts";
import { sightings } from "../../judge/checkers/transactions/accesses.ts";
import type { Stage } from "./judge.ts";

const replicatedModels: readonly ModelName[] = ["register", "counter", "set", "log"];
const noExchange =
  "nobody read another's write, so nodes that share nothing would pass; name each process after the node that it asks, and let it write values of its own and read at random";

export function whyUnproven(
  operations: readonly Operation[],
  model: ModelName,
  { nodes, countAtFault, drivesClients }: Omit<Stage, "countAtHeal" | "withinMs">,
): string | undefined {
  if (model === "leader") return undefined;
  if (countAtFault !== undefined && !operations.slice(countAtFault).some(hasSucceeded))
    return "no operation succeeded after the first fault";
  const write = transactionWriteOf(model);
  if (nodes < 2 || (write === undefined && !replicatedModels.includes(model))) return undefined;
  const clients = clientsOf(operations, nodes);
  // The commands of a scenario can send one client to any node.
  if (drivesClients && new Set(clients.values()).size === 1) return undefined;
  const clientOf = ({ process }: Operation): string => clients.get(process)!;
  if (write !== undefined) {
    const isShared = sightings(operations, write).some(
      ({ reader, writer }) => clientOf(reader) !== clientOf(writer),
    );
    return isShared ? undefined : noExchange;
  }
  const [exchange] = exchangesIn(operations, clientOf);
  if (exchange === undefined) return noExchange;
  if (drivesClients) return undefined;
  const [unseen] = unseenWriters(operations.slice(countAtFault), clientOf);
  return (
    unseen &&
    `nobody read any write of process ${unseen} since the first fault, so a node that drops writes would pass; let clients read more often, or use more keys`
  );
}
