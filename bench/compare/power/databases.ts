/** Does what `testnet test --faults power` does to a database, but does not reduce a failure. */
import { join } from "node:path";
import { quote } from "../../../src/cli/next-steps.ts";
import { checkHistory } from "../../../testnet/judge/checkers/check.ts";
import { temporaryTestnetDir } from "../../../testnet/run/steps/temporary-testnet.ts";
import { randomFaults } from "../../../testnet/lab/faults/random-faults.ts";
import { parseScenario } from "../../../testnet/run/scenario/parse.ts";
import { randomScenario } from "../../../testnet/run/scenario/random-scenario.ts";
import { findFailure } from "../../../testnet/run/scenario/recorder.ts";
import { runScenario } from "../../../testnet/run/scenario/run-scenario.ts";
import { commandContext } from "../../support/measurement.ts";
import type { SeedOptions, SeedResult } from "./daemons.ts";

const example = join(import.meta.dirname, "../../../examples/partition-tests/databases.py");

/** Rejects if the run fails for another reason than its history. */
export async function testDatabase(words: string, options: SeedOptions): Promise<SeedResult> {
  const test = {
    nodes: 3,
    program: `python3 ${quote(example)} ${words}`,
    daemon: false,
    always: [],
    eventually: [],
    eventuallyMs: 60_000,
    model: "set",
  } as const;
  const faults = randomFaults({ ...options, nodes: test.nodes, perMinute: 30, kinds: ["power"] });
  const scenario = parseScenario(words, randomScenario(test, faults, options.forMs));
  const { steps, history } = await runScenario(commandContext(), scenario, {
    dir: temporaryTestnetDir({ power: true }),
    signal: new AbortController().signal,
  });
  const { problems, counts } = checkHistory(history ?? "", "set");
  const failure = findFailure(steps);
  if (failure !== undefined && problems.length === 0) {
    throw new Error(`${words}, seed ${options.seed}: ${failure.text}: ${failure.seen}`);
  }
  const cuts = steps.filter(({ ok, text }) => ok && text.endsWith("--power")).length;
  return { problems, counts: { "successful operations": counts.ok, "power failures": cuts } };
}
