/** Runs the steps of a scenario one after the other, until one fails. */
import { setTimeout as sleep } from "node:timers/promises";
import type { CommandContext } from "../../../src/cli/context.ts";
import { raceSignal } from "../../../src/core/concurrency.ts";
import { CoterieError, toCoterieError } from "../../../src/core/errors.ts";
import { isHistoryError } from "../../judge/checkers/history.ts";
import { daemonCrashText } from "../../lab/processes/crashes.ts";
import { callRouter } from "../../lab/processes/router-control.ts";
import { checkRouter, routerCheck } from "./router-check.ts";
import { checkAvailability } from "./maelstrom-verdict.ts";
import { KeyLoad } from "../../judge/model/key-load.ts";
import { tally } from "../../judge/model/load.ts";
import { isPowerFailure } from "../../lab/faults/fault-kinds.ts";
import { lossLines, type PowerLoss } from "../../lab/faults/power.ts";
import { runStep as runTestnetWords } from "../steps/steps.ts";
import { type LiveNode, LiveTestnet } from "../../lab/processes/nodes.ts";
import { growingHistoryCheck, programCheck, type RepeatedCheck, runAlways } from "./always.ts";
import { runEventually } from "./eventually.ts";
import { Evidence } from "./evidence.ts";
import { type CheckResult, inconclusive } from "./check-result.ts";
import { runExec } from "./exec-step.ts";
import { checkExpectation } from "./expect.ts";
import { ScenarioLoad } from "./load.ts";
import { findLeader, namesLeader, withLeader } from "./leader.ts";
import type { Scenario, Step, StepAction } from "./parse.ts";
import type { StepResult } from "./recorder.ts";
import { effectOf, finishes, runsCommands } from "./recovery-step.ts";
import { skippedText, Timetable } from "./timetable.ts";
import { runUserCheck } from "./user-check.ts";
import { failOnWarnings } from "./warnings.ts";
import { watchRecovery } from "./watch-recovery.ts";

/** What steps leave for those after them. */
export class ScenarioContext {
  readonly call: CommandContext;
  readonly dir: string;
  readonly scenario: Scenario;
  readonly testnet: LiveTestnet;
  readonly load: ScenarioLoad;
  readonly mayStopDaemons: boolean;
  /** Settles when no step is starting a daemon, which would otherwise outlive the testnet. */
  starts: Promise<unknown> = Promise.resolve();
  /** It begins with the clients, in a scenario with a time limit. */
  timetable: Timetable | undefined;
  readonly evidence: Evidence;

  constructor(call: CommandContext, dir: string, scenario: Scenario) {
    this.call = call;
    this.dir = dir;
    this.scenario = scenario;
    this.evidence = new Evidence(dir, scenario, (text) => call.out.noteUnlessJson(text));
    this.testnet = new LiveTestnet(dir);
    this.load = new ScenarioLoad(this.testnet, scenario);
    this.mayStopDaemons = runsCommands(scenario.steps);
  }

  get surroundings() {
    return { dir: this.dir, env: this.call.io.env };
  }

  /** Throws when a node is named that does not run. */
  nodes(on: readonly number[] | null): LiveNode[] {
    if (on === null) return this.testnet.live();
    return on.map((index) => {
      const live = this.testnet.find(index);
      if (live !== undefined) return live;
      throw new CoterieError("NOT_RUNNING", `node ${index} is not running`);
    });
  }
}

type ActionOf<K extends StepAction["kind"]> = Extract<StepAction, { kind: K }>;

/** Any but those that the runner itself repeats or divides. */
export type SingleAction = Exclude<StepAction, { kind: "parallel" | "program" }>;

type StepContext = Pick<Step, "on" | "withinMs"> & {
  readonly context: ScenarioContext;
  readonly signal: AbortSignal;
  /** See `runEventually`. */
  readonly onNotYet: (seen: string) => Promise<void>;
};

const actionRunners: {
  readonly [K in SingleAction["kind"]]: (
    action: ActionOf<K>,
    doing: StepContext,
  ) => Promise<CheckResult>;
} = {
  testnet: (action, doing) =>
    (namesLeader(action.words) ? runAtLeader : runTestnetCommand)(action, doing),
  exec: (action, { on, context, ...limits }) =>
    runExec(action, context.nodes(on ?? [0]), context.call.io, limits),
  write: runWrites,
  load: changeLoad,
  wait: async ({ ms, sinceLoad }, { context: { load, timetable }, signal }) => {
    const leftMs = sinceLoad ? load.startedAt + ms - performance.now() : timetable?.advance(ms);
    await sleep(Math.max(0, leftMs ?? ms), undefined, { signal });
    return { ok: true, seen: "" };
  },
  expect: runExpectation,
  run: ({ command, eventually }, doing) => {
    const { on, withinMs, context, signal } = doing;
    const check = (timeoutMs: number): Promise<CheckResult> =>
      runUserCheck({ command, on }, { ...context.surroundings, signal }, timeoutMs);
    return eventually ? runEventually(check, doing) : check(withinMs);
  },
  model: (action, doing) => {
    // the repeated check that follows finds what is wrong in the history
    if (action.always) return waitUntilReady(doing);
    const { evidence } = doing.context;
    if (evidence.awaitsLastReads(action)) return waitForLastReads(action, doing);
    const check = (): Promise<CheckResult> => evidence.checkModel(action);
    return action.eventually ? runEventually(check, doing) : check();
  },
  ready: (_action, doing) => waitUntilReady(doing),
  recovery: (action, doing) => watchRecovery(action, doing.context.evidence, doing),
  finish: finishMaelstrom,
  availability: async ({ share }, { context }) =>
    checkAvailability(context.evidence.operations(), share),
};

async function waitForLastReads(
  action: ActionOf<"model">,
  doing: StepContext,
): Promise<CheckResult> {
  const { dir, scenario, evidence } = doing.context;
  if (scenario.maelstrom !== undefined) await callRouter(dir, "setPolling", true);
  const result = await evidence.waitForLastReads(action, doing);
  const isLastStep = action === scenario.steps.at(-1)?.action;
  if (scenario.maelstrom !== undefined && !isLastStep) await callRouter(dir, "setPolling", false);
  return result;
}

async function waitUntilReady(doing: StepContext): Promise<CheckResult> {
  const { dir, scenario, evidence } = doing.context;
  if (scenario.maelstrom !== undefined) await callRouter(dir, "waitUntilStarted");
  if (scenario.timeLimitMs !== undefined)
    doing.context.timetable ??= new Timetable(scenario.timeLimitMs);
  // Maelstrom's time limit runs from the first request, whatever its outcome.
  if (scenario.steps.some(finishes)) return { ok: true, seen: "" };
  return runEventually(async () => evidence.checkReady(), doing);
}

/** The faults last until the open requests have ended, so that a request which they block counts against availability. */
async function finishMaelstrom(
  { recoveryMs }: ActionOf<"finish">,
  doing: StepContext,
): Promise<CheckResult> {
  const { dir, scenario, evidence } = doing.context;
  const finalFrom = await callRouter(dir, "stopLoad");
  doing.signal.throwIfAborted();
  await runTestnetCommand({ kind: "testnet", words: ["heal", "--all"] }, doing);
  const silent = await callRouter(dir, "finish", recoveryMs);
  if (!(await checkRouter(dir)).ok) return inconclusive("the test ended early");
  const operations = await evidence.readOperations(doing.signal);
  return evidence.checks.run("checkWorkload", operations, scenario.maelstrom!, {
    finalFrom,
    silent,
  });
}

/** Rejects, or resolves with `ok: false`, when it fails. */
export function runAction(action: SingleAction, doing: StepContext): Promise<CheckResult> {
  const performer = actionRunners[action.kind] as (
    action: SingleAction,
    doing: StepContext,
  ) => Promise<CheckResult>;
  return performer(action, doing);
}

async function runAtLeader(action: ActionOf<"testnet">, doing: StepContext): Promise<CheckResult> {
  const { context, signal } = doing;
  const leader = await findLeader(context.scenario.leader!, { ...context.surroundings, signal });
  if (typeof leader === "string") return inconclusive(leader);
  const result = await runTestnetCommand(
    { ...action, words: withLeader(action.words, leader) },
    doing,
  );
  return result.seen === "" ? { ...result, seen: `the leader was node ${leader}` } : result;
}

async function runTestnetCommand(
  { words }: ActionOf<"testnet">,
  { context }: StepContext,
): Promise<CheckResult> {
  const isLate = context.timetable?.isOver && context.evidence.firstFault !== undefined;
  if (isLate && effectOf(words) === "fault") return { ok: true, seen: skippedText };
  let printed = "";
  context.load.noteCommand(words);
  const running = runTestnetWords(
    context.call,
    context.dir,
    words,
    context.scenario.commands,
    (text) => (printed += text),
  );
  if (words[0] === "start" || words[0] === "heal")
    context.starts = Promise.allSettled([context.starts, running]).then(() => undefined);
  const code = await running;
  context.evidence.noteCommand(words);
  if (code !== 0) return { ok: false, code: "PARTIAL", seen: `exit code ${code}` };
  if (!isPowerFailure(words)) return { ok: true, seen: "" };
  const { lost } = JSON.parse(printed) as { readonly lost: readonly PowerLoss[] };
  return { ok: true, seen: lossLines(context.dir, lost)[0]! };
}

/** The nodes take turns; each makes one write at a time. */
async function runWrites(
  { type, count }: ActionOf<"write">,
  { on, withinMs, context, signal }: StepContext,
): Promise<CheckResult> {
  const load = (await context.load.open(signal))[0]?.current;
  if (!(load instanceof KeyLoad))
    return { ok: false, seen: "write needs data other than a folder, and no fixed workload" };
  const nodes = context.nodes(on);
  const deadline = performance.now() + withinMs;
  const only = type === "all" ? undefined : type;
  let written = 0;
  const failures = await Promise.all(
    nodes.map(async (live, at): Promise<string[]> => {
      for (let turn = at; turn < count; turn += nodes.length) {
        const timeoutMs = deadline - performance.now();
        if (timeoutMs <= 0) return [`node ${live.node.index} did not finish writing in time`];
        try {
          await load.write(live, { timeoutMs, signal }, only);
        } catch (error) {
          signal.throwIfAborted();
          return [`node ${live.node.index}: ${toCoterieError(error).message}`];
        }
        written++;
      }
      return [];
    }),
  );
  const reasons = failures.flat();
  const seen = [`${written} acknowledged`, ...reasons].join("; ");
  return { ok: reasons.length === 0 && nodes.length > 0, seen };
}

async function changeLoad(
  action: ActionOf<"load">,
  { context, signal }: StepContext,
): Promise<CheckResult> {
  const { load, scenario } = context;
  if (action.load === "stop") return stopLoad(load);
  if (load.isRunning) return { ok: false, seen: "it is already running" };
  await (action.load === "prepare" ? load.prepare(signal) : load.start(action.pace, signal));
  if (action.load === "start" && scenario.timeLimitMs !== undefined)
    context.timetable ??= new Timetable(scenario.timeLimitMs);
  return { ok: true, seen: "" };
}

async function stopLoad(load: ScenarioLoad): Promise<CheckResult> {
  if (!load.isRunning) return { ok: false, seen: "none is running" };
  const writes = await load.finish();
  const { acknowledged, unanswered } = writes ?? tally(load.workloads);
  const result = { ok: true, seen: `${acknowledged} writes acknowledged, ${unanswered} not` };
  if (writes === undefined) return result;
  const isIdle = Object.values(writes.whileCut).every((count) => count === 0);
  const doubt = inconclusive("no write was acknowledged during the partition");
  return { ...(isIdle ? doubt : result), observed: { writes } };
}

async function runExpectation(
  { expectation: wanted }: ActionOf<"expect">,
  { on, withinMs, context, signal }: StepContext,
): Promise<CheckResult> {
  const { load } = context;
  if (["nothing lost", "healed", "writable", "no growth"].includes(wanted.that) && load.isRunning) {
    return { ok: false, seen: "the load is still running: stop it first" };
  }
  const looking = context.nodes(on);
  if (looking.length === 0) return { ok: false, seen: "no node is running" };
  const { nodes } = context.testnet.record();
  return checkExpectation(wanted, { on: looking, nodes, load }, { timeoutMs: withinMs, signal });
}

export type RunStepsOptions = {
  readonly context: ScenarioContext;
  /** On the clock of `performance.now`. */
  readonly startedAt: number;
  /** Ends the step that is under way. */
  readonly signal: AbortSignal;
  readonly onBegin: (step: Step) => void;
  /** After each step, those that run at once included. */
  readonly onDone: (result: StepResult) => Promise<void>;
  readonly onNotYet: (step: Step, seen: string) => Promise<void>;
};

/** Why a step is interrupted that did not fail itself. */
const checkFailed = Symbol("a check that must always hold has failed");

/** Ends at the first step that fails, or when a check that must always hold does not. */
export async function runSteps(
  steps: readonly Step[],
  options: RunStepsOptions,
): Promise<StepResult[]> {
  const done = new AbortController();
  const broken = new AbortController();
  const always: Promise<StepResult>[] = [];
  const signal = AbortSignal.any([options.signal, broken.signal]);
  const results: StepResult[] = [];
  for (const step of steps) {
    options.onBegin(step);
    const check = repeatedCheck(step, options);
    if (check === undefined || isEventual(step)) {
      const { action } = step;
      const group = action.kind === "parallel" ? action.steps : [step];
      const ended = await Promise.all(
        group.map((each) => runStep(each, each.action as SingleAction, { ...options, signal })),
      );
      if (broken.signal.aborted) break; // which is no result of these steps
      const isOk = ended.every(({ ok }) => ok);
      if (check === undefined || !isOk) results.push(...ended);
      if (options.signal.aborted && !isOk) break;
      const crash = await reportDaemonCrash(step, options); // which also explains a failed step
      if (crash !== undefined) results.push(crash);
      const stops = ended.some(({ ok }, at) => !ok && group[at]!.onFailure === undefined);
      if (stops || crash !== undefined) break;
    }
    if (check === undefined) continue;
    const work = runAlways(check, options.context.dir, done.signal);
    const ended = reportStep(step, work, options).then((result) => {
      // A router that has halted ends the run, even if that is excused.
      if (!result.ok || (result.inconclusive && step.action.kind === "program"))
        broken.abort(checkFailed);
      return result;
    });
    always.push(ended);
  }
  done.abort();
  return [...results, ...(await Promise.all(always))];
}

/** Daemons are checked between steps, when no `kill` is under way and before `start` hides a crash. */
async function reportDaemonCrash(
  after: Step,
  options: RunStepsOptions,
): Promise<StepResult | undefined> {
  const { testnet, mayStopDaemons } = options.context;
  const seen = daemonCrashText(testnet.record().nodes, mayStopDaemons);
  if (seen === undefined) return undefined;
  const text = "the daemons keep running";
  const step: Step = { ...after, text, action: { kind: "program" }, onFailure: undefined };
  return reportStep(step, Promise.resolve({ ok: false, seen }), options);
}

function isAssertion(action: StepAction): boolean {
  if (action.kind === "exec") return action.isAssertion;
  return action.kind === "testnet" && ["converge", "chaos"].includes(action.words[0]!);
}

function isEventual({ action }: Step): boolean {
  return "eventually" in action && action.eventually;
}

/** The check of a step that must always hold; undefined for other steps. */
function repeatedCheck(
  { action, on, withinMs }: Step,
  { context, signal, startedAt }: RunStepsOptions,
): RepeatedCheck | undefined {
  if (action.kind === "program" && context.scenario.maelstrom) return routerCheck(context.dir);
  if (action.kind === "program") return programCheck(context.dir, startedAt);
  if (!("always" in action) || !action.always) return undefined;
  if (action.kind === "model") return growingHistoryCheck(action, context.evidence);
  const { command } = action;
  return () => runUserCheck({ command, on }, { ...context.surroundings, signal }, withinMs);
}

async function runStep(
  step: Step,
  action: SingleAction,
  options: RunStepsOptions,
): Promise<StepResult> {
  const { context, signal } = options;
  const { on, withinMs } = step;
  const onNotYet = (seen: string): Promise<void> => options.onNotYet(step, seen);
  const work = runAction(action, { on, withinMs, context, signal, onNotYet });
  return reportStep(step, work, options);
}

async function reportStep(
  { line, text, action, onFailure }: Step,
  work: Promise<CheckResult>,
  { context, startedAt, signal, onDone }: RunStepsOptions,
): Promise<StepResult> {
  const now = (): number => Math.round(performance.now() - startedAt);
  const fromMs = now();
  const found = await raceSignal(work, signal).catch((error: unknown): CheckResult => {
    const isInterrupted = signal.aborted && !(signal.reason instanceof CoterieError);
    if (isInterrupted) return inconclusive("interrupted");
    const { code, message } = toCoterieError(signal.aborted ? signal.reason : error);
    // A broken router, an exhausted search or a malformed record says nothing about the program.
    const isUndecided = context.scenario.maelstrom && ["INCONCLUSIVE", "TOO_LARGE"].includes(code);
    return isUndecided || isHistoryError(message)
      ? inconclusive(message)
      : { ok: false, code, seen: message };
  });
  const isWarning = onFailure === "warn" && !found.ok && !signal.aborted;
  const noted = isWarning
    ? { ...found, ok: true, warnings: [`${text} failed: ${found.seen}`] }
    : found;
  const checked = context.scenario.strict ? failOnWarnings(noted) : noted;
  const { warnings = [], code, observed } = checked;
  const isExcused =
    checked.inconclusive === true &&
    context.evidence.isOptional &&
    !signal.aborted &&
    !isHistoryError(checked.seen);
  const result: StepResult = {
    line,
    kind: action.kind,
    text,
    fromMs,
    toMs: now(),
    ok: checked.ok || isExcused,
    seen: checked.seen,
    ...(isAssertion(action) && { isAssertion: true }),
    ...(code && { code }),
    ...(observed && { observed }),
    ...(warnings.length > 0 && { warnings }),
    ...(checked.inconclusive && { inconclusive: true }),
  };
  if (signal.reason !== checkFailed) await onDone(result);
  return result;
}
