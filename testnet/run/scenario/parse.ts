/** Parses scenario files (docs/reference/scenarios.md), and finds every mistake in them before the first daemon starts. */
import { basename } from "node:path";
import type { Command } from "../../../src/cli/command.ts";
import { CoterieError } from "../../../src/core/errors.ts";
import { parseDuration } from "../../../src/core/units.ts";
import { type ModelName, modelNames, transactionWriteOf } from "../../judge/checkers/check.ts";
import {
  type ConsistencyModel,
  parseConsistencyModels,
} from "../../judge/checkers/transactions/consistency-models.ts";
import { parseDirections } from "../../lab/faults/faults.ts";
import { parsePartition } from "../../lab/record/partition.ts";
import { type MaelstromSettings, parseFlags } from "../maelstrom/settings.ts";
import { workloadNames } from "../maelstrom/workloads/workloads.ts";
import { formatNodeSet, parseNodeSet } from "../../lab/record/node-set.ts";
import { nodesMax } from "../../lab/processes/launch.ts";
import { seedMax } from "../../lab/faults/random-faults.ts";
import { type DataKind, dataKinds } from "../../judge/model/load.ts";
import { type DataType, dataTypes } from "../../judge/model/snapshot.ts";
import { type NetKind, netKinds } from "../../lab/netns/namespaces.ts";
import { parseStep as parseTestnetWords, stepCommands } from "../steps/steps.ts";
import { namesLeader, withLeader } from "./leader.ts";
import {
  finishes,
  injectsFault,
  needsNamespaces,
  type RecoveryAction,
  withRecoveryStep,
} from "./recovery-step.ts";
import { parseTable, type TomlTable } from "./toml-table.ts";

export const memberStatuses = ["alive", "suspect", "failed", "offline"] as const;
export const valueTypes = ["register", "counter", "set", "doc"] as const;
export type ValueType = (typeof valueTypes)[number];

/** The expectations that take no further keys. */
const plainExpectations = [
  "converged",
  "nothing lost",
  "writable",
  "healed",
  "gossip",
  "no leaks",
  "no growth",
] as const;
export type PlainExpectation = (typeof plainExpectations)[number];

const workloadKinds = ["mixed", "plain", "fixed"] as const;

/** The condition that an `expect` step waits for. */
export type Expectation =
  | { readonly that: PlainExpectation }
  /** The nodes show this value of the key, or of a set this element; when it is to be `missing`, they do not. */
  | {
      readonly that: "value";
      readonly type: ValueType;
      readonly key: string;
      /** Null for no value at all, which only a key that is missing has. */
      readonly value: string | null;
      readonly missing: boolean;
    }
  | {
      readonly that: "members";
      readonly who: readonly number[];
      readonly are: (typeof memberStatuses)[number];
    };

/** How often a check runs: once, until it holds, during all later steps, or both one after the other. */
export type Repetition = {
  /** For the time of the step. */
  readonly eventually: boolean;
  readonly always: boolean;
};

export type StepAction =
  | { readonly kind: "testnet"; readonly words: readonly string[] }
  | {
      readonly kind: "exec";
      readonly words: readonly string[];
      /** The expected exit code. */
      readonly exit: number;
      /** What it is to print; null for anything. */
      readonly output: string | null;
      /** The step names `exit` or `output`. */
      readonly isAssertion: boolean;
    }
  | { readonly kind: "write"; readonly type: DataType | "all"; readonly count: number }
  | {
      readonly kind: "load";
      readonly load: "prepare" | "start" | "stop";
      /** Without it, the nodes write until the load is stopped. */
      readonly pace?: { readonly count: number; readonly forMs: number };
    }
  /** With `sinceLoad`, the time counts from the start of the load. */
  | { readonly kind: "wait"; readonly ms: number; readonly sinceLoad?: true }
  | { readonly kind: "expect"; readonly expectation: Expectation }
  /** The command is for `sh`, and holds if its exit code is 0. */
  | ({ readonly kind: "run"; readonly command: string } & Repetition)
  | ({
      readonly kind: "model";
      readonly model: ModelName;
      readonly lastReads: boolean;
      readonly independent?: boolean;
      readonly consistencyModels?: readonly ConsistencyModel[] | undefined;
    } & Repetition)
  /** The program must not end by itself. Every scenario with a program begins with this step. */
  | { readonly kind: "program" }
  /** Waits until an operation of a client has succeeded. */
  | { readonly kind: "ready" }
  | RecoveryAction
  /** Ends a Maelstrom test as Maelstrom does, and checks its workload. */
  | { readonly kind: "finish"; readonly recoveryMs: number }
  /** This share of the history's operations must have succeeded. */
  | { readonly kind: "availability"; readonly share: number }
  | { readonly kind: "parallel"; readonly steps: readonly Step[] };

export type ModelAction = Extract<StepAction, { kind: "model" }>;

export type Step = {
  /** Of the file, from 1. */
  readonly line: number;
  /** As people read it in reports. */
  readonly text: string;
  readonly action: StepAction;
  /** Nodes that do it or that are looked at; null for all that run. */
  readonly on: readonly number[] | null;
  /** Its deadline. */
  readonly withinMs: number;
  /** Without it, a failure ends the scenario. With `warn`, it does not even fail it. */
  readonly onFailure?: "continue" | "warn" | undefined;
};

export type Scenario = {
  /** As given. */
  readonly file: string;
  readonly title: string;
  readonly nodes: number;
  /** If undefined, `testnet up` chooses. */
  readonly net: NetKind | undefined;
  /** Runs on each node. */
  readonly program: string | undefined;
  /** If set, the program speaks Maelstrom's protocol, and the tester is its client. */
  readonly maelstrom?: MaelstromSettings | undefined;
  /** A command that prints the current leader, for steps that aim at it. */
  readonly leader?: string | undefined;
  /** False if the nodes have no daemons, only the program. */
  readonly daemon: boolean;
  /** Whether a step changes clocks. */
  readonly clocks: boolean;
  /** Whether a run that proves nothing passes. */
  readonly allowInconclusive: boolean;
  /** Whether a warning fails the run. */
  readonly strict: boolean;
  /** What `write` and `load` write. */
  readonly writes: {
    readonly data: readonly DataKind[];
    readonly workload: (typeof workloadKinds)[number];
    /** On each node, to each kind of data. */
    readonly writesPerSecond: number;
    readonly seed: number;
  };
  /** Faults are skipped this long after the step `ready` or the start of the load. A Maelstrom program's clients stop then. */
  readonly timeLimitMs?: number | undefined;
  /** For all steps together. */
  readonly timeoutMs: number;
  readonly steps: readonly Step[];
  /** Declares the commands of `coterie testnet` that a step may use. */
  readonly commands: (testnet: Command) => void;
};

/** Milliseconds. */
export function readDuration(table: TomlTable, key: string): number | undefined {
  return table.take(key, (value) => {
    if (value === undefined) return undefined;
    if (typeof value === "string") return parseDuration(value, key);
    return table.fail(`${key} must be a time such as "500ms", "30s" or "2m"`, key);
  });
}

/** Reads `3`, `"0-2,node-4"` or a list of these, for a testnet of `count` nodes. */
export function readNodes(table: TomlTable, key: string, count: number): number[] | undefined {
  return table.take(key, (value) => {
    if (value === undefined) return undefined;
    const parts: unknown[] = [value].flat();
    if (parts.every((part) => typeof part === "number" || typeof part === "string")) {
      return parseNodeSet(parts.join(","), count);
    }
    return table.fail(`${key} must be a set of nodes such as "0-2,4"`, key);
  });
}

type ParsedExpectation = { readonly expectation: Expectation; readonly text: string };

function parseValue(table: TomlTable): ParsedExpectation {
  const type = table.choice("type", valueTypes) ?? "register";
  const key = table.text("key") ?? table.fail("expect value needs a key", "expect");
  const missing = table.take("missing", (given) => given === true);
  const value = table.take("value", (given) => {
    if (given === undefined) return null;
    const isPlain = typeof given === "string" || typeof given === "number";
    return isPlain ? String(given) : table.fail("value must be a string or a number", "value");
  });
  if (type === "set" && value === null)
    table.fail("value must name an element of the set", "expect");
  if (type !== "set" && (value !== null) === missing) {
    table.fail("give either a value, or missing = true", "expect");
  }
  const shown = value === null ? "" : ` ${type === "set" ? "with" : "="} ${value}`;
  const text = `${type} ${key}${shown}${missing ? " missing" : ""}`;
  return { expectation: { that: "value", type, key, value, missing }, text };
}

function parseMembers(table: TomlTable, nodes: number): ParsedExpectation {
  const who =
    readNodes(table, "who", nodes) ?? table.fail('"who" is missing: a set of nodes', "expect");
  const are = table.choice("are", memberStatuses);
  if (are === undefined)
    table.fail(`"are" is missing: one of ${memberStatuses.join(", ")}`, "expect");
  const text = `${formatNodeSet(who)} ${who.length === 1 ? "is" : "are"} ${are}`;
  return { expectation: { that: "members", who, are }, text };
}

function parseExpectation(
  that: Expectation["that"],
  table: TomlTable,
  nodes: number,
): ParsedExpectation {
  if (that === "value") return parseValue(table);
  return that === "members" ? parseMembers(table, nodes) : { expectation: { that }, text: that };
}

/** The words of a line, as a shell splits it: quotes of both kinds keep words together. Throws `USAGE`. */
export function shellWords(line: string): string[] {
  const words: string[] = [];
  let rest = line.trimStart();
  while (rest !== "") {
    const [word = ""] = /^(?:[^\s"']|"[^"]*"|'[^']*')+/.exec(rest) ?? [];
    if (word === "") throw new CoterieError("USAGE", "a quote is not closed");
    words.push(word.replace(/"([^"]*)"|'([^']*)'/g, "$1$2"));
    const after = rest.slice(word.length);
    if (after !== "" && !/^\s/.test(after))
      throw new CoterieError("USAGE", "a quote is not closed");
    rest = after.trimStart();
  }
  return words;
}

const timeoutDefaultMs = 600_000;
const withinDefaultMs = 30_000;
const writesMax = 100_000;
const burstWritesMax = 1_000_000;

const fileKeys = [
  "title",
  "nodes",
  "net",
  "program",
  "leader",
  "maelstrom",
  "maelstrom-flags",
  "daemon",
  "timeout",
  "time-limit",
  "recovery",
  "allow-inconclusive",
  "strict",
  "data",
  "workload",
  "writes-per-second",
  "seed",
  "step",
];
const commonKeys = ["on", "within"];
/** The actions of steps, by their key, and the other keys that each takes. */
const stepKeys: Readonly<Record<string, readonly string[]>> = {
  testnet: [],
  exec: ["exit", "output", ...commonKeys],
  write: ["count", ...commonKeys],
  load: ["count", "for"],
  wait: [],
  at: [],
  ready: [],
  finish: [],
  availability: [],
  expect: ["type", "key", "value", "missing", "who", "are", ...commonKeys],
  run: ["always", "eventually", ...commonKeys],
  model: ["last-reads", "independent", "consistency-models", "always", "eventually"],
  parallel: [],
};
const stepKinds = Object.keys(stepKeys);
const daemonKinds = ["exec", "write", "load", "expect"];
const allStepKeys = new Set(["on-failure", ...stepKinds, ...Object.values(stepKeys).flat()]);

type ParseContext = {
  readonly nodes: number;
  readonly daemon: boolean;
  readonly hasProgram: boolean;
  readonly hasLeader: boolean;
  readonly maelstrom: MaelstromSettings | undefined;
  readonly commands: Scenario["commands"];
  /** The commands that were found valid. A long scenario repeats most of them. */
  readonly checked: Set<string>;
};

/** Throws `BAD_CONFIG` with file and line. */
export function parseScenario(file: string, text: string, commands = stepCommands): Scenario {
  const table = parseTable(file, text);
  const nodes = table.count("nodes", 1, nodesMax);
  if (nodes === undefined)
    return table.fail("nodes is missing: the number of nodes in the testnet");
  const program = table.text("program");
  const maelstrom = parseMaelstrom(table);
  if (maelstrom !== undefined && program === undefined)
    table.fail("maelstrom needs a program", "maelstrom");
  const daemon = table.flag("daemon") || program === undefined;
  const leader = table.text("leader");
  const context = {
    nodes,
    daemon,
    hasProgram: program !== undefined,
    hasLeader: leader !== undefined,
    maelstrom,
    commands,
    checked: new Set<string>(),
  };
  const steps = table.tables("step").map((step) => parseStep(step, context, true));
  const timeLimitMs = readDuration(table, "time-limit");
  const has = (kind: string): boolean => steps.some(({ action }) => action.kind === kind);
  const isTimed = (has("finish") && has("ready")) || has("load");
  if (timeLimitMs !== undefined && !isTimed)
    table.fail("time-limit needs the steps ready and finish, or a load", "time-limit");
  const recoveryMs = readDuration(table, "recovery");
  const recovers = recoveryMs !== undefined || (context.hasProgram && steps.some(injectsFault));
  const all =
    recovers && !steps.some(finishes)
      ? withRecoveryStep(steps, recoveryMs ?? withinDefaultMs)
      : steps;
  const scenario = {
    file,
    title: table.text("title") ?? basename(file, ".toml"),
    nodes,
    net:
      table.choice("net", netKinds) ??
      (maelstrom && steps.some(needsNamespaces) ? "netns" : undefined),
    program,
    leader,
    maelstrom,
    daemon,
    timeoutMs: readDuration(table, "timeout") ?? timeoutDefaultMs,
    timeLimitMs,
    writes: parseWrites(table),
    clocks: steps.some(({ action }) => changesClock(action)),
    allowInconclusive: table.flag("allow-inconclusive"),
    strict: table.flag("strict"),
    steps: program === undefined ? all : [programStep(table.lineOf("program")), ...all],
    commands,
  };
  table.end(fileKeys);
  if (steps.length === 0) return table.fail("there is no [[step]]");
  return scenario;
}

function parseWrites(table: TomlTable): Scenario["writes"] {
  const data = table.take("data", (value = ["public"]) => {
    const names: unknown[] = [value].flat();
    const kinds = dataKinds.filter((kind) => names.includes(kind));
    if (kinds.length > 0 && kinds.length === new Set(names).size) return kinds;
    return table.fail(`data must be a list of ${dataKinds.join(", ")}`, "data");
  });
  return {
    data,
    workload: table.choice("workload", workloadKinds) ?? "mixed",
    writesPerSecond: table.count("writes-per-second", 1, 1_000) ?? 20,
    seed: table.count("seed", 0, seedMax) ?? 1,
  };
}

function parseMaelstrom(table: TomlTable): MaelstromSettings | undefined {
  const workload = table.choice("maelstrom", workloadNames);
  const flags = table.text("maelstrom-flags");
  if (workload !== undefined)
    return {
      ...table.take("maelstrom-flags", () => parseFlags(shellWords(flags ?? ""))),
      workload,
    };
  return flags === undefined
    ? undefined
    : table.fail("maelstrom-flags needs maelstrom", "maelstrom-flags");
}

function programStep(line: number): Step {
  const text = "the program keeps running";
  return { line, text, action: { kind: "program" }, on: null, withinMs: withinDefaultMs };
}

function changesClock(action: StepAction): boolean {
  if (action.kind === "parallel") return action.steps.some((step) => changesClock(step.action));
  return action.kind === "testnet" && action.words.includes("clock");
}

function parseStep(table: TomlTable, context: ParseContext, mayBranch: boolean): Step {
  const named = table.keys.filter((key) => stepKinds.includes(key));
  const [kind = "", second] = named;
  if (second !== undefined)
    table.fail(`a step must have one action, not ${named.join(" and ")}`, second);
  if (kind === "") {
    const stray = table.keys.find((key) => !allStepKeys.has(key));
    if (stray !== undefined) table.end(stepKinds); // it says more than what is missing
    table.fail(`a step needs one of ${stepKinds.join(", ")}`);
  }
  if (!context.daemon && daemonKinds.includes(kind)) {
    table.fail(`${kind} needs the nodes' daemons: set daemon = true`, kind);
  }
  const on = readNodes(table, "on", context.nodes) ?? null;
  const withinMs =
    readDuration(table, "ready") ??
    readDuration(table, "eventually") ??
    readDuration(table, "within") ??
    withinDefaultMs;
  const { action, text } = actionParsers[kind]!(table, { ...context, mayBranch });
  const onFailure = table.choice("on-failure", ["continue", "warn"]);
  if (onFailure !== undefined && (kind === "parallel" || ("always" in action && action.always)))
    table.fail("on-failure does not apply to parallel or always", "on-failure");
  const known = [kind, "on-failure", ...(stepKeys[kind] ?? [])];
  const misplaced = commonKeys.find((key) => table.keys.includes(key) && !known.includes(key));
  if (misplaced !== undefined) table.fail(`"${misplaced}" does not apply to ${kind}`, misplaced);
  table.end(known);
  const where = on === null ? "" : ` on ${formatNodeSet(on)}`;
  const within = kind === "expect" ? ` within ${withinMs / 1_000} s` : "";
  return { line: table.line, text: `${text}${where}${within}`, action, on, withinMs, onFailure };
}

type ParsedAction = { readonly action: StepAction; readonly text: string };
type ActionParser = (
  table: TomlTable,
  context: ParseContext & { readonly mayBranch: boolean },
) => ParsedAction;

const actionParsers: Readonly<Record<string, ActionParser>> = {
  testnet: (table, { nodes, hasProgram, hasLeader, commands, checked }) => {
    const text = table.text("testnet") ?? "";
    return table.take("testnet", () => {
      const words = shellWords(text);
      const parsed = { action: { kind: "testnet", words }, text } as const;
      if (checked.has(text)) return parsed;
      if (words.some((word) => word.startsWith("--dir"))) {
        table.fail("a scenario creates its own testnet: omit --dir", "testnet");
      }
      if (namesLeader(words) && !hasLeader)
        table.fail("to aim at the leader, set leader to a command that prints it", "testnet");
      const standIn = [...Array(nodes).keys()].find((node) => !words.includes(`${node}`)) ?? 0;
      const { command } = parseTestnetWords(withLeader(words, standIn), commands);
      checkNodes(command.name(), command.args, nodes);
      if (command.name() === "clock" && !hasProgram) {
        table.fail("only a program's clock can be skewed: set program", "testnet");
      }
      checked.add(text);
      return parsed;
    });
  },
  exec: (table) => {
    const text = table.text("exec") ?? "";
    const words = table.take("exec", () => shellWords(text));
    if (words.length === 0) table.fail("exec needs a command such as kv put colour blue", "exec");
    const exit = table.count("exit", 0, 255);
    const output = table.text("output") ?? null;
    const isAssertion = exit !== undefined || output !== null;
    return { action: { kind: "exec", words, exit: exit ?? 0, output, isAssertion }, text };
  },
  write: (table) => {
    const type = table.choice("write", [...dataTypes, "all"]) ?? "all";
    const count = table.count("count", 1, writesMax) ?? 1;
    return { action: { kind: "write", type, count }, text: `write ${count} ${type}` };
  },
  load: (table) => {
    const load = table.choice("load", ["prepare", "start", "stop"]) ?? "start";
    const count = table.count("count", 1, burstWritesMax);
    const forMs = readDuration(table, "for");
    const text = `load ${load}`;
    if (count === undefined && forMs === undefined) return { action: { kind: "load", load }, text };
    if (count === undefined || forMs === undefined || load !== "start")
      return table.fail('count and for go together, and only with load = "start"', "load");
    return { action: { kind: "load", load, pace: { count, forMs } }, text };
  },
  at: (table) => {
    const ms = readDuration(table, "at") ?? 0;
    return { action: { kind: "wait", ms, sinceLoad: true }, text: `wait until ${ms / 1_000} s` };
  },
  wait: (table) => {
    const ms = readDuration(table, "wait") ?? 0;
    return { action: { kind: "wait", ms }, text: `wait ${ms / 1_000} s` };
  },
  ready: () => ({ action: { kind: "ready" }, text: "wait for the clients" }),
  finish: (table, { maelstrom, mayBranch }) => {
    if (maelstrom === undefined) return table.fail("finish needs maelstrom", "finish");
    if (!mayBranch) table.fail("finish needs a step of its own", "finish");
    const recoveryMs = readDuration(table, "finish") ?? 0;
    return { action: { kind: "finish", recoveryMs }, text: `workload ${maelstrom.workload}` };
  },
  availability: (table) => {
    const share = table.take("availability", (value) => {
      if (typeof value === "number" && value >= 0 && value <= 1) return value;
      return table.fail("availability must be a number from 0 to 1", "availability");
    });
    return {
      action: { kind: "availability", share },
      text: `availability ${share === 1 ? "total" : share}`,
    };
  },
  expect: (table, { nodes }) => {
    const that = table.choice("expect", [...plainExpectations, "value", "members"]) ?? "converged";
    const { expectation, text } = parseExpectation(that, table, nodes);
    return { action: { kind: "expect", expectation }, text: `expect ${text}` };
  },
  run: (table, { mayBranch }) => {
    const command = table.text("run") ?? "";
    if (command.trim() === "") table.fail("run needs a command such as node check.js", "run");
    const { always, eventually } = parseRepetition(table, mayBranch);
    const repeat = always ? "always " : eventually ? "eventually " : "";
    return { action: { kind: "run", command, always, eventually }, text: `${repeat}${command}` };
  },
  model: (table, { mayBranch, maelstrom }) => {
    const model = table.choice("model", modelNames) ?? "register";
    const lastReads = table.flag("last-reads");
    const repetition = parseRepetition(table, mayBranch);
    if (lastReads && transactionWriteOf(model) !== undefined)
      table.fail("last-reads does not apply to transactions", "last-reads");
    if (repetition.always && lastReads)
      table.fail("the last reads are known only at the end, so always cannot check them", "always");
    const independent = table.flag("independent");
    const consistencyModels = readConsistencyModels(table, model) ?? maelstrom?.consistencyModels;
    const options = { lastReads, independent, consistencyModels };
    return { action: { kind: "model", model, ...options, ...repetition }, text: `model ${model}` };
  },
  parallel: (table, context) => {
    if (!context.mayBranch) table.fail("parallel steps cannot be nested", "parallel");
    const steps = table.tables("parallel").map((each) => parseStep(each, context, false));
    if (steps.length === 0) table.fail("parallel needs steps", "parallel");
    return { action: { kind: "parallel", steps }, text: `${steps.length} steps at once` };
  },
};

/** Reads a list of names, or one string with commas as on the command line. */
function readConsistencyModels(table: TomlTable, model: ModelName): ConsistencyModel[] | undefined {
  const key = "consistency-models";
  return table.take(key, (value) => {
    if (value === undefined) return undefined;
    if (transactionWriteOf(model) === undefined)
      table.fail(`${key} does not apply to the model ${model}`, key);
    const names: unknown[] = [value].flat();
    if (names.every((name) => typeof name === "string"))
      return parseConsistencyModels(names.join(","));
    return table.fail(
      `${key} must be a name such as "snapshot-isolation", or a list of names`,
      key,
    );
  });
}

function parseRepetition(table: TomlTable, mayBranch: boolean): Repetition {
  const always = table.flag("always");
  const eventually = table.keys.includes("eventually");
  if (always && !mayBranch) table.fail("always needs a step of its own", "always");
  if (eventually && table.keys.includes("within")) {
    table.fail("eventually already sets the deadline", "within");
  }
  return { always, eventually };
}

function checkNodes(name: string, args: readonly string[], count: number): void {
  if (name === "partition") parsePartition(args, count);
  else if (name === "link" && args.length > 0) parseDirections(args, count);
  else if (args[0] !== undefined) parseNodeSet(args[0], count);
}
