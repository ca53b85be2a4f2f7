/** The faults of a soak test. */
import { setTimeout as sleep } from "node:timers/promises";
import { toCoterieError } from "../../../src/core/errors.ts";
import type { TemporaryTestnet } from "../../run/steps/temporary-testnet.ts";
import { isOutage, type SingleFaultKind, untriedKinds } from "../../lab/faults/fault-kinds.ts";
import {
  type FaultCommand,
  faultCommandText,
  faultCommandWords,
  randomFaults,
} from "../../lab/faults/random-faults.ts";
import { crashesOf } from "../../judge/model/evidence.ts";
import type { InjectedFault } from "./report.ts";
import type { Sampler } from "../../judge/usage/samples.ts";

/** One node in so many is paused instead of killed: only there can growth be seen. */
const steadyNodesShare = 4;
/** Times between random faults vary, so a few more than wanted are drawn. */
const surplus = 1.1;

type FaultOptions = {
  readonly seed: number;
  readonly forMs: number;
  readonly perHour: number;
  readonly kinds: readonly SingleFaultKind[];
};

type Injected = {
  readonly faults: readonly InjectedFault[];
  readonly untried: readonly SingleFaultKind[];
  readonly crashes: readonly string[];
};

/** At regular times, or at once when those before took longer. Outages spare no node. */
export async function injectFaults(
  testnet: TemporaryTestnet,
  sampler: Sampler,
  { seed, forMs, perHour, kinds }: FaultOptions,
): Promise<Injected> {
  const nodes = testnet.record().nodes.length;
  const hasOutages = kinds.some(isOutage);
  const steady = hasOutages ? 0 : Math.max(1, Math.floor(nodes / steadyNodesShare));
  const perMinute = (perHour * surplus) / 60;
  const drawnMs = hasOutages ? 2 * forMs : forMs; // rounds keep to the rate only roughly
  const drawn = randomFaults({ seed, nodes, forMs: drawnMs, perMinute, kinds, dir: testnet.dir });
  const startedAt = performance.now();
  const faults: InjectedFault[] = [];
  const tried: string[][] = [];
  const crashes: string[] = [];
  for (const fault of drawn) {
    const dueMs = (faults.length * 60_000) / perMinute;
    await sleep(Math.max(0, startedAt + dueMs - performance.now()));
    const atMs = performance.now() - startedAt;
    if (atMs > forMs) break;
    crashes.push(...crashesOf(testnet));
    const command = spareSteadyNodes(fault.command, steady);
    if (command.verb === "pause") sampler.paused(Number(command.args[0]));
    const words = faultCommandWords(command);
    const error = await testnet.run(...words).then(
      () => null,
      (thrown: unknown) => toCoterieError(thrown).message,
    );
    if (error === null) tried.push(words);
    faults.push({ atMs, line: faultCommandText(command), error });
  }
  return { faults, untried: untriedKinds(tried, nodes), crashes };
}

function spareSteadyNodes(command: FaultCommand, steady: number): FaultCommand {
  const { verb, args } = command;
  if (steady === 0 || Number(args[0]) >= steady) return command;
  if (verb === "kill") return { ...command, verb: "pause" };
  return verb === "start" ? { ...command, verb: "resume" } : command;
}
