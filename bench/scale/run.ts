/**
 * `npm run bench -- scale [--nodes 10,100,1000 --seed 1 --json --write]` simulates networks of these sizes. Two other parts measure
 * real daemons instead, and need a quiet machine:
 *
 *  - `--calibrate [--daemons 10,50]` measures the networks that the simulation is compared with.
 *  - `--footprint [--members 1000,10000]` measures what the number of members costs each node.
 *
 * Parts that do not run keep their figures in scale.json. `--write` updates that file, the pages and the plot.
 */
import { hasOwnLoopback, withOwnLoopback } from "../support/own-loopback.ts";
import { measureDaemons } from "./parts/daemons.ts";
import { measureFootprint } from "./parts/footprint/footprint.ts";
import { type Figures, readFigures, tablesOf, writeReport } from "./parts/report.ts";
import { runSize } from "./parts/runs.ts";
import { parseFlags } from "../../scripts/flags.ts";

const { values } = parseFlags({
  options: {
    nodes: { type: "string", default: "10,100,1000" },
    seed: { type: "string", default: "1" },
    calibrate: { type: "boolean", default: false },
    daemons: { type: "string", default: "10,50" },
    footprint: { type: "boolean", default: false },
    members: { type: "string", default: "1000,10000" },
    json: { type: "boolean", default: false },
    write: { type: "boolean", default: false },
  },
});

const calibration = { writes: 200, writesPerSecond: 5, kills: 3, idleMs: 30_000 };

function logProgress(what: string): void {
  process.stderr.write(`${what}\n`);
}

/** The largest last, since a process does not return the memory of a run before the next. */
async function forSizes<T>(text: string, run: (size: number) => T | Promise<T>): Promise<T[]> {
  const sizes = text.split(",").map(Number);
  if (!sizes.every((one) => Number.isInteger(one) && one >= 10 && one <= 100_000)) {
    throw new Error(`not numbers from 10 to 100,000: ${text}`);
  }
  const results: T[] = [];
  for (const size of sizes.toSorted((a, b) => a - b)) {
    logProgress(`size ${size}`);
    results.push(await run(size));
  }
  return results;
}

async function runParts(): Promise<Partial<Figures>> {
  const { calibrate, footprint } = values;
  if (!calibrate && !footprint) {
    const seed = Number(values.seed);
    const runs = await forSizes(values.nodes, (nodes) => runSize(nodes, seed, logProgress));
    return { seed, runs };
  }
  const options = { ...calibration, ownLoopback: hasOwnLoopback };
  return {
    ...(calibrate && {
      measured: await forSizes(values.daemons, (nodes) => measureDaemons({ nodes, ...options })),
    }),
    ...(footprint && { footprints: await forSizes(values.members, measureFootprint) }),
  };
}

const exitCode = values.calibrate || values.footprint ? withOwnLoopback() : undefined;
if (exitCode !== undefined) {
  process.exitCode = exitCode;
} else {
  const fresh = await runParts();
  const figures = { ...readFigures(), ...fresh };
  if (values.write) writeReport(figures);
  const text = values.json
    ? JSON.stringify(figures)
    : Object.values(tablesOf(figures)).join("\n\n");
  process.stdout.write(`${text}\n`);
}
