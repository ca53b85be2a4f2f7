/** `npm run bench -- orbitdb [writes | spread | healing]...`: Coterie beside OrbitDB. Needs Linux and nftables. See bench/README.md. */
import { parseFlags, refuse } from "../../../scripts/flags.ts";
import type { Measure } from "../../support/comparison.ts";
import { printLoad, requireThat, wholeNumber } from "../../support/measurement.ts";
import { hasOwnLoopback, withOwnLoopback } from "../../support/own-loopback.ts";
import { installPinned } from "../../support/pinned-packages.ts";
import { compare, printHead } from "../../support/side-by-side.ts";
import { coterie, orbitDb, type System } from "./replicas.ts";
import { healing, spread, writes } from "./workloads.ts";

const { values, positionals } = parseFlags({
  allowPositionals: true,
  options: {
    runs: { type: "string", default: "3" },
    writes: { type: "string", default: "10000" },
    nodes: { type: "string", default: "10" },
    "cut-seconds": { type: "string", default: "30" },
  },
});
const runs = wholeNumber("--runs", values.runs, 1);
const all = [
  writes(wholeNumber("--writes", values.writes, 1)),
  spread(wholeNumber("--nodes", values.nodes, 2)),
  healing(wholeNumber("--cut-seconds", values["cut-seconds"], 1)),
];
const names = all.map(({ name }) => name);
for (const word of positionals)
  if (!names.includes(word)) refuse(`"${word}" is not one of ${names.join(", ")}`);

const loader = installPinned("orbitdb", import.meta.dirname); // while the registry is in reach
const code = withOwnLoopback();
if (code !== undefined) process.exit(code);
requireThat(hasOwnLoopback, "this user may create network namespaces");
printLoad("before");
printHead();
for (const { name, rows, measure } of all) {
  if (positionals.length > 0 && !positionals.includes(name)) continue;
  const on =
    (system: System): Measure =>
    (folder, stack) =>
      measure(system(folder, stack));
  const sides = { ours: on(coterie), theirs: on(orbitDb(loader)) };
  await compare({ name, rows, peer: "OrbitDB", needs: ["nft", "nftables"], ...sides }, runs);
}
