/** Runs on each node of a testnet in place of a Maelstrom program: starts it, carries its messages, and is its client. */
import { appendFileSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { CommandContext } from "../../src/cli/context.ts";
import { exitCodes, toCoterieError } from "../../src/core/errors.ts";
import { scriptOf } from "../../src/host/platform/shell.ts";
import { abridge } from "../checkers/history.ts";
import { Link, listen, monotonicMs } from "./links.ts";
import { MaelstromProgram } from "./program.ts";
import {
  type Body,
  gridTopology,
  parseWorkload,
  type Request,
  type Workload,
  type WorkloadName,
  workloads,
} from "./workloads.ts";

/** Of all nodes together. */
const requestsPerSecond = 30;
const requestMs = 2_000;
const peersWaitMs = 15_000;
/** The errors that say that a request had no effect; all others leave that open. */
const definiteErrors: readonly unknown[] = [1, 10, 11, 12, 14, 20, 21, 22, 30];
const keyDoesNotExist = 20;

/** Returns the command that runs `program` on a node. `launcher` is the script `coterie`. */
export function maelstromCommand(
  launcher: string,
  workload: WorkloadName,
  program: string,
): string {
  return scriptOf([
    process.execPath,
    launcher,
    "testnet",
    "maelstrom-node",
    workload,
    "--",
    program,
  ]);
}

/** Ends only when the test cannot go on. Its last line then says why, which the tester quotes. */
export async function runMaelstromNode(
  { io }: CommandContext,
  workload: string,
  command: string,
): Promise<number> {
  const node = new MaelstromNode(
    parseWorkload(workload),
    command,
    (name) => io.env[`COTERIE_${name}`] ?? "",
  );
  const ran = node.run().catch((error: unknown) => toCoterieError(error).message);
  const reason = await Promise.race([ran, node.program.failure]);
  node.program.stop();
  await new Promise((resolve) => io.stderr.write(`${reason}\n`, resolve));
  return process.exit(exitCodes.error);
}

class MaelstromNode {
  readonly program: MaelstromProgram;
  readonly #name: WorkloadName;
  readonly #variable: (name: string) => string;
  readonly #index: number;
  readonly #nodes: string[];
  readonly #links = new Map<string, Link>();
  readonly #seen = new Map<number, unknown>();
  readonly #logged = new Set<string>();
  /** Messages to other nodes that the history does not count yet. */
  #messages = 0;
  #turn: number;

  constructor(name: WorkloadName, command: string, variable: (name: string) => string) {
    this.#name = name;
    this.#variable = variable;
    this.#index = Number(variable("INDEX"));
    const peers = variable("PEERS").split(",");
    this.#nodes = peers.map((_, index) => `n${index}`);
    for (const [index, address] of peers.entries())
      if (index !== this.#index) this.#links.set(`n${index}`, new Link(address));
    const history = variable("HISTORY");
    // Each operation adds lines, so a node that starts again continues above all its earlier numbers.
    this.#turn = existsSync(history) ? readFileSync(history, "latin1").split("\n").length : 1;
    this.program = new MaelstromProgram(command, {
      self: `n${this.#index}`,
      nodes: this.#nodes,
      client: `c${this.#nextUnique()}`,
      toNode: (node, line) => this.#carry(node, line),
    });
  }

  /** Returns a number that no other turn of any node has. Its remainder is the node's index. */
  #nextUnique(): number {
    return this.#turn++ * this.#nodes.length + this.#index;
  }

  #carry(node: string, line: string): void {
    const link = this.#links.get(node);
    if (link === undefined) return this.program.deliver(line);
    this.#messages++;
    return link.send(line);
  }

  async run(): Promise<never> {
    await this.#setUp();
    const workload: Workload = workloads[this.#name];
    for (;;) {
      const writes = Math.random() < 0.5 && !existsSync(this.#variable("STOP_WRITES"));
      const unique = this.#nextUnique();
      const request =
        (writes ? undefined : workload.read?.()) ?? workload.write({ unique, seen: this.#seen });
      await this.#perform(request);
      await sleep((2_000 * Math.random() * this.#nodes.length) / requestsPerSecond);
    }
  }

  /** No message may be lost merely because a node is slower to start, so the links come first, and early messages wait. */
  async #setUp(): Promise<void> {
    const { program } = this;
    const { promise: isSetUp, resolve } = Promise.withResolvers<void>();
    const receive = (line: string): void => void isSetUp.then(() => program.deliver(line));
    await listen(this.#variable("ADDRESS"), Number(this.#variable("PORT")), receive);
    await this.#waitForOthers();
    await program.setUp({ type: "init", node_id: `n${this.#index}`, node_ids: this.#nodes });
    if (this.#name === "broadcast")
      await program.setUp({ type: "topology", topology: gridTopology(this.#nodes) });
    resolve();
  }

  /** After a restart, others may be down or cut off. */
  async #waitForOthers(): Promise<void> {
    const marker = join(this.#variable("FOLDER"), ".maelstrom-started");
    if (existsSync(marker)) return;
    const reached = [...this.#links.values()].map((link) => link.reached);
    await Promise.race([Promise.all(reached), sleep(peersWaitMs)]);
    writeFileSync(marker, "");
  }

  async #perform(request: Request): Promise<void> {
    const { event } = request;
    this.#record({ type: "invoke", ...event });
    const reply = await this.program.request(request.body, requestMs);
    const outcome = this.#outcomeOf(request, reply);
    if (outcome.type === "ok" && event.key !== undefined)
      this.#seen.set(event.key, request.body["to"] ?? outcome.value);
    this.#record({ ...event, ...outcome, messages: this.#messages });
    this.#messages = 0;
  }

  /** Throws for a reply that the protocol does not allow. */
  #outcomeOf(
    { body: { type }, event, result }: Request,
    reply: Body | undefined,
  ): { type: string; value?: unknown } {
    if (reply === undefined) {
      this.#logOnce(
        `no answer to ${type} within ${requestMs / 1_000} s; is stdout flushed after each message?`,
      );
      return { type: "info" };
    }
    const shown = abridge(JSON.stringify(reply));
    if (reply["type"] === "error") {
      const { code, text } = reply;
      if (code === keyDoesNotExist && type === "read" && event.key !== undefined)
        return { type: "ok", value: null };
      this.#logOnce(`${type} got error ${JSON.stringify(code)}`, JSON.stringify(text));
      return { type: definiteErrors.includes(code) ? "fail" : "info" };
    }
    if (reply["type"] !== `${type}_ok`)
      throw new Error(`the answer to ${type} must be ${type}_ok or error, not ${shown}`);
    if (result === undefined) return { type: "ok", value: event.value };
    const value = reply[result.field];
    const found = Array.isArray(value) ? "list" : typeof value;
    if (found === "undefined" || found !== (result.type ?? found))
      throw new Error(
        `${type}_ok must have a ${result.type ?? "value"} in "${result.field}": ${shown}`,
      );
    return { type: "ok", value };
  }

  #logOnce(text: string, detail?: string): void {
    if (this.#logged.has(text)) return;
    this.#logged.add(text);
    process.stderr.write(`coterie: ${text}${detail === undefined ? "" : `: ${detail}`}\n`);
  }

  #record(event: object): void {
    const line = JSON.stringify({ process: this.#index, ...event, time: monotonicMs() });
    appendFileSync(this.#variable("HISTORY"), `${line}\n`);
  }
}
