/**
 * The library `coterie/testnet`: a testnet for tests in TypeScript and JavaScript. Its methods are the commands of
 * `coterie testnet`, with the same words and options.
 */
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { CommandContext } from "../src/cli/context.ts";
import { daemonClient } from "../src/cli/daemon-client.ts";
import { processIo } from "../src/cli/output.ts";
import { NodeClient } from "../src/client/node-client.ts";
import { CoterieError } from "../src/core/errors.ts";
import { requireRecentNode } from "../src/host/platform/runtime.ts";
import { parseDuration } from "../src/core/units.ts";
import { checkHistory, type ModelName } from "./checkers/check.ts";
import { formatNodeSet } from "./record/node-set.ts";
import { readHistory } from "./record/history-file.ts";
import { logPath } from "./processes/launch.ts";
import { addressOf, type NetKind } from "./netns/namespaces.ts";
import type { NatKind } from "./netns/nat.ts";
import { checkHasDaemons, peersOf } from "./processes/program.ts";
import {
  parseFaultKinds,
  type RandomFaultKind,
  possibleFaultKinds,
  randomFaults,
  randomSeed,
} from "./faults/random-faults.ts";
import { type CommandResult, runCommand } from "./processes/run-command.ts";
import { parseScenario } from "./scenario/parse.ts";
import { randomScenario } from "./scenario/random-scenario.ts";
import { findFailure } from "./scenario/recorder.ts";
import { runInTestnet } from "./scenario/run-scenario.ts";
import { TemporaryTestnet } from "./commands/temporary-testnet.ts";
import type { NodeRecord } from "./record/schema.ts";

export type { NodeClient } from "../src/client/node-client.ts";
export type { CommandResult } from "./processes/run-command.ts";
export type { HistoryVerdict, ModelName } from "./checkers/check.ts";
export type { NatKind } from "./netns/nat.ts";
export type { RandomFaultKind } from "./faults/random-faults.ts";
export { CoterieError } from "../src/core/errors.ts";

export type TestnetOptions = {
  /** How many (3). */
  readonly nodes?: number;
  /** A shell command that runs on each node; `{index}`, `{port}` and `{peers}` are replaced, among others. */
  readonly program?: string;
  /** Whether each node also runs a daemon of Coterie; by default only if there is no program. */
  readonly daemon?: boolean;
  /** Whether `clock` works; needs libfaketime. */
  readonly clocks?: boolean;
  /** By default, `netns` if there is a program and the system allows it. */
  readonly net?: NetKind;
};

/** A node, several, or a set such as `"0-2,4"`. */
export type Nodes = number | readonly number[] | string;

/** As on the command line: times such as `"50ms"`, probabilities such as `0.1` or `"10%"`, and a rate such as `"1mbit"`. */
export type LinkOptions = {
  readonly latency?: string;
  readonly jitter?: string;
  readonly loss?: number | string;
  readonly rate?: string;
  readonly stall?: boolean;
  readonly reset?: number | string;
};

export type ChaosOptions = {
  /** The same seed gives the same faults (random). */
  readonly seed?: number;
  /** How long to inject faults (`"30s"`). */
  readonly for?: string;
  /** Faults a minute (30). */
  readonly rate?: number;
  /** Only these kinds (all). */
  readonly faults?: RandomFaultKind | readonly RandomFaultKind[];
  /** Shell commands that must exit with 0 at all times. */
  readonly always?: string | readonly string[];
  /** Shell commands that must exit with 0 within 30 s, before and after the faults. */
  readonly eventually?: string | readonly string[];
  /** What the history of the clients must be like. */
  readonly model?: ModelName;
};

const script = fileURLToPath(new URL("../bin/coterie.js", import.meta.url));
const eventuallyMs = 30_000;

/** Starts a testnet, which ends with `await using`, by `stop`, or at the latest with this process. */
export async function testnet(options: TestnetOptions = {}): Promise<Testnet> {
  requireRecentNode("testnet");
  const { nodes = 3, program, clocks = false, net } = options;
  const call = new CommandContext({ ...processIo(), script }, { json: true });
  const running = new TemporaryTestnet(call);
  await running.up(nodes, {
    daemon: options.daemon ?? program === undefined,
    clocks,
    ...(program !== undefined && { program }),
    ...(net !== undefined && { net }),
  });
  return new Testnet(call, running);
}

export class Testnet {
  readonly #call: CommandContext;
  readonly #testnet: TemporaryTestnet;
  readonly #clients = new Map<number, NodeClient>();
  readonly #stopped = new AbortController();

  /** Use `testnet()`. */
  constructor(call: CommandContext, running: TemporaryTestnet) {
    this.#call = call;
    this.#testnet = running;
  }

  /** IP addresses of the nodes. */
  get addresses(): string[] {
    return this.#testnet.record().nodes.map(addressOf);
  }

  /** `HOST:PORT` of all programs, as the program or an `exec` of this node reaches them. */
  peers(node: number): string[] {
    return peersOf(this.#testnet.record(), this.#node(node).index);
  }

  /** The data directory of a node, for `connect({ dataDir })` in the test itself. */
  dataDir(node: number): string {
    return this.#node(node).dataDir;
  }

  /** A client of a node's daemon. It keeps working after the node restarts, and its `follow` loops end with the testnet. */
  client(node: number): NodeClient {
    checkHasDaemons(this.#testnet.record(), "client", "start it with the option daemon: true");
    const client =
      this.#clients.get(node) ??
      new NodeClient(daemonClient(this.dataDir(node)), this.#stopped.signal);
    this.#clients.set(node, client);
    return client;
  }

  /** Waits until the running nodes, or those given, agree on all kinds of data. Throws `TIMEOUT` with what differs, by default after `"30s"`. */
  converge({
    nodes,
    timeout,
  }: { readonly nodes?: Nodes; readonly timeout?: string } = {}): Promise<void> {
    const set = nodes === undefined ? [] : [setText(nodes)];
    return this.#testnet.run("converge", ...set, ...flagsOf({ timeout }));
  }

  /** Cuts groups of nodes from each other, or one way: `"0-1>2"`. Nodes in two groups are a bridge. */
  partition(...groups: readonly Nodes[]): Promise<void> {
    return this.#testnet.run("partition", ...groups.map(setText));
  }

  /** Ends the partition; `{ all: true }` ends all faults. */
  heal({ all = false } = {}): Promise<void> {
    return this.#testnet.run("heal", ...(all ? ["--all"] : []));
  }

  kill(nodes: Nodes): Promise<void> {
    return this.#testnet.run("kill", setText(nodes));
  }

  start(nodes: Nodes): Promise<void> {
    return this.#testnet.run("start", setText(nodes));
  }

  pause(nodes: Nodes): Promise<void> {
    return this.#testnet.run("pause", setText(nodes));
  }

  resume(nodes: Nodes): Promise<void> {
    return this.#testnet.run("resume", setText(nodes));
  }

  /** As laptops sleep: processes stop, and packets are dropped. With `for`, resolves when the nodes are awake again. */
  sleep(
    nodes: Nodes,
    options: { readonly for?: string; readonly unannounced?: boolean } = {},
  ): Promise<void> {
    return this.#testnet.run("sleep", setText(nodes), ...flagsOf(options));
  }

  wake(nodes: Nodes): Promise<void> {
    return this.#testnet.run("wake", setText(nodes));
  }

  /** Gives the nodes new addresses, as in another network. With `nat`, that network has this kind of NAT. */
  roam(nodes: Nodes, options: { readonly nat?: NatKind } = {}): Promise<void> {
    return this.#testnet.run("roam", setText(nodes), ...flagsOf(options));
  }

  /** Slows down or breaks what the nodes send each other; without options, all is well again. */
  link(from: Nodes, to: Nodes, options: LinkOptions = {}): Promise<void> {
    const flags = flagsOf(options);
    return this.#testnet.run(
      "link",
      setText(from),
      setText(to),
      ...(flags.length === 0 ? ["--clear"] : flags),
    );
  }

  /** Shifts the clock that the program sees by `"+10s"` or `"-2m"`; without an offset, it is right again. */
  clock(nodes: Nodes, offset = "--clear"): Promise<void> {
    return this.#testnet.run("clock", setText(nodes), offset);
  }

  /** Runs a shell command in the network of a node, for 30 s at most. Resolves whatever its exit code is. */
  exec(node: number, command: string, { timeout = "30s" } = {}): Promise<CommandResult> {
    const { index } = this.#node(node);
    const timeoutMs = parseDuration(timeout, "timeout");
    const { env } = this.#call.io;
    return runCommand(command, { dir: this.#testnet.dir, env, node: index, timeoutMs });
  }

  /** What the node's program, and its daemon, have printed. */
  log(node: number): string {
    return readFileSync(logPath(this.#node(node).dataDir), "utf8");
  }

  /** Checks what clients have written to the file `COTERIE_HISTORY`. Throws `SCENARIO_FAILED` for a contradiction. */
  check(model: ModelName, options: { readonly lastReads?: boolean } = {}): void {
    const { problems } = checkHistory(readHistory(this.#testnet.dir), model, options);
    if (problems.length > 0) throw new CoterieError("SCENARIO_FAILED", problems.join("\n"));
  }

  /** Injects random faults, then ends them. Throws `SCENARIO_FAILED` with the seed if a check does not hold. */
  async chaos(options: ChaosOptions): Promise<void> {
    const { seed = randomSeed(), rate: perMinute = 30, model } = options;
    const forMs = parseDuration(options.for ?? "30s", "for");
    const { nodes, program } = this.#testnet.record();
    const test = {
      nodes: nodes.length,
      program: program?.command,
      daemon: program?.isAlone !== true,
      always: [options.always ?? []].flat(),
      eventually: [options.eventually ?? []].flat(),
      eventuallyMs,
      model,
    };
    const kinds = parseFaultKinds([options.faults ?? possibleFaultKinds].flat().join(","));
    const faults = randomFaults({ seed, nodes: nodes.length, forMs, perMinute, kinds });
    const scenario = parseScenario(`seed ${seed}`, randomScenario(test, faults, forMs));
    const { dir } = this.#testnet;
    const signal = new AbortController().signal;
    const { steps } = await runInTestnet(this.#call, scenario, { dir, signal });
    const failed = findFailure(steps);
    if (failed === undefined) return;
    const injected = steps.filter(({ kind }) => kind === "testnet").map(({ text }) => text);
    const message = `seed ${seed}: ${failed.text}: ${failed.seen}; faults before: ${injected.join("; ") || "none"}`;
    throw new CoterieError("SCENARIO_FAILED", message);
  }

  async stop(): Promise<void> {
    this.#stopped.abort();
    await this.#testnet.down();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
  }

  #node(index: number): NodeRecord {
    const node = this.#testnet.record().nodes[index];
    if (node !== undefined) return node;
    throw new CoterieError("USAGE", `there is no node ${index}`);
  }
}

function flagsOf(
  options: Readonly<Record<string, string | number | boolean | undefined>>,
): string[] {
  return Object.entries(options).flatMap(([name, value]) => {
    if (value === undefined || value === false) return [];
    return value === true ? [`--${name}`] : [`--${name}`, String(value)];
  });
}

function setText(nodes: Nodes): string {
  if (typeof nodes === "string") return nodes;
  return formatNodeSet([nodes].flat().toSorted((a, b) => a - b));
}
