/** `npm run bench -- large-split [--nodes 120,1000] [--seed N]`: an even, silent split in the model of `bench/scale`. */
import { parseFlags } from "../../scripts/flags.ts";
import { runSplit } from "./parts/model/split.ts";
import { withRecordsVerifiedOnce } from "./parts/model/verify-once.ts";

const { values } = parseFlags({
  options: {
    nodes: { type: "string", default: "120,1000" },
    seed: { type: "string", default: "1" },
  },
});

for (const nodes of values.nodes.split(",").map(Number)) {
  const { seconds, falseFailures } = withRecordsVerifiedOnce(() =>
    runSplit(nodes, Number(values.seed)),
  );
  console.log(
    `${nodes} members: all know after ${seconds} s, with ${falseFailures} false failures`,
  );
}
