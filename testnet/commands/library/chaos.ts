/** `Testnet.chaos`: random faults and checks in a testnet that is already up. */
import type { CommandContext } from "../../../src/cli/context.ts";
import { CoterieError } from "../../../src/core/errors.ts";
import { parseDuration } from "../../../src/core/units.ts";
import { consistencyModelsOf } from "../../judge/checkers/transactions/consistency-models.ts";
import {
  parseFaultKinds,
  possibleFaultKinds,
  randomFaults,
  randomSeed,
} from "../../lab/faults/random-faults.ts";
import { leftOutText } from "../../lab/faults/fault-kinds.ts";
import { readRecord } from "../../lab/record/testnet.ts";
import { parseScenario } from "../../run/scenario/parse.ts";
import { randomScenario } from "../../run/scenario/random-scenario.ts";
import { findFailure } from "../../run/scenario/recorder.ts";
import { runInTestnet } from "../../run/scenario/run-scenario.ts";
import {
  idleFaultsText,
  operationsText,
  untriedIn,
  untriedLines,
} from "../../run/scenario/summary.ts";
import { otherWarningsOf, warningText } from "../../run/scenario/warnings.ts";
import { writeFatesText } from "../../run/scenario/write-fates.ts";
import type { ChaosOptions } from "./options.ts";

const eventuallyMs = 30_000;

export async function runChaos(
  call: CommandContext,
  dir: string,
  options: ChaosOptions,
): Promise<void> {
  const { seed = randomSeed(), rate: perMinute = 30, model } = options;
  const time: unknown = options.for ?? "30s"; // A caller in JavaScript may give a number.
  const forMs = parseDuration(String(time), "for");
  const { nodes, program } = readRecord(dir).record;
  const test = {
    nodes: nodes.length,
    program: program?.command,
    daemon: program?.isAlone !== true,
    always: [options.always ?? []].flat(),
    eventually: [options.eventually ?? []].flat(),
    eventuallyMs,
    model,
    lastReads: model !== undefined && options.lastReads,
    consistencyModels: consistencyModelsOf(options.consistencyModels),
    independent: options.independent,
    availability: options.availability,
    strict: options.strict,
    allowInconclusive: options.allowInconclusive,
  };
  const kinds = parseFaultKinds([options.faults ?? possibleFaultKinds].flat().join(","));
  const faults = randomFaults({ seed, nodes: nodes.length, forMs, perMinute, kinds, dir });
  const leftOut = leftOutText(kinds, { nodes: nodes.length, dir });
  if (leftOut !== undefined) call.out.note(leftOut);
  const scenario = parseScenario(`seed ${seed}`, randomScenario(test, faults, forMs));
  const signal = new AbortController().signal;
  const report = await runInTestnet(call, scenario, { dir, signal });
  const untried = untriedLines(untriedIn(report), options.faults === undefined ? [] : kinds);
  call.out.note([`seed ${seed}: ${operationsText(report)}`, ...untried].join("; "));
  const { steps, writeCounts } = report;
  const idle = idleFaultsText(steps);
  if (idle !== undefined) call.out.note(idle);
  for (const warning of otherWarningsOf(steps)) call.out.note(warningText(warning));
  const failed = findFailure(steps);
  if (failed === undefined) return;
  const injected = steps.filter(({ kind }) => kind === "testnet").map(({ text }) => text);
  const message = `seed ${seed}: ${failed.text}: ${failed.seen}; faults before: ${injected.join("; ") || "none"}`;
  const losses = writeCounts ? `\n${writeFatesText(writeCounts)}` : "";
  throw new CoterieError(
    failed.inconclusive ? "INCONCLUSIVE" : "SCENARIO_FAILED",
    message + losses,
  );
}
