/**
 * One machine of the simulated network: its disk, its wall clock, and the process on it, which comes and goes. The
 * process runs the same `Node` as the daemon; only what is below the ports is simulated.
 */
import type { Identity } from "../../src/core/identity.ts";
import type { Log, Metrics, PeerId, Store } from "../../src/core/ports.ts";
import { createMetrics } from "../../src/host/observability/metrics.ts";
import { Admission } from "../../src/membership/admission.ts";
import { Node } from "../../src/node.ts";
import type { SaveDropped } from "../../src/reconciliation/obsolete-entries.ts";
import type { HistoryLimits } from "../../src/history/history.ts";
import { Roster } from "../../src/trust/roster.ts";
import type { Grant } from "../../src/trust/statement.ts";
import { DiallingNet, type DiallingNetParts } from "../transport/dialling-net.ts";
import type { Prng } from "../engine/prng.ts";
import { type History, RecordedState, type Recorder } from "./recorded-state.ts";
import { SimDisk, type SimStoreOptions } from "./sim-disk.ts";
import type { Internet, SimNet } from "../transport/sim-net.ts";
import { SimScopeStores } from "./sim-scope-stores.ts";
import { foundingGrant, network } from "../trust.ts";
import { ProcessClock } from "../engine/virtual-clock.ts";

/** Wall clock at the beginning of a run. */
export const epochMs = 1_800_000_000_000;

export type Process = {
  readonly clock: ProcessClock;
  readonly metrics: Metrics;
  readonly store: Store;
  readonly net: SimNet;
  readonly state: RecordedState;
  readonly admission: Admission;
  readonly node: Node;
};

export type NetParts = DiallingNetParts & {
  readonly gate: Admission;
  readonly log: Log;
  readonly metrics: Metrics;
};

export type SimNodeParts = {
  readonly index: number;
  readonly identity: Identity;
  readonly internet: Internet;
  readonly prng: Prng;
  readonly connectionsWanted: number;
  readonly disk: SimStoreOptions;
  readonly recorder: Recorder;
  /** Program version in its metadata. */
  readonly version: string;
  readonly banned: (peer: PeerId) => void;
  readonly gracePeriodMs: () => number;
  /** The one in trust.ts by default. */
  readonly grant?: Grant;
  /** Of the whole state; there is none by default. */
  readonly quotaBytes?: number;
  /** No history is kept by default. */
  readonly historyLimits?: HistoryLimits;
  /** While it returns true, a start treats every link as clear, as 0.8.0 does. */
  readonly isUnguarded?: () => boolean;
  /** A `DiallingNet` by default. */
  readonly createNet?: (parts: NetParts) => SimNet;
};

export class SimNode {
  readonly index: number;
  readonly name: string;
  readonly identity: Identity;
  readonly disk: SimDisk;
  readonly scopeStores: SimScopeStores;
  /** The hashes of the values that it saved before it dropped them. */
  readonly saved = new Set<string>();
  /** What the wall clock is off by. */
  skewMs = 0;
  /** Where its store is; see `StateDeps.origin`. */
  origin = "here";
  /** Undefined while it is down. */
  process: Process | undefined;
  /** On its way down, in good order. */
  isStopping = false;
  /** Called with each new process. */
  onStart: (process: Process) => void = () => {};
  /** Called with the fields of each log record at level `trace`. */
  onTrace: (fields: Readonly<Record<string, unknown>>) => void = () => {};
  /** Peers that it may find. */
  peers: readonly PeerId[] = [];
  readonly #deps: SimNodeParts;
  readonly #history: History = {
    written: new Set(),
    unflushed: undefined,
    openedAtMs: new Map(),
    inspect: (read) => this.disk.inspect(read),
  };
  #starts = 0;
  /** As in the daemon's network.json. */
  #grant: Grant;
  /** Lets others hear that the machine was dead. */
  #hangUp: (() => void) | undefined;

  constructor(deps: SimNodeParts) {
    this.#deps = deps;
    this.index = deps.index;
    this.name = `n${deps.index}`;
    this.identity = deps.identity;
    this.#grant = deps.grant ?? foundingGrant(deps.index);
    this.disk = new SimDisk(this.name, deps.prng.fork("disk"), deps.disk);
    this.scopeStores = new SimScopeStores(deps.prng.fork("scopes"), deps.disk);
  }

  get peer(): PeerId {
    return this.identity.peer;
  }

  note(what: string): void {
    const { trace, time } = this.#deps.internet.wires;
    trace.note(time.nowMs, `${this.name} ${what}`);
  }

  wallMs(): number {
    return epochMs + Math.floor(this.#deps.internet.wires.time.nowMs) + this.skewMs;
  }

  /** Throws what the store throws. */
  start(): void {
    if (this.process !== undefined) return;
    this.#hangUp?.();
    this.#hangUp = undefined;
    const { internet, identity, prng, connectionsWanted, recorder, version } = this.#deps;
    const random = prng.fork(`process ${this.#starts++}`);
    const clock = new ProcessClock(internet.wires.time, () => this.wallMs());
    const metrics = createMetrics();
    const store = this.disk.open(clock);
    const roster = new Roster(network);
    roster.add([this.#grant]);
    const quotaBytes = (): number => this.#deps.quotaBytes ?? Number.POSITIVE_INFINITY;
    const options = {
      store,
      identity,
      network,
      random,
      origin: this.origin,
      roster,
      quotaBytes,
      nowMs: (): number => node.clocks.medianMs(),
      // Every other node deletes even short logs and documents in slices.
      ...(this.index % 2 === 1 && { sweepSlice: { entries: 1, bytes: Infinity } }),
    };
    const state = new RecordedState(options, this.index, recorder, this.#history);
    const { banned, createNet = (net) => new DiallingNet(net) } = this.#deps;
    const { log } = this;
    const admission = new Admission({
      clock,
      log,
      metrics,
      identity,
      roster,
      invitation: undefined,
      saveGrant: (grant) => (this.#grant = grant),
    });
    if (this.#deps.isUnguarded?.()) admission.isClear = () => true;
    const net = createNet({
      log,
      metrics,
      internet,
      self: this.peer,
      name: this.name,
      clock,
      connectionsWanted,
      banned,
      prng: random.fork("net"),
      gate: admission,
    });
    const parts = { clock, random, log, metrics, store, net, state, identity, network };
    const { gracePeriodMs, historyLimits } = this.#deps;
    const scopeStores = this.scopeStores.of(clock, this.origin);
    const saveDropped: SaveDropped = async (values) => {
      await clock.sleep(random.between(1, 10));
      for (const { hash } of values) this.saved.add(hash.toHex());
    };
    const ports = {
      pubsub: net.gossip,
      scopeStores,
      saveDropped,
      ...(historyLimits && { historyLimits }),
    };
    const node = new Node({ ...parts, ...ports, gracePeriodMs, admission });
    this.note("starts");
    this.process = { clock, metrics, store, net, state, admission, node };
    node.start();
    void node.membership.join(this.name, version, {});
    net.start(this.peers);
    this.onStart(this.process);
  }

  /** A kill -9 of the process, or a power cut of the machine. */
  crash(how: "kill" | "power cut"): void {
    if (this.process === undefined) return;
    const { net, clock } = this.process;
    this.process = undefined;
    this.isStopping = false;
    clock.end();
    if (how === "kill") {
      net.stop();
      this.disk.kill();
      for (const { disk } of this.scopeStores.disks) disk.kill();
      this.note("was killed");
    } else {
      this.#hangUp = net.lose();
      const lost = this.disk.powerCut(clock.monotonicMs());
      for (const { disk } of this.scopeStores.disks) disk.powerCut(clock.monotonicMs());
      this.note(`lost its power, and ${lost} commits`);
    }
  }

  /** Leaves and stops as the daemon does. */
  async stop(): Promise<void> {
    const { process } = this;
    if (process === undefined) return;
    const { node, net, store } = process;
    this.isStopping = true;
    await node.membership.goOffline();
    node.stop();
    net.stop();
    await node.scopes.close();
    await store.close();
    if (this.process === process) {
      this.process = undefined;
      this.isStopping = false;
    }
    this.note("stopped");
  }

  get log(): Log {
    const line = (level: string, message: string, fields: object = {}): void => {
      this.note(`${level}: ${message} ${JSON.stringify(fields)}`);
    };
    const log: Log = {
      error: (message, fields) => line("error", message, fields),
      warn: (message, fields) => line("warn", message, fields),
      info: (message, fields) => line("info", message, fields),
      debug: (message, fields) => line("debug", message, fields),
      trace: (_, fields = {}) => this.onTrace(fields),
      child: () => log,
    };
    return log;
  }
}
