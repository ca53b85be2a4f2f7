/** A solution for each of Maelstrom's workloads: `node solutions.ts WORKLOAD [BUG]`. It is correct unless a bug is named. */
import { type Handlers, serve } from "./protocol.ts";
import { broadcast, echo, gCounter, gSet, pnCounter, uniqueIds } from "./solutions/basic.ts";
import type { Bug } from "./solutions/bugs.ts";
import { kafka } from "./solutions/kafka.ts";
import { linKv } from "./solutions/lin-kv.ts";
import { listTransactions, registerTransactions } from "./solutions/transactions.ts";

const solutions: Record<string, (bug?: Bug) => Handlers> = {
  echo,
  "unique-ids": uniqueIds,
  broadcast,
  "g-set": gSet,
  "g-counter": gCounter,
  "pn-counter": pnCounter,
  "lin-kv": linKv,
  kafka,
  "txn-rw-register": registerTransactions,
  "txn-list-append": listTransactions,
};

const [workload = "", bug] = process.argv.slice(2);
serve(solutions[workload]!(bug as Bug | undefined));
