/// <reference types="node" preserve="true" />
/**
 * The library `coterie/testnet`: a testnet for tests in TypeScript and JavaScript. Its methods are the commands of
 * `coterie testnet`, with the same words and options.
 */
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { checkArguments, checkMethods, refusal } from "../src/api/client/check-options.ts";
import { functionOptions, testnetOptions } from "../src/api/client/option-table.ts";
import { abortError, type CallOptions } from "../src/api/client/request.ts";
import { daemonClient } from "../src/cli/daemon-client.ts";
import { NodeClient } from "../src/client/node-client.ts";
import { parseDuration } from "../src/core/units.ts";
import type { HistoryVerdict, ModelName } from "./judge/checkers/check.ts";
import { convergeUntilAborted } from "./commands/library/converge.ts";
import { CrashWatch } from "./commands/library/crash-watch.ts";
import { DriverClient } from "./commands/library/driver-client.ts";
import type {
  ChaosOptions,
  CheckOptions,
  LinkOptions,
  Nodes,
  TestnetOptions,
  WaitOptions,
} from "./commands/library/options.ts";
import { addressOf } from "./lab/netns/namespaces.ts";
import type { NatKind } from "./lab/netns/nat.ts";
import { logPath } from "./lab/processes/launch.ts";
import { selectedNode } from "./lab/processes/nodes.ts";
import { checkHasDaemons, peersOf } from "./lab/processes/program.ts";
import type { CommandResult } from "./lab/processes/run-command.ts";
import type { NodeRecord, TestnetRecord } from "./lab/record/schema.ts";
import { readRecord } from "./lab/record/testnet.ts";

export type * from "./commands/library/options.ts";
export type { NodeClient } from "../src/client/node-client.ts";
export type { CommandResult } from "./lab/processes/run-command.ts";
export type { HistoryVerdict, ModelName } from "./judge/checkers/check.ts";
export type { ConsistencyModel } from "./judge/checkers/transactions/consistency-models.ts";
export type { NatKind } from "./lab/netns/nat.ts";
export type { RandomFaultKind } from "./lab/faults/random-faults.ts";
export { CoterieError } from "../src/core/errors.ts";

/** What a shell exits with if it cannot find a command. */
const notFoundExitCode = 127;

const script = fileURLToPath(new URL("../bin/coterie.js", import.meta.url));

/** Starts a testnet, which ends with `await using`, by `stop`, or at the latest with this process. */
export async function testnet(options: TestnetOptions = {}): Promise<Testnet> {
  checkArguments("testnet", functionOptions.testnet, arguments);
  const driver = new DriverClient(script);
  try {
    return new Testnet(driver, await driver.call("up", options), options);
  } catch (error) {
    driver.close();
    throw error;
  }
}

/** After a program or daemon has crashed, `check`, `converge` and `chaos` throw `SCENARIO_FAILED`. */
export class Testnet {
  static {
    checkMethods(this.prototype, testnetOptions);
  }

  readonly #driver: DriverClient;
  readonly #dir: string;
  readonly #crashes: CrashWatch;
  readonly #checkDefaults: CheckOptions;
  readonly #clients = new Map<number, NodeClient>();
  readonly #stopped = new AbortController();

  /** @internal Use `testnet()`. */
  constructor(driver: DriverClient, dir: string, options: TestnetOptions) {
    const { allowCrashes = false, allowInconclusive = false } = options;
    this.#driver = driver;
    this.#dir = dir;
    this.#crashes = new CrashWatch(driver, dir, allowCrashes);
    this.#checkDefaults = { allowInconclusive };
  }

  /** IP addresses of the nodes. */
  get addresses(): string[] {
    return this.#record().nodes.map(addressOf);
  }

  /** `HOST:PORT` of all programs, as the program or an `exec` of this node reaches them. */
  peers(node: number | string): string[] {
    return peersOf(this.#record(), this.#node(node).index);
  }

  /** The data directory of a node, for `connect({ dataDir })` in the test itself. */
  dataDir(node: number | string): string {
    return this.#node(node).dataDir;
  }

  /** A client of a node's daemon. It keeps working after the node restarts, and its `follow` loops end with the testnet. */
  client(node: number | string): NodeClient {
    checkHasDaemons(this.#record(), "client", "start it with the option daemon: true");
    const { index, dataDir } = this.#node(node);
    return this.#clients.getOrInsertComputed(
      index,
      () => new NodeClient(daemonClient(dataDir), this.#stopped.signal),
    );
  }

  /** Waits until the running nodes, or those given, agree on all kinds of data. Throws `TIMEOUT` with what differs, by default after 30 s. */
  async converge(options: WaitOptions & { readonly nodes?: Nodes } = {}): Promise<void> {
    const { nodes, signal } = options;
    const timeoutMs = timeoutMsOf("converge", options);
    const set = nodes === undefined ? [] : [setText(nodes)];
    const wait = (ms: number): Promise<void> =>
      this.#run("converge", ...set, "--timeout", `${ms}ms`);
    return this.#crashes.judge(
      signal ? convergeUntilAborted(wait, timeoutMs, signal) : wait(timeoutMs),
    );
  }

  /** Cuts groups of nodes from each other, or one way: `"0-1>2"`. Nodes in two groups are a bridge. */
  async partition(...groups: readonly Nodes[]): Promise<void> {
    return this.#run("partition", ...groups.map(setText));
  }

  /** Like `partition`, but daemons on loopback notice it only by timeouts, as when packets are dropped. */
  async partitionSilently(...groups: readonly Nodes[]): Promise<void> {
    return this.#run("partition", ...groups.map(setText), "--silent");
  }

  /** Ends the partition; `{ all: true }` ends all faults. */
  async heal(options: { all?: boolean | undefined } = {}): Promise<void> {
    const { all = false } = options;
    return this.#run("heal", ...(all ? ["--all"] : []));
  }

  /** With `power`, the nodes also lose the data that they have not flushed to disk. */
  async kill(nodes: Nodes, options: { readonly power?: boolean } = {}): Promise<void> {
    const { power } = options;
    return this.#crashes.killing(() => this.#run("kill", setText(nodes), ...flagsOf({ power })));
  }

  async start(nodes: Nodes): Promise<void> {
    return this.#run("start", setText(nodes));
  }

  async pause(nodes: Nodes): Promise<void> {
    return this.#run("pause", setText(nodes));
  }

  async resume(nodes: Nodes): Promise<void> {
    return this.#run("resume", setText(nodes));
  }

  /** As laptops sleep: processes stop, and packets are dropped. With `for`, resolves when the nodes are awake again. */
  async sleep(
    nodes: Nodes,
    options: { readonly for?: string; readonly unannounced?: boolean } = {},
  ): Promise<void> {
    return this.#run("sleep", setText(nodes), ...flagsOf(options));
  }

  async wake(nodes: Nodes): Promise<void> {
    return this.#run("wake", setText(nodes));
  }

  /** Gives the nodes new addresses, as in another network. With `nat`, that network has this kind of NAT. */
  async roam(nodes: Nodes, options: { readonly nat?: NatKind } = {}): Promise<void> {
    return this.#run("roam", setText(nodes), ...flagsOf(options));
  }

  /** Slows down or breaks what the nodes send each other; without options, all is well again. */
  async link(from: Nodes, to: Nodes, options: LinkOptions = {}): Promise<void> {
    const flags = flagsOf(options);
    return this.#run(
      "link",
      setText(from),
      setText(to),
      ...(flags.length === 0 ? ["--clear"] : flags),
    );
  }

  /** Shifts the clock that the program sees by `"+10s"` or `"-2m"`; without an offset, it is right again. */
  async clock(nodes: Nodes, offset = "--clear"): Promise<void> {
    return this.#run("clock", setText(nodes), offset);
  }

  /** Runs a shell command in the network of a node, by default for 30 s at most. Resolves with its whole output, whatever its exit code is. */
  async exec(
    node: number | string,
    command: string,
    options: WaitOptions = {},
  ): Promise<CommandResult> {
    const { signal } = options;
    const timeoutMs = timeoutMsOf("exec", options);
    const { index } = this.#node(node);
    if (signal?.aborted) throw abortError(signal.reason);
    const id = crypto.randomUUID();
    // If the driver has failed, the call of `exec` reports it.
    const cancel = (): void => void this.#driver.call("cancel", id).catch(() => undefined);
    signal?.addEventListener("abort", cancel);
    try {
      const result = await this.#driver.call("exec", index, command, timeoutMs, id);
      if (result.code !== notFoundExitCode) return result;
      const hint =
        "hint: exec runs a shell command; for one of Coterie, call coterie(node, command)";
      return { ...result, stderr: `${result.stderr}${hint}\n` };
    } catch (error) {
      throw signal?.aborted ? abortError(signal.reason, `"${command}" did not end in time`) : error;
    } finally {
      signal?.removeEventListener("abort", cancel);
    }
  }

  /** Runs a Coterie command on a node, such as `"kv get k"`, as `exec` does in a scenario. */
  async coterie(
    node: number | string,
    command: string,
    options: CallOptions = {},
  ): Promise<CommandResult> {
    return this.exec(node, `"${process.execPath}" "${script}" ${command}`, options);
  }

  /** What the node's program, and its daemon, have printed. */
  log(node: number | string): string {
    return readFileSync(logPath(this.#node(node).dataDir), "utf8");
  }

  /**
   * Checks what clients have written to the file `COTERIE_HISTORY`. Throws `SCENARIO_FAILED` for a
   * contradiction, or with `strict` for a warning, and `INCONCLUSIVE` if the history proves nothing.
   */
  check(model: ModelName, options: CheckOptions = {}): HistoryVerdict {
    this.#crashes.lookSync();
    this.#crashes.report();
    return this.#driver.callSync("check", this.#dir, model, { ...this.#checkDefaults, ...options });
  }

  /** Injects random faults, then ends them. Throws `SCENARIO_FAILED` or `INCONCLUSIVE` with the seed. */
  async chaos(options: ChaosOptions): Promise<void> {
    const wanted = { ...this.#checkDefaults, ...options };
    return this.#crashes.judge(this.#crashes.killing(() => this.#driver.call("chaos", wanted)));
  }

  /** Stops all nodes. Then throws `SCENARIO_FAILED` for a crash that no other method has reported. */
  async stop(): Promise<void> {
    if (this.#stopped.signal.aborted) return;
    this.#stopped.abort();
    await this.#crashes
      .killing(() => this.#driver.call("down"))
      .finally(() => this.#driver.close());
    this.#crashes.reportIfNew();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
  }

  async #run(...words: readonly string[]): Promise<void> {
    await Promise.all([this.#crashes.look(), this.#driver.call("run", words)]);
  }

  #record(): TestnetRecord {
    return readRecord(this.#dir).record;
  }

  #node(node: number | string): NodeRecord {
    return selectedNode(String(node), this.#record());
  }
}

function timeoutMsOf(method: string, { timeout, timeoutMs }: WaitOptions): number {
  if (typeof timeout === "number")
    throw refusal(method, "a number as timeout", 'give timeoutMs, or a time such as "5s"');
  if (timeoutMs === undefined) return parseDuration(timeout ?? "30s", "timeout");
  if (timeout !== undefined)
    throw refusal(method, "both timeout and timeoutMs", "give one of them");
  if (Number.isFinite(timeoutMs) && timeoutMs > 0) return Math.ceil(timeoutMs);
  throw refusal(method, "a timeoutMs that is not a positive number", "give milliseconds");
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
  const listed = [nodes].flat();
  if (listed.every((node) => typeof node !== "object")) return listed.join(",");
  throw refusal("a testnet", "an object in place of nodes", 'give nodes as 0, [0, 1] or "0-2"');
}
