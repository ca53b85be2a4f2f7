import { setTimeout as sleep } from "node:timers/promises";
import { escapeText, plural } from "../../src/cli/format.ts";
import type { Command } from "../../src/cli/command.ts";
import type { CommandContext } from "../../src/cli/context.ts";
import { countTo, parseDurationOption } from "../../src/cli/options.ts";
import { raceSignal } from "../../src/core/concurrency.ts";
import { CoterieError, exitCodes, toCoterieError } from "../../src/core/errors.ts";
import {
  disagreementsText,
  type MemberStatusResult,
  waitForMemberStatus,
} from "../judge/checkers/convergence.ts";
import { waitUntil } from "../../src/host/wait.ts";
import { runInterruptibly } from "../lab/processes/interruptible.ts";
import { type Finding, findingText } from "../judge/model/check-history.ts";
import { countByType } from "../judge/model/key-load.ts";
import { countByKind, countsText, type DataKind, tally } from "../judge/model/load.ts";
import { dataOption, openSpaces, waitForAgreement } from "../judge/model/spaces.ts";
import { checkAll, underLoad, Workload } from "../judge/model/workload.ts";
import { checkHasDaemons } from "../lab/processes/program.ts";
import {
  faultCommandText,
  faultCommandWords,
  type RandomFaultKind,
  randomFaults,
  randomSeed,
  seededRandom,
  type ScheduledFault,
  seedMax,
} from "../lab/faults/random-faults.ts";
import {
  allowInconclusiveOption,
  countWrites,
  crashesOf,
  inconclusiveError,
  whyNoProgress,
} from "../judge/model/evidence.ts";
import { countsText as operationsText } from "../judge/checkers/inconclusive.ts";
import {
  daemonFaultsOption,
  leftOutText,
  refuseClock,
  untriedKinds,
} from "../lab/faults/fault-kinds.ts";
import { findLeaks, readResourceUsage, type ResourceUsage } from "../run/steps/status-report.ts";
import { runStep } from "../run/steps/steps.ts";
import { commandFor, openTestnet, readRecord } from "../lab/record/testnet.ts";
import { liveNodes, LiveTestnet } from "../lab/processes/nodes.ts";

/** Connections that ended are closed, and their descriptors given back, within this. */
const settleMs = 10_000;
/** On each node, to each kind of data. */
const writesPerSecond = 20;

export function chaosCommand(testnet: Command): void {
  testnet
    .command("chaos")
    .summary("inject random faults under load; then heal, and check that nothing was lost")
    .option("--seed <n>", "the same seed gives the same faults (random)", countTo(seedMax))
    .option("--for <time>", "how long to inject faults (60s)", parseDurationOption)
    .option("--rate <n>", "faults per minute (30)", countTo(6_000))
    .addOption(daemonFaultsOption())
    .addOption(dataOption())
    .addOption(allowInconclusiveOption())
    .examples("coterie testnet chaos --seed 7 --for 60s", "coterie testnet chaos --faults all")
    .run(chaos);
}

type ChaosOptions = {
  readonly dir: string;
  readonly seed?: number;
  readonly for?: number;
  readonly rate?: number;
  readonly faults?: readonly RandomFaultKind[];
  readonly data?: readonly DataKind[];
  readonly allowInconclusive?: boolean;
  readonly timeout?: number;
};

type ChaosRun = {
  readonly call: CommandContext;
  readonly dir: string;
  readonly signal: AbortSignal;
};
type InjectedFault = {
  readonly atMs: number;
  readonly line: string;
  readonly error: string | null;
};
type NodeLosses = { readonly node: number; readonly losses: readonly Finding[] };

/** Prints a script that can be run again, with a summary in comments. */
async function chaos(call: CommandContext, options: ChaosOptions): Promise<number> {
  const { for: forMs = 60_000, rate: perMinute = 30, timeout: timeoutMs = 60_000 } = options;
  const { seed = randomSeed(), faults: kinds, data } = options;
  const { dir, record } = openTestnet(options.dir);
  const nodes = record.nodes.length;
  checkHasDaemons(record, "chaos", "to test a program, see: coterie testnet test --help");
  if (record.program?.clockLibrary === undefined) refuseClock(kinds);
  const drawn = randomFaults({ seed, nodes, forMs, perMinute, kinds, dir });
  const leftOut = leftOutText(kinds, { nodes, dir });
  if (leftOut !== undefined) call.out.noteUnlessJson(leftOut);
  const only = Object.entries({ faults: kinds, data })
    .map(([name, list]) => (list === undefined ? "" : ` --${name} ${list.join(",")}`))
    .join("");
  return runInterruptibly(async (signal) => {
    const run = { call, dir, signal };
    await printLine(
      run,
      `# chaos --seed ${seed} --for ${forMs}ms --rate ${perMinute}${only}, ${nodes} nodes`,
    );
    await healAll(run);
    const testnet = new LiveTestnet(dir);
    const spaces = await raceSignal(openSpaces(testnet, "workload", data), signal);
    const before = await footprints(dir);
    const loads = spaces.map(
      (space) => new Workload(testnet, space, { random: seededRandom(seed), writesPerSecond }),
    );
    const wait = { timeoutMs, signal };
    const unready = await whyNoProgress(testnet, loads, "before", wait);
    if (unready !== null && !options.allowInconclusive) throw inconclusiveError(unready);
    const injected = await underLoad(loads, () => inject(run, drawn, forMs)).catch(
      (error: unknown) => {
        call.out.noteUnlessJson(
          call.runnable(`the faults remain; see them with: ${commandFor(dir, "status")}`),
        );
        throw error;
      },
    );
    await healAll(run);
    const inconclusive = unready ?? (await whyNoProgress(testnet, loads, "after", wait));
    const live = liveNodes(readRecord(dir).record.nodes);
    const [{ agreedMs, difference }, members] = await Promise.all([
      waitForAgreement(spaces, live, wait),
      waitForMemberStatus(
        live,
        live.map(({ node }) => node),
        "alive",
        wait,
      ),
    ]);
    const lost = await lossesOf(dir, loads);
    const { after, leaked } = await waitForRelease(dir, before, signal);
    const convergedMs = agreedMs && Math.round(agreedMs);
    const checked = { convergedMs, members, lost, leaked };
    await report(run, { seed, ...injected, ...checked, loads, before, after, inconclusive });
    checkResult({ dir, ...checked, difference, timeoutMs });
    if (injected.crashes.length > 0) throw new CoterieError("PARTIAL", injected.crashes.join("; "));
    if (inconclusive !== null && !options.allowInconclusive) throw inconclusiveError(inconclusive);
    return exitCodes.ok;
  });
}

/** Each at its time, or at once when those before it took longer. One that fails is noted, and chaos goes on. */
async function inject(
  run: ChaosRun,
  faults: readonly ScheduledFault[],
  forMs: number,
): Promise<Pick<ChaosResult, "faults" | "untried" | "crashes">> {
  const testnet = new LiveTestnet(run.dir);
  const startedAt = performance.now();
  const until = (atMs: number): Promise<void> =>
    sleep(Math.max(0, startedAt + atMs - performance.now()), undefined, { signal: run.signal });
  const injected: InjectedFault[] = [];
  const tried: string[][] = [];
  const crashes: string[] = [];
  for (const { atMs, command } of faults) {
    await until(atMs);
    crashes.push(...crashesOf(testnet));
    const line = commandFor(run.dir, faultCommandText(command));
    await printLine(run, `${line}  # ${(atMs / 1_000).toFixed(1)} s`);
    const error = await runStep(run.call, run.dir, faultCommandWords(command)).then(
      () => null,
      messageOf,
    );
    run.signal.throwIfAborted();
    if (error === null) tried.push(faultCommandWords(command));
    else run.call.out.noteUnlessJson(`this failed: ${error}`);
    injected.push({ atMs, line, error });
  }
  await until(forMs);
  const untried = untriedKinds(tried, testnet.record().nodes.length);
  return { faults: injected, untried, crashes: [...new Set([...crashes, ...crashesOf(testnet)])] };
}

function messageOf(error: unknown): string {
  return toCoterieError(error).message;
}

async function healAll(run: ChaosRun): Promise<void> {
  await printLine(run, commandFor(run.dir, "heal --all"));
  await runStep(run.call, run.dir, ["heal", "--all"]);
}

function footprints(dir: string): Promise<ResourceUsage[]> {
  return Promise.all(liveNodes(readRecord(dir).record.nodes).map(readResourceUsage));
}

async function lossesOf(dir: string, loads: readonly Workload[]): Promise<NodeLosses[]> {
  const nodes = liveNodes(readRecord(dir).record.nodes);
  const all = await Promise.all(
    nodes.map(async (live) => ({ node: live.node.index, losses: await checkAll(loads, live) })),
  );
  return all.filter(({ losses }) => losses.length > 0);
}

async function waitForRelease(
  dir: string,
  before: readonly ResourceUsage[],
  signal: AbortSignal,
): Promise<{ after: ResourceUsage[]; leaked: string[] }> {
  let after: ResourceUsage[] = [];
  let leaked: string[] = [];
  const check = async (): Promise<boolean> => {
    after = await footprints(dir);
    leaked = findLeaks(before, after);
    return leaked.length === 0;
  };
  await waitUntil(check, { timeoutMs: settleMs, everyMs: 500, signal });
  return { after, leaked };
}

type ChaosResult = {
  readonly seed: number;
  readonly faults: readonly InjectedFault[];
  readonly untried: readonly string[];
  readonly crashes: readonly string[];
  readonly inconclusive: string | null;
  readonly loads: readonly Workload[];
  readonly convergedMs: number | null;
  readonly members: MemberStatusResult;
  readonly lost: readonly NodeLosses[];
  readonly before: readonly ResourceUsage[];
  readonly after: readonly ResourceUsage[];
  readonly leaked: readonly string[];
};

async function report(run: ChaosRun, { loads, ...result }: ChaosResult): Promise<void> {
  const { acknowledged, unanswered } = tally(loads);
  const counts = countByType(loads.flatMap(({ segments }) => segments));
  const data = countByKind(loads);
  const writes = { acknowledged, unanswered, ...counts, data };
  const { out } = run.call;
  if (out.json)
    return out.printJson({
      ...result,
      writes,
      counts: countWrites(loads),
    });
  const failed = result.faults.filter(({ error }) => error !== null).length;
  const { convergedMs, members, before, after, lost } = result;
  const agreed = convergedMs === null ? "no agreement" : `agreement after ${convergedMs} ms`;
  await printLine(
    run,
    `# ${plural(result.faults.length, "fault")}, ${failed} of them failed; ${agreed}`,
  );
  await printLine(run, `# faults not tried: ${result.untried.join(", ") || "none"}`);
  await printLine(run, `# ${operationsText(countWrites(loads))}`);
  if (result.inconclusive !== null)
    await printLine(run, `# inconclusive: ${escapeText(result.inconclusive)}`);
  await printLine(run, `# ${membersText(members)}`);
  await printLine(
    run,
    `# ${acknowledged} acknowledged writes, ${plural(countOfLost(lost), "key")} lost or wrong`,
  );
  await printLine(run, `# of these ${countsText(counts)}`);
  await printLine(run, `# by kind of data ${countsText(data)}`);
  await printLine(
    run,
    `# memory ${range(before, rssMiB)} MiB before, ${range(after, rssMiB)} MiB after`,
  );
  await printLine(
    run,
    `# open files ${range(before, descriptorCount)} before, ${range(after, descriptorCount)} after`,
  );
}

function membersText({ disagreements, tookMs }: MemberStatusResult): string {
  if (disagreements.length > 0) return disagreementsText(disagreements);
  return `every node says that all others are alive after ${Math.round(tookMs)} ms`;
}

function countOfLost(lost: readonly NodeLosses[]): number {
  return new Set(lost.flatMap(({ losses }) => losses.map(({ subject }) => subject))).size;
}

const rssMiB = ({ rssBytes }: ResourceUsage): number | null => Math.round(rssBytes / 2 ** 20);
const descriptorCount = ({ descriptors }: ResourceUsage): number | null => descriptors;

function range(all: readonly ResourceUsage[], of: (one: ResourceUsage) => number | null): string {
  const values = all.flatMap((one) => of(one) ?? []);
  return values.length === 0 ? "unknown" : `${Math.min(...values)} to ${Math.max(...values)}`;
}

/** Throws `PARTIAL` (exit code 5) for what was lost or leaked, `TIMEOUT` (4) when the nodes do not agree. */
export function checkResult(
  result: Pick<ChaosResult, "convergedMs" | "members" | "lost" | "leaked"> & {
    readonly dir: string;
    readonly timeoutMs: number;
    readonly difference?: string | undefined;
  },
): void {
  const { dir, convergedMs, members, lost, leaked, timeoutMs, difference } = result;
  if (convergedMs === null) {
    throw new CoterieError(
      "TIMEOUT",
      `no agreement within ${timeoutMs / 1_000} s after the last fault${difference === undefined ? "" : ` (${difference})`}`,
      { hint: `see how they differ with: ${commandFor(dir, "converge")}` },
    );
  }
  const [first] = lost;
  if (first !== undefined) {
    const examples = first.losses.slice(0, 1).map(findingText);
    const example = `node ${first.node}: ${examples.join()}`;
    throw new CoterieError(
      "PARTIAL",
      `acknowledged writes are lost or wrong in ${plural(countOfLost(lost), "key")} (${example})`,
    );
  }
  if (members.disagreements.length > 0) {
    const message = `${timeoutMs / 1_000} s after the last fault ${disagreementsText(members.disagreements)}`;
    throw new CoterieError("TIMEOUT", message);
  }
  if (leaked.length > 0) throw new CoterieError("PARTIAL", leaked.join("; "));
}

async function printLine({ call }: ChaosRun, line: string): Promise<void> {
  if (!call.out.json) await call.out.printLine(call.runnable(line));
}
