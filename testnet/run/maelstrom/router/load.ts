/** Lets the clients perform a workload at its rate, and records the history. */
import { setTimeout as sleep } from "node:timers/promises";
import { seededRandom } from "../../../lab/faults/random-faults.ts";
import { monotonicMs } from "../message-journal.ts";
import { clientCount, type MaelstromSettings } from "../settings.ts";
import type { Action, Script } from "../workloads/workload.ts";
import { workloads } from "../workloads/workloads.ts";
import { Client } from "./client.ts";
import { type Network, nodeId } from "./network.ts";
import { Schemas } from "./schemas.ts";

/** The defaults of `testnet test` and of scenario files. `maelstrom test` always passes its own. */
const defaults = { seed: 1, rate: 30, concurrency: "4n", requestTimeout: 2 };
/** In this share of turns, all idle clients of a node send at once, so that requests overlap at any rate. */
const burstShare = 0.2;
/** Turns that are overdue by more than this are skipped, since the clients were all waiting. */
const catchUpMsMax = 250;
/** A final read may fetch all data of the test from a service, so it gets this many timeouts before its node counts as hung. */
const finalPatience = 4;

type Worker = {
  /** Such as `2` for the first client of node 2, and `2-1` for the second. */
  readonly process: number | string;
  readonly client: Client;
  readonly script: Script;
};

type LoadOptions = {
  readonly settings: MaelstromSettings;
  readonly nodes: number;
  readonly network: Network;
  /** The nodes that run and have been initialized. */
  readonly serving: ReadonlySet<string>;
  readonly record: (event: object) => void;
};

export class Load {
  /** While `polling`, the tester waits for the nodes to agree, and the clients only read. */
  phase: "running" | "polling" | "stopped" = "running";
  /** The first example of each kind of trouble with each kind of operation. */
  readonly notes = new Map<string, string>();
  readonly schemas: Schemas;
  /** How many operations have begun. */
  operations = 0;
  requestsPerSecond = 0;
  readonly #options: LoadOptions;
  readonly #settings: MaelstromSettings & typeof defaults;
  readonly #random: () => number;
  readonly #workers: Worker[];
  readonly #busy = new Map<Worker, Promise<boolean>>();
  /** The nodes whose latest request has timed out. */
  readonly #silent = new Set<string>();
  #startMs = 0;
  #dueMs = 0;
  #timer: NodeJS.Timeout | undefined;
  #countedMessages = 0;

  constructor(options: LoadOptions) {
    const { nodes, network } = options;
    this.#options = options;
    this.#settings = { ...defaults, ...options.settings };
    const { seed, workload, concurrency } = this.#settings;
    // The scripts have their own generator, so that timing does not change the sequence of requests.
    this.#random = seededRandom(~seed);
    const newScript = workloads[workload].scripts({
      ...this.#settings,
      random: { float: seededRandom(seed) },
    });
    this.schemas = new Schemas(workload);
    const clients = clientCount(concurrency, nodes);
    this.#workers = Array.from({ length: clients }, (_, at) => {
      const process = at < nodes ? at : `${at % nodes}-${Math.floor(at / nodes)}`;
      const client = new Client(network, this.schemas, nodeId(at % nodes), String(process));
      return { process, client, script: newScript({ index: at, clients, nodes }) };
    });
  }

  start(): void {
    this.#startMs = monotonicMs();
    this.#dueMs = this.#startMs;
    if (this.#settings.rate > 0) this.#takeTurns();
  }

  /** Resolves when the open requests have ended. */
  async stop(): Promise<void> {
    this.phase = "stopped";
    await Promise.all(this.#busy.values());
  }

  /** Gives the nodes time to recover, and then reads once. Resolves with the nodes that do not answer. */
  async finish(recoveryMs: number): Promise<string[]> {
    if (this.#settings.rate === 0) return [];
    if (await this.#finishWithoutPause()) return [];
    const readers = this.#workers.filter(({ script }) => script.finalReads !== undefined);
    if (readers.length > 0 || this.#silent.size > 0) await sleep(recoveryMs);
    const readAll = async (worker: Worker): Promise<void> => {
      for (const action of worker.script.finalReads!()) {
        await this.#perform(worker, action, finalPatience);
        if (this.#silent.has(worker.client.node)) return;
      }
    };
    const askAgain = (node: string): Promise<boolean> => {
      const worker = this.#workers.find(({ client }) => client.node === node)!;
      return this.#perform(worker, worker.script.next());
    };
    await Promise.all(readers.length > 0 ? readers.map(readAll) : [...this.#silent].map(askAgain));
    return [...this.#silent].toSorted();
  }

  /** A model that holds at all times needs no recovery time, unless a node is unavailable. Resolves with true if none is. */
  async #finishWithoutPause(): Promise<boolean> {
    const { serving, nodes } = this.#options;
    if (workloads[this.#settings.workload].checks !== "always") return false;
    if (this.#silent.size > 0 || serving.size < nodes) return false;
    const readAll = async (worker: Worker): Promise<boolean> => {
      for (const action of worker.script.finalReads?.() ?? [])
        if (!(await this.#perform(worker, action))) return false;
      return true;
    };
    return (await Promise.all(this.#workers.map(readAll))).every(Boolean);
  }

  /** Begins the operations that are due. It runs at the next turn, and whenever a client becomes idle. */
  #takeTurns(): void {
    clearTimeout(this.#timer);
    if (this.phase === "stopped") return;
    const nowMs = monotonicMs();
    this.#dueMs = Math.max(this.#dueMs, nowMs - catchUpMsMax);
    while (this.#dueMs <= nowMs) {
      const chosen = this.#chooseWorkers();
      if (chosen.length === 0) break;
      for (const worker of chosen) this.#begin(worker);
      this.#dueMs += (chosen.length * 2_000 * this.#random()) / this.#settings.rate;
    }
    this.requestsPerSecond = (1_000 * this.operations) / Math.max(1_000, nowMs - this.#startMs);
    const waitMs = this.#dueMs > nowMs ? Math.min(catchUpMsMax, this.#dueMs - nowMs) : catchUpMsMax;
    this.#timer = setTimeout(() => this.#takeTurns(), Math.ceil(waitMs));
  }

  #chooseWorkers(): Worker[] {
    const { serving } = this.#options;
    const idle = this.#workers.filter(
      (each) => !this.#busy.has(each) && serving.has(each.client.node),
    );
    const first = idle[Math.floor(this.#random() * idle.length)];
    if (first === undefined) return [];
    if (this.#random() >= burstShare) return [first];
    return idle.filter(({ client }) => client.node === first.client.node);
  }

  #begin(worker: Worker): void {
    const { script } = worker;
    const [read] = (this.phase === "polling" && script.finalReads?.()) || [];
    const done = this.#perform(worker, read ?? script.next()).finally(() => {
      this.#busy.delete(worker);
      this.#takeTurns();
    });
    this.#busy.set(worker, done);
  }

  /** Resolves with true if the action succeeded. */
  async #perform({ process, client }: Worker, action: Action, patience = 1): Promise<boolean> {
    const { record } = this.#options;
    const { f, key, value } = action;
    const invoke = { process, type: "invoke", f, key, value };
    this.operations++;
    record(invoke);
    const { error, ...outcome } = await client.perform(
      action,
      1_000 * patience * this.#settings.requestTimeout,
    );
    record({ ...invoke, ...outcome, error: error?.text, messages: this.#takeMessages() });
    if (error?.kind === "timeout") this.#silent.add(client.node);
    else this.#silent.delete(client.node);
    if (error && !this.notes.has(`${f} ${error.kind}`))
      this.notes.set(`${f} ${error.kind}`, error.text);
    return error === undefined;
  }

  /** Returns how many messages were sent since the last call. Polls get no count, so they do not dilute the messages per operation. */
  #takeMessages(): number | undefined {
    if (this.phase === "polling") return undefined;
    const count = this.#options.network.serverMessages - this.#countedMessages;
    this.#countedMessages += count;
    return count;
  }
}
