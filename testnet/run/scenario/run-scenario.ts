/** Starts a testnet, runs the steps of a scenario in it, and stops it whatever their result. */
import { type CommandContext, silent } from "../../../src/cli/context.ts";
import { CoterieError, exitCodes, toCoterieError } from "../../../src/core/errors.ts";
import { down } from "../steps/start-stop.ts";
import { up } from "../steps/up.ts";
import { checkShapes } from "../../judge/checkers/check.ts";
import { fullMembershipMs, waitForFullMembership } from "../../judge/checkers/convergence.ts";
import { hasHistory, readHistory } from "../../lab/record/history-file.ts";
import { printLogs } from "../maelstrom/print-logs.ts";
import { exactSizes, maelstromReport } from "./maelstrom-report.ts";
import { countByType } from "../../judge/model/key-load.ts";
import { countByKind } from "../../judge/model/load.ts";
import { countWrites } from "../../judge/model/workload.ts";
import { logEnd } from "../../lab/processes/log-end.ts";
import type { NetKind } from "../../lab/netns/namespaces.ts";
import { readRecord } from "../../lab/record/testnet.ts";
import { liveNodes } from "../../lab/processes/nodes.ts";
import type { Operation } from "../../judge/checkers/history.ts";
import { hasWriteCounts, noProof } from "../../judge/checkers/write-counts.ts";
import { workloads } from "../maelstrom/workloads/workloads.ts";
import { type Evidence, withKeys } from "./evidence.ts";
import { lineTimes, operationSpans } from "./operations.ts";
import type { Scenario } from "./parse.ts";
import { findFailure, Recorder, type ScenarioReport, type StepResult } from "./recorder.ts";
import { finishes, lastModel } from "./recovery-step.ts";
import { runSteps, ScenarioContext } from "./run.ts";
import { type KeepOptions, keepRun } from "./runs/keep-run.ts";
import { settle, type Settled, settlingText } from "./settle.ts";
import { timeOfDay, withTimesOfDay } from "./time-of-day.ts";
import { proofOfLastReads, writeFates } from "./write-fates.ts";

/** After Ctrl-C, a longer history is saved, but not drawn. */
const hurriedHistoryCharsMax = 200_000;

/** For the fixed workload: these histories fill within minutes. */
const smallHistories = '[state]\nhistorySize = "256KiB"\n[folders]\nhistory = "16KiB"\n';

export type ScenarioOptions = {
  /** Folder of the testnet. */
  readonly dir: string;
  readonly signal: AbortSignal;
  /** Leaves the testnet running. */
  readonly keep?: boolean;
  /** The testnet is running already, and stays so. */
  readonly isUp?: boolean;
  /** After a set or log has failed its check, ends the faults and waits to count what is lost; see `settle.ts`. */
  readonly settles?: boolean;
  /** Says where the files of the run are kept, if at all. */
  readonly keepFiles?: (report: ScenarioReport) => KeepOptions | undefined;
  /** Words the command's last sentence, which the report then repeats. */
  readonly verdictOf?: ((report: ScenarioReport) => string | undefined) | undefined;
  readonly onUp?: (tookMs: number) => Promise<void>;
  readonly onDone?: ((result: StepResult) => Promise<void>) | undefined;
  /** A check of `eventually` does not hold yet. */
  readonly onNotYet?: ((check: string, seen: string) => Promise<void>) | undefined;
};

/** Rejects if the testnet does not start. Interrupted steps leave an inconclusive report. */
export async function runScenario(
  call: CommandContext,
  scenario: Scenario,
  options: ScenarioOptions,
): Promise<ScenarioReport> {
  const { dir, signal, isUp = false, keep = isUp } = options;
  const { nodes, net, daemon, clocks, program, timeLimitMs } = scenario;
  const maelstrom = scenario.maelstrom && { ...scenario.maelstrom, timeLimitMs };
  const startedAt = performance.now();
  const parts = { ...(net !== undefined && { net }), ...(program !== undefined && { program }) };
  const wanted = {
    dir,
    nodes,
    daemon,
    clocks,
    maelstrom,
    wait: false,
    isTemporary: !keep,
    ...parts,
  };
  const config = scenario.writes.workload === "fixed" ? smallHistories : "";
  const code = isUp ? exitCodes.ok : await up(silent(call), { ...wanted, config });
  if (code !== exitCodes.ok) {
    signal.throwIfAborted();
    throw new CoterieError("INTERNAL", `testnet up ended with ${code}`);
  }
  let report: ScenarioReport | undefined;
  const keepFiles = (): void => {
    const where = report && options.keepFiles?.(report);
    if (report === undefined || where === undefined) return;
    const files = keepRun({ dir, isRunning: keep }, report, where, (text) => call.out.note(text));
    report = { ...report, files };
  };
  try {
    signal.throwIfAborted();
    if (daemon && !isUp) await waitForAll(dir, signal);
    const upMs = Math.round(performance.now() - startedAt);
    await options.onUp?.(upMs);
    report = await runInTestnet(call, scenario, { ...options, upMs });
    const verdict = options.verdictOf?.(report);
    if (verdict !== undefined) report = { ...report, verdict };
  } finally {
    if (keep) keepFiles();
    else await down(silent(call), { dir, hurry: signal, onStopped: keepFiles });
  }
  return report;
}

async function waitForAll(dir: string, signal: AbortSignal): Promise<void> {
  const nodes = liveNodes(readRecord(dir).record.nodes);
  const timeoutMs = fullMembershipMs(nodes.length);
  const { whole, settled } = await waitForFullMembership(nodes, { timeoutMs, signal });
  if (whole) return;
  const found = `${settled.length} of ${nodes.length} nodes have found the others`;
  throw new CoterieError("TIMEOUT", `${found} after ${timeoutMs / 1_000} s`);
}

/** Runs the steps in a testnet that is up. */
export async function runInTestnet(
  call: CommandContext,
  scenario: Scenario,
  {
    dir: folder,
    signal: interrupted,
    onDone,
    onNotYet,
    settles = false,
    upMs = 0,
  }: ScenarioOptions & { readonly upMs?: number },
): Promise<ScenarioReport> {
  const { file, title, nodes, steps, timeoutMs, maelstrom } = scenario;
  const { dir, record } = readRecord(folder);
  const late = new AbortController();
  const timer = setTimeout(() => {
    const message = `the scenario took longer than its ${timeoutMs / 1_000} s`;
    late.abort(new CoterieError("TIMEOUT", message));
  }, timeoutMs);
  const context = new ScenarioContext(call, dir, scenario);
  // A repeated check that had to wait for its thread would miss the first faults.
  if (maelstrom !== undefined) void context.evidence.checks.prepare();
  else if (steps.some(({ action }) => action.kind === "model"))
    await context.evidence.checks.prepare();
  const startedAt = performance.now();
  const recorder = new Recorder(dir, startedAt, context.load.sampler);
  const done = new AbortController();
  const printing = maelstrom && printLogs(call, dir, maelstrom, done.signal);
  const results = await runSteps(steps, {
    context,
    startedAt,
    signal: AbortSignal.any([interrupted, late.signal]),
    onBegin: ({ action }) => {
      if (action.kind === "recovery" || action.kind === "finish") clearTimeout(timer); // it has a deadline of its own
    },
    onDone: async (result) => {
      recorder.recordFaults();
      await onDone?.(result);
    },
    onNotYet: async ({ text }, seen) => onNotYet?.(text, seen),
  });
  clearTimeout(timer);
  done.abort();
  await context.evidence.checks.stop();
  await printing;
  await context.load.stop();
  await context.starts;
  const failure = findFailure(results);
  const checked = lastModel(steps);
  const model = checked?.model ?? (maelstrom && workloads[maelstrom.workload].model);
  const wrong = failure?.inconclusive ? undefined : failure;
  const hasWaited =
    wrong?.kind === "finish" ||
    (wrong?.kind === "model" && checked !== undefined && context.evidence.awaitsLastReads(checked));
  let settled: Settled | undefined;
  if (
    settles &&
    hasWriteCounts(model) &&
    wrong?.kind === "model" &&
    !hasWaited &&
    !interrupted.aborted
  ) {
    call.out.noteUnlessJson(settlingText);
    const onHealed = (): void => recorder.recordFaults();
    settled = await settle(context, model, { signal: interrupted, onHealed });
  }
  const { historySizes, ...recording } = await recorder.stop();
  const problems = results
    .filter(({ kind }) => kind === "model" || kind === "finish")
    .map(({ seen }) => seen);
  const history = hasHistory(dir) ? readHistory(dir) : null;
  const isLong = (history?.length ?? 0) > hurriedHistoryCharsMax;
  const read = await operationsOf(
    context.evidence,
    history ?? "",
    isLong ? interrupted : undefined,
  );
  const isAbridged = isLong && interrupted.aborted;
  const text = isAbridged ? "" : (history ?? "");
  const parsed = isAbridged ? [] : read;
  const sizes = [...(maelstrom ? exactSizes(text, startedAt) : []), ...historySizes];
  const operations = operationSpans(text, sizes, problems, nodes, parsed);
  const began = timeOfDay(recorder.epochMs);
  const timed = { nodes, startedAt: began, faults: recording.faults, operations };
  const proof = settled ?? (wrong && hasWaited ? proofOfLastReads(wrong, timed) : noProof);
  const hasOperations = parsed.length > 0;
  const writeCounts =
    hasOperations &&
    hasWriteCounts(model) &&
    unlessMalformed(() => {
      const all = withKeys(parsed, checked);
      checkShapes(all, model);
      return writeFates(all, model, proof, timed);
    });
  const finished = {
    history: text,
    operations: parsed,
    failure,
    startedAt,
    wasPolled: !steps.some(finishes),
  };
  const ofMaelstrom = maelstrom && (await maelstromReport(dir, finished, interrupted));
  const logs = readRecord(dir).record.nodes.map(logEnd);
  const ok = results.every((each) => each.ok);
  const tookMs = Math.round(performance.now() - startedAt);
  const { workloads: loads, sampler } = context.load;
  const writes = countByType(loads.flatMap(({ segments }) => segments));
  const net: NetKind = record.netns === undefined ? "loopback" : "netns";
  const run = {
    title,
    file,
    ok,
    nodes,
    net,
    startedAt: began,
    tookMs,
    upMs,
    steps: results,
    writes,
    ...(loads.length > 0 && { load: { counts: countWrites(loads), data: countByKind(loads) } }),
    ...(sampler && { samples: sampler.samples }),
  };
  const decisive = failure ?? results.find((each) => each.inconclusive);
  const verdict = decisive?.inconclusive && { inconclusive: decisive.seen };
  const ofClients = {
    history: hasOperations ? withTimesOfDay(text, began, lineTimes(text, sizes)) : history,
    operations,
    ...(writeCounts && { writeCounts }),
    ...(isAbridged && { isAbridged }),
  };
  return { ...run, ...verdict, ...ofMaelstrom, ...ofClients, logs, ...recording };
}

/** The check of the model reports a malformed history, whose counts would mislead. */
function unlessMalformed<Counts>(count: () => Counts): Counts | undefined {
  try {
    return count();
  } catch (error) {
    if (toCoterieError(error).code === "BAD_REQUEST") return undefined;
    throw error;
  }
}

/** None if the history is invalid, which the checks of models report. */
async function operationsOf(
  evidence: Evidence,
  history: string,
  signal: AbortSignal | undefined,
): Promise<readonly Operation[]> {
  try {
    return await evidence.readOperations(signal, history);
  } catch (error) {
    if (signal?.aborted) return [];
    if (["BAD_REQUEST", "TOO_LARGE"].includes(toCoterieError(error).code)) return [];
    throw error;
  }
}
