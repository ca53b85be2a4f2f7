/** `npm run bench -- healing [--nodes 12] [--seeds 5] [--slowdown-ms 1500]`: simulated splits. */
import { parseArgs } from "node:util";
import { simulateSplit } from "../../sim/split.ts";
import { requireThat } from "../measurement.ts";

const { values } = parseArgs({
  options: {
    nodes: { type: "string", default: "12" },
    seeds: { type: "string", default: "5" },
    "slowdown-ms": { type: "string", default: "1500" },
  },
});
const options = { nodes: Number(values.nodes), slowdownMs: Number(values["slowdown-ms"]) };

for (let seed = 1; seed <= Number(values.seeds); seed++) {
  const { violations, ...figures } = await simulateSplit({ ...options, seed });
  const printed = Object.entries(figures).map(([name, value]) => `${name} ${Math.round(value)}`);
  process.stdout.write(`seed ${seed}: ${printed.join(", ")}\n`);
  requireThat(violations.length === 0, `the simulator reports nothing ${violations.join("; ")}`);
}
