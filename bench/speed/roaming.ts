/** Runs seeds of the roaming test, and measures how long it takes until all traffic is back after a step. */
import { countTo } from "../../src/cli/options.ts";
import { percentile } from "../../src/core/percentile.ts";
import { parseDuration } from "../../src/core/units.ts";
import { launchersOf } from "../../harness/roaming/builds.ts";
import { randomSeed, seedMax } from "../../testnet/lab/faults/random-faults.ts";
import { planOf, stepsMax } from "../../harness/roaming/plan.ts";
import { type PlanResult, runPlan } from "../../harness/roaming/run-plan.ts";
import { type Measurement, report } from "../support/measurement.ts";
import { parseFlags } from "../../scripts/flags.ts";

const { values } = parseFlags({
  options: {
    from: { type: "string", default: String(randomSeed(1_000_000)) },
    seeds: { type: "string", default: "40" },
    steps: { type: "string", default: "5" },
    builds: { type: "string", default: "current" },
    timeout: { type: "string", default: "60s" },
    hold: { type: "string" },
    keep: { type: "boolean", default: false },
    json: { type: "boolean", default: false },
  },
});
const firstSeed = countTo(seedMax)(values.from);
const seeds = countTo(10_000)(values.seeds);
const steps = countTo(stepsMax)(values.steps);

function print(line: string): void {
  (values.json ? process.stderr : process.stdout).write(`${line}\n`);
}

async function runSeed(seed: number): Promise<PlanResult> {
  print(`seed ${seed}`);
  const result = await runPlan(planOf(seed, steps, { allowsOffice: values.builds === "current" }), {
    launchers: launchersOf(values.builds),
    env: process.env,
    timeoutMs: parseDuration(values.timeout, "--timeout"),
    holdMs: values.hold === undefined ? undefined : parseDuration(values.hold, "--hold"),
    keepsLogs: values.keep,
    print: (line) => print(`  ${line}`),
  });
  if (result.failure !== undefined) {
    const hold = values.hold === undefined ? "" : ` --hold ${values.hold}`;
    print(
      `  replay: npm run bench -- roaming --from ${seed} --seeds 1 --steps ${steps} --builds ${values.builds}${hold}`,
    );
  }
  return result;
}

async function* measure(): AsyncGenerator<Measurement> {
  const results: PlanResult[] = [];
  for (let seed = firstSeed; seed < firstSeed + seeds; seed++) results.push(await runSeed(seed));
  const failed = results.filter(({ failure }) => failure !== undefined).length;
  yield { what: "seeds that failed", wanted: 0, value: failed, unit: "times", details: { seeds } };
  const recoveries = results.flatMap(({ recoveriesMs }) => recoveriesMs);
  const undisturbed = results.flatMap(({ undisturbedMs }) => undisturbedMs ?? []);
  if (recoveries.length === 0) return;
  const recovery = (name: string, rank: number, wanted: number): Measurement => ({
    what: `all traffic is back after a step, ${name}`,
    wanted,
    value: Math.round(percentile(recoveries, rank)),
    unit: "ms",
    details: {
      "passed steps": recoveries.length,
      "ms of the check on an undisturbed network": Math.round(percentile(undisturbed, rank)),
    },
  });
  yield recovery("median", 50, 5_000);
  yield recovery("worst", 100, 20_000);
}

await report(measure(), { json: values.json, seed: firstSeed });
