/** Owns the pipes of all programs of a testnet, and connects them to the network, the services and the clients. */
import { appendFileSync, openSync } from "node:fs";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { getHeapStatistics } from "node:v8";
import { humanBytes, plural } from "../../../../src/cli/format.ts";
import { seededRandom } from "../../../lab/faults/random-faults.ts";
import { testnetLimits } from "../../../lab/limits.ts";
import type { Env } from "../../../lab/netns/namespaces.ts";
import { lastWords } from "../../../lab/processes/log-end.ts";
import { nodeState } from "../../../lab/processes/nodes.ts";
import { programExit, spawnProgram } from "../../../lab/processes/program.ts";
import { historyPath, journalPath } from "../../../lab/record/history-file.ts";
import type { NodeRecord } from "../../../lab/record/schema.ts";
import { readRecord } from "../../../lab/record/testnet.ts";
import { journalLimiter, monotonicMs } from "../message-journal.ts";
import type {
  RouterApi,
  RouterProblem,
  RouterStatus,
} from "../../../lab/processes/router-control.ts";
import type { RouterSettings } from "../settings.ts";
import { createServices } from "../services.ts";
import { topologyOf } from "../workloads/topology.ts";
import type { Request } from "../workloads/workload.ts";
import { Client } from "./client.ts";
import { Lag, tickMs } from "./lag.ts";
import { LineWriter } from "./line-writer.ts";
import { Load } from "./load.ts";
import { createMessage, type Message, shown } from "./message.ts";
import { Network, nodeId } from "./network.ts";
import { MaelstromProgram } from "./program.ts";

/** As long as Maelstrom waits. */
const initSeconds = 10;
/** The last output of a program arrives a little after its exit. */
const lastOutputMs = 200;
const backlogBytesMax = 128 * 1024 * 1024;
/** This bounds what programs store in the services. */
const heapBytesMax = 512 * 1024 * 1024;

export class Router implements RouterApi {
  readonly #dir: string;
  readonly #env: Env;
  readonly #settings: RouterSettings;
  readonly #nodes: string[];
  readonly #programs = new Map<string, MaelstromProgram>();
  readonly #serving = new Set<string>();
  readonly #network: Network;
  readonly #load: Load;
  readonly #lag = new Lag();
  readonly #history: LineWriter;
  readonly #journal: LineWriter;
  readonly #limitJournal: () => Promise<void>;
  readonly #awaited = Promise.withResolvers<null>();
  readonly #started = Promise.withResolvers<null>();
  #phase: "starting" | "running" | "ended" = "starting";
  #problem: RouterProblem | null = null;
  #historyBytes = 0;

  constructor(dir: string, settings: RouterSettings, env: Env) {
    this.#dir = dir;
    this.#env = env;
    this.#settings = settings;
    this.#nodes = readRecord(dir).record.nodes.map(({ index }) => nodeId(index));
    this.#history = appenderTo(historyPath(dir));
    this.#journal = appenderTo(journalPath(dir), tickMs);
    this.#limitJournal = journalLimiter(dir);
    const random = seededRandom(settings.seed ?? 1);
    const network = new Network({
      ...settings,
      random,
      record: (entry) => this.#journal.add(JSON.stringify(entry)),
    });
    this.#network = network;
    for (const [name, serve] of createServices({ float: random })) {
      const receive = ({ body }: Message, from: string): void =>
        network.send(
          name,
          createMessage(name, from, { ...serve(from, body), in_reply_to: body["msg_id"] }),
        );
      network.endpoints.set(name, { name, receive });
    }
    const record = (event: object): void => this.#record(event);
    this.#load = new Load({
      settings,
      nodes: this.#nodes.length,
      network,
      serving: this.#serving,
      record,
    });
    setInterval(() => this.#tick(), tickMs);
  }

  async start(indexes: readonly number[]): Promise<null> {
    const programs: MaelstromProgram[] = [];
    for (const index of indexes) {
      programs.push(this.#spawn(readRecord(this.#dir).record.nodes[index]!));
      await nextTurn();
    }
    void this.#setUp(programs);
    return null;
  }

  waitUntilStarted(): Promise<null> {
    this.#awaited.resolve(null);
    return this.#started.promise;
  }

  async applyFaults(): Promise<null> {
    await this.#network.applyFaults(readRecord(this.#dir).record);
    return null;
  }

  setPolling(isPolling: boolean): null {
    if (this.#load.phase !== "stopped") this.#load.phase = isPolling ? "polling" : "running";
    this.#history.flush();
    return null;
  }

  async stopLoad(): Promise<number> {
    await this.#load.stop();
    return this.#load.operations;
  }

  async finish(recoveryMs: number): Promise<string[]> {
    const silent = await this.#load.finish(recoveryMs);
    this.#end();
    return silent;
  }

  status(): RouterStatus {
    this.#journal.flush(); // The report reads it next.
    const { notes, requestsPerSecond } = this.#load;
    return {
      problem: this.#problem,
      refusals: this.#load.schemas.refusals,
      notes: [...notes.values()],
      requestsPerSecond: Number(requestsPerSecond.toFixed(1)),
      lagMs: this.#lag.longestMs,
    };
  }

  /** Ends the test with the first problem. The tester asks for it, and then stops the programs. */
  halt(verdict: RouterProblem["verdict"], text: string): void {
    if (this.#phase === "ended") return;
    this.#problem = { verdict, text };
    this.#end();
  }

  #end(): void {
    this.#phase = "ended";
    void this.#load.stop();
    this.#history.flush();
    this.#journal.flush();
    for (const program of this.#programs.values()) program.stopReading();
  }

  #spawn(node: NodeRecord): MaelstromProgram {
    const name = nodeId(node.index);
    const { child } = spawnProgram(this.#dir, node, this.#env, "pipes");
    const program = new MaelstromProgram({
      name,
      stdin: child.stdin!,
      stdout: child.stdout!,
      onMessage: (message) => this.#route(name, message),
      onMistake: (text) => this.halt("failed", text),
    });
    this.#programs.set(name, program);
    child.once("exit", () => void this.#onExit(node, program));
    return program;
  }

  async #onExit(node: NodeRecord, program: MaelstromProgram): Promise<void> {
    const { name } = program;
    if (!this.#isRunning(program) || program.isDismissed) return;
    for (const known of [this.#programs, this.#serving, this.#network.endpoints])
      known.delete(name);
    const exit = programExit(node);
    if (exit === undefined) return; // A fault has killed it.
    await sleep(lastOutputMs);
    const words = lastWords(node);
    const said = words === "" ? "" : `\n  its log says: ${shown(words)}`;
    this.halt("failed", `the program on ${name} exited unexpectedly with ${exit}${said}`);
  }

  #isRunning(program: MaelstromProgram): boolean {
    return this.#programs.get(program.name) === program;
  }

  #isPaused(name: string): boolean {
    return nodeState(readRecord(this.#dir).record.nodes[this.#nodes.indexOf(name)]!) === "paused";
  }

  #route(from: string, message: Message): void {
    const { dest } = message;
    if (this.#phase === "ended") return;
    this.#load.schemas.checkEnvelope(from, message);
    if (this.#network.endpoints.has(dest) || this.#nodes.includes(dest) || /^c\d+$/.test(dest))
      return this.#network.send(from, message);
    const nodes = `the nodes are n0 to ${this.#nodes.at(-1)}`;
    this.halt(
      "failed",
      `${from} sent a message to "${shown(dest)}", which is no node, client or service; ${nodes}`,
    );
  }

  /** Each request is queued for all programs at once, so that it precedes whatever they send to each other in response. */
  async #setUp(programs: readonly MaelstromProgram[]): Promise<void> {
    const { workload, topology = "grid" } = this.#settings;
    for (const program of programs) this.#network.endpoints.set(program.name, program);
    await Promise.all(
      programs.map((each) =>
        this.#require(each, { type: "init", node_id: each.name, node_ids: this.#nodes }),
      ),
    );
    if (workload === "broadcast") {
      const request = { type: "topology", topology: topologyOf(topology, this.#nodes) };
      await Promise.all(programs.map((each) => this.#require(each, request)));
    }
    for (const program of programs) if (this.#isRunning(program)) this.#serving.add(program.name);
    const { timeLimitMs } = this.#settings;
    if (timeLimitMs !== undefined) await this.#awaited.promise;
    if (this.#phase !== "starting") return;
    this.#phase = "running";
    this.#lag.tick(monotonicMs());
    this.#load.start();
    if (timeLimitMs !== undefined) setTimeout(() => void this.#load.stop(), timeLimitMs);
    this.#started.resolve(null);
  }

  async #require(program: MaelstromProgram, request: Request): Promise<void> {
    const { name } = program;
    const { type } = request;
    if (!this.#isRunning(program)) return;
    const client = new Client(this.#network, this.#load.schemas, name, "setup");
    const initMs = 1_000 * (this.#settings.initTimeout ?? initSeconds);
    let reply = await client.request(request, initMs);
    // A fault may pause a node that has just been restarted.
    while (reply === undefined && this.#isPaused(name)) reply = await client.nextReply(initMs);
    if (reply?.["type"] === `${type}_ok` || !this.#isRunning(program)) return;
    if (reply !== undefined)
      return this.halt(
        "failed",
        `${name} must answer ${type} with ${type}_ok, not ${shown(JSON.stringify(reply))}`,
      );
    const reason = await program.whySilent(type);
    this.halt("failed", `${name} gave no answer to ${type} within ${initMs / 1_000} s: ${reason}`);
  }

  #record(event: object): void {
    if (this.#phase === "ended") return;
    const line = JSON.stringify({ ...event, time: Math.floor(monotonicMs()) });
    const { historyBytesMax, historyEventCharsMax } = testnetLimits;
    this.#historyBytes += Buffer.byteLength(line) + 1;
    if (line.length > historyEventCharsMax)
      return this.halt(
        "inconclusive",
        `a reply of over ${humanBytes(historyEventCharsMax)} cannot be checked`,
      );
    if (this.#historyBytes > historyBytesMax)
      return this.halt(
        "inconclusive",
        `the history reached ${humanBytes(historyBytesMax)}; shorten the test`,
      );
    this.#history.add(line);
  }

  #tick(): void {
    this.#limitJournal().catch((error: Error) =>
      this.halt("inconclusive", `the router failed: ${error.message}`),
    );
    const programs = [...this.#programs.values()];
    const backlog = programs.reduce(
      (sum, each) => sum + each.bufferedBytes,
      this.#network.bytesInFlight,
    );
    if (backlog > backlogBytesMax || getHeapStatistics().used_heap_size > heapBytesMax)
      this.halt(
        "failed",
        `the programs flood the network: they print far more than they read${this.#busiestText()}`,
      );
    if (this.#phase === "running") this.#lag.tick(monotonicMs());
    if (this.#lag.isBehind) {
      const advice = "send fewer messages, lower the rate, or use a quieter machine";
      this.halt(
        "inconclusive",
        `the router fell behind, with delays of up to ${this.#lag.longestMs} ms${this.#busiestText()}; ${advice}`,
      );
    }
  }

  #busiestText(): string {
    const [busiest] = [...this.#programs.values()].toSorted((a, b) => b.sent - a.sent);
    return busiest === undefined
      ? ""
      : ` (${busiest.name} has sent ${plural(busiest.sent, "message")})`;
  }
}

function appenderTo(path: string, delayMs?: number): LineWriter {
  const file = openSync(path, "a");
  return new LineWriter((text) => appendFileSync(file, text), delayMs);
}
