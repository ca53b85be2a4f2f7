/**
 * One run of a plan: nodes come up, write and suffer until all heals; then they must agree within a bounded time, and
 * what they agree on must be right (checks.ts). The same plan gives the same trace, event for event.
 */
import { toCoterieError } from "../src/core/errors.ts";
import { limits } from "../src/core/limits.ts";
import { getRegister } from "../src/crdt/register.ts";
import type { State } from "../src/state/state.ts";
import { syncLimits } from "../src/reconciliation/limits.ts";
import { testWriter } from "../harness/state.ts";
import { disagreement, outsiders } from "./checks/agreement.ts";
import { checkListed, decide } from "./actors/decisions.ts";
import { checkAll, type Checked } from "./checks/checks.ts";
import { ClockChecks } from "./checks/clock-checks.ts";
import { Hostile } from "./actors/hostile.ts";
import { cutLinks, shapeLinks } from "./actors/link-faults.ts";
import type { Told } from "./checks/model.ts";
import type { Fault, Operation, Plan } from "./plan.ts";
import { injectedReadError, injectedWriteError } from "./machine/sim-disk.ts";
import type { Internet } from "./transport/sim-net.ts";
import { type Process, SimNode } from "./machine/sim-node.ts";
import { owners } from "./trust.ts";
import { Watcher } from "./checks/watcher.ts";
import { namespaceOf, refusals, requestsOf } from "./workload.ts";
import { type RunFacts, World } from "./world.ts";

export type Outcome = RunFacts & {
  /** From the heal until all agreed; undefined when they never did. */
  readonly agreedMs: number | undefined;
  readonly acknowledged: number;
  /** Successes of `sync` that were checked. */
  readonly syncs?: number;
  /** Deleted and replaced files: how many were `checked` for resurrection, and how many were exempt for each reason. */
  readonly removals?: Readonly<Record<string, number>>;
  /** How often each kind of event happened, so that a pass shows what was tried. */
  readonly happened?: Readonly<Record<string, number>>;
};

export type SimulationOptions = {
  readonly print?: ((line: string) => void) | undefined;
  readonly flushesEarly?: boolean;
  /** For folders: machines also run `sync`. */
  readonly sync?: boolean;
  /** For the simulation of `sync`: writes with `--copies` take its place. */
  readonly copies?: boolean;
};

/** Virtual time within which everybody agrees after everything healed. */
const agreeMsMax = 120_000;
const lookEveryMs = 250;
/** Time for nodes to compare their clocks and correct timestamps. */
const exchangeMs = 20_000;
const restartMs = 1_500;
const streamMs = 100;
const readmitRounds = 8;
/** Until each node has compared its state with others. */
const comparedMs = 60_000;

export async function simulate(plan: Plan, options: SimulationOptions = {}): Promise<Outcome> {
  return new Simulation(plan, options).run();
}

class Simulation extends World<Outcome> {
  readonly #plan: Plan;
  readonly #internet: Internet;
  readonly #nodes: SimNode[];
  readonly #watchers: Watcher[];
  readonly #hostile: Hostile | undefined;
  readonly #clocks: ClockChecks;
  #isHealed = false;
  #gracePeriodMs: number = limits.gracePeriodMs;
  /** Down for now, whatever wants to start them. */
  readonly #held = new Set<SimNode>();
  /** The last edit of a document that each process works on. */
  readonly #edits = new WeakMap<Process, Promise<void>>();
  /** Ends what a fault began. */
  readonly #ends = new Set<() => void>();

  constructor(plan: Plan, { print, flushesEarly = false }: SimulationOptions) {
    super(plan.seed, print, plan.delayMs);
    this.#plan = plan;
    const { prng, wires } = this;
    this.#internet = { wires, listening: new Map() };
    this.#nodes = Array.from({ length: plan.nodes }, (_, index) => {
      return new SimNode({
        index,
        identity: testWriter(`node ${index}`).identity,
        internet: this.#internet,
        prng: prng.fork(`node ${index}`),
        connectionsWanted: plan.connectionsWanted,
        disk: { flushesEarly },
        recorder: this.model,
        version: plan.newer.includes(index) ? "9.0.0" : "0.1.0",
        banned: (peer) => this.#banned(index, peer),
        gracePeriodMs: () => this.#gracePeriodMs,
      });
    });
    for (const node of this.#nodes) this.#killAtReadErrors(node);
    this.#watchers = this.#nodes.map(
      (node) => new Watcher(node, prng.fork(`watcher ${node.index}`)),
    );
    const peers = this.#nodes.map(({ peer }) => peer);
    for (const node of this.#nodes) node.peers = peers.filter((peer) => peer !== node.peer);
    this.#clocks = new ClockChecks(plan, this.#nodes, this.model);
    const isAttacked = plan.faults.some(({ kind }) => kind === "attack");
    this.#hostile = isAttacked
      ? new Hostile(this.#internet, prng.fork("hostile"), peers)
      : undefined;
  }

  protected async play(): Promise<Outcome> {
    const { absence } = this.#plan;
    for (const node of this.#nodes) this.time.at(node.index * 20, () => this.#start(node));
    this.#watchLimits();
    let agreedMs = await this.#suffer(this.#plan);
    if (agreedMs !== undefined && this.#plan.decisions !== undefined) {
      agreedMs = await this.#readmitAll();
    }
    if (absence !== undefined && agreedMs !== undefined) {
      await this.time.runUntil(this.time.nowMs + comparedMs);
      this.#gracePeriodMs = absence.gracePeriodMs;
      agreedMs = await this.#suffer(absence);
    }
    if (agreedMs !== undefined) this.#check();
    await this.#stop();
    return { ...this.finish(), agreedMs, acknowledged: this.model.acknowledged.size };
  }

  /** Operations and faults until the heal; then how long it took until all agreed. */
  async #suffer({ healMs, operations, faults }: Pick<Plan, "healMs" | "operations" | "faults">) {
    const fromMs = this.time.nowMs;
    for (const one of operations) this.time.at(fromMs + one.atMs, () => this.#tell(one));
    for (const fault of faults) {
      if (fault.atMs === 0) this.#begin(fault); // before a node starts
      else this.time.at(fromMs + fault.atMs, () => this.#begin(fault));
    }
    if (operations === this.#plan.operations) {
      for (const one of this.#plan.decisions ?? []) {
        this.time.at(fromMs + one.atMs, () => void decide(this.#nodes, one, this.model));
      }
    }
    await this.time.runUntil(fromMs + healMs);
    this.#heal();
    return (await this.#agreeWithoutHeld()) ? this.#agree() : undefined;
  }

  /** Those who are outside come back with everything that they wrote. */
  async #readmitAll(): Promise<number | undefined> {
    checkListed(this.#nodes, this.model);
    // a removed admin brings its own removals back, so that takes some rounds
    for (let round = 0; round < readmitRounds && outsiders(this.#nodes).size > 0; round++) {
      for (const { index: subject } of outsiders(this.#nodes)) {
        const decision = { atMs: 0, node: round % owners, kind: "readmit", subject } as const;
        void decide(this.#nodes, decision, this.model);
      }
      await this.time.runUntil(this.time.nowMs + exchangeMs);
    }
    const left = [...outsiders(this.#nodes)].map(({ name }) => name);
    if (left.length > 0) this.model.violation(`the owners could not readmit ${left.join(" ")}`);
    return this.#agree();
  }

  /** A start that fails with an I/O error is tried again, as a supervisor would. */
  #start(node: SimNode): void {
    if (this.#held.has(node)) return;
    if (node.isStopping) {
      this.time.after(restartMs, () => this.#start(node));
      return;
    }
    try {
      node.start();
    } catch (error) {
      const isWriteError = toCoterieError(error).message === injectedWriteError;
      if (!isWriteError) this.threw(error, "starting failed");
      this.time.after(restartMs, () => this.#start(node));
    }
  }

  /** A disk that cannot be read ends the daemon; nothing else may. */
  protected override threw(error: unknown, what: string): void {
    const { message, stack } = error instanceof Error ? error : new Error(String(error));
    if (!message.startsWith(injectedReadError)) {
      this.model.violation(`${what}: ${stack ?? message}`);
    }
  }

  #killAtReadErrors(node: SimNode): void {
    node.disk.onReadError = () => {
      this.time.after(0, () => node.crash("kill"));
      this.time.after(restartMs, () => this.#start(node));
    };
  }

  #tell(operation: Operation): void {
    const node = this.#nodes[operation.node];
    const { process } = node ?? {};
    if (node === undefined || process === undefined || process.clock.isPaused) return;
    const told: Told = { operation, outcome: "unknown" };
    this.model.told.push(told);
    node.note(`is told: ${operation.kind} ${operation.key} ${operation.value}`);
    if (operation.kind !== "edit") void this.#perform(node, process, told);
    else {
      // edits of documents follow one another, as in src/documents
      const before = this.#edits.get(process) ?? Promise.resolve();
      this.#edits.set(
        process,
        before.then(() => this.#perform(node, process, told)),
      );
    }
  }

  async #perform(
    node: SimNode,
    { node: driver, state, clock }: Process,
    told: Told,
  ): Promise<void> {
    const { operation } = told;
    let isStale = false;
    if (operation.kind === "stream") node.disk.fastUntilMs = clock.monotonicMs() + streamMs;
    try {
      for (const request of requestsOf(operation, state, () => (isStale = true))) {
        const { namespace = namespaceOf(operation), writes, options } = request;
        const stamp = await driver.write(namespace, writes, undefined, options);
        const key = options?.isPlainPut ? writes[0]!.key : undefined;
        this.model.acknowledge(node.index, namespace, stamp, key);
        if (key?.endsWith("-19")) this.#checkRead(node, state, namespace, key);
      }
      if (!isStale) told.outcome = "acknowledged";
      node.note(`acknowledged ${operation.value}`);
    } catch (error) {
      const { code, message } = toCoterieError(error);
      node.note(`refused ${operation.value}: ${code}`);
      if (!refusals.has(code)) this.model.violation(`${operation.kind} failed: ${message}`);
    }
  }

  /** A put is readable once it is acknowledged. */
  #checkRead({ name }: SimNode, state: State, namespace: string, key: string): void {
    if (getRegister(state, namespace, key) === undefined)
      this.model.violation(`${name} cannot read its put of ${key}`);
  }

  #begin(fault: Fault): void {
    const end = this.#inject(fault);
    if (end === undefined) return;
    this.trace.note(this.time.nowMs, `fault ${fault.kind}`);
    const once = (): void => {
      if (this.#ends.delete(once)) end();
    };
    this.#ends.add(once);
    this.time.after(fault.forMs, once);
  }

  /** What ends it; undefined when it cannot be. */
  #inject(fault: Fault): (() => void) | undefined {
    switch (fault.kind) {
      case "cut":
        return cutLinks(this.#internet.wires, this.#nodes, fault);
      case "link":
        return shapeLinks(this.#internet.wires, this.#nodes, fault);
      case "attack": {
        const target = this.#nodes[fault.target];
        return target && this.#hostile?.attack(fault.attack, target.peer);
      }
      default:
    }
    const node = this.#nodes[fault.node];
    return node && this.#harm(node, fault);
  }

  #harm(node: SimNode, fault: Extract<Fault, { readonly node: number }>): (() => void) | undefined {
    if (fault.kind === "clock") {
      node.skewMs += fault.byMs;
      return () => void (node.skewMs -= fault.byMs);
    }
    if (fault.kind === "stalled disk") {
      node.disk.isStalled = true;
      return () => void (node.disk.isStalled = false);
    }
    if (fault.kind === "disk") {
      const { full, writeErrors, flushErrors, readErrors } = fault;
      Object.assign(node.disk.faults, { full, writeErrors, flushErrors, readErrors });
      const none = { full: false, writeErrors: 0, flushErrors: 0, readErrors: 0 };
      return () => void Object.assign(node.disk.faults, none);
    }
    const { process } = node;
    if (process === undefined) return undefined;
    if (fault.kind === "pause") {
      process.clock.pause();
      return () => process.clock.resume();
    }
    if (process.clock.isPaused) return undefined;
    if (fault.kind === "crash") node.crash(fault.how);
    else void this.#leave(node);
    return () => this.#start(node);
  }

  async #leave(node: SimNode): Promise<void> {
    const { process } = node;
    await node.stop();
    if (process !== undefined) this.#checkTimers(node, process);
  }

  /** The farewell may have been cut short by what came after it. */
  #checkTimers(node: SimNode, { clock }: Process): void {
    this.time.after(10_000, () => {
      if (clock.pending === 0) return;
      this.model.violation(`${node.name} left ${clock.pending} timers behind`);
    });
  }

  /** Nobody who keeps the rules may be kept out. */
  #banned(by: number, peer: string): void {
    const node = this.#nodes.find((other) => other.peer === peer);
    if (node === undefined) return;
    this.model.violation(`n${by} banned ${node.name}, which keeps the rules`);
  }

  #watchLimits(): void {
    this.time.after(1_000, () => {
      for (const node of this.#nodes) {
        const { name, process } = node;
        if (process === undefined) continue;
        const { active } = process.node.sync.status();
        if (active > syncLimits.syncSessionsMax)
          this.model.violation(`${name}: ${active} sessions`);
        this.#clocks.checkOffset(node);
      }
      if (!this.#isHealed) this.#watchLimits();
    });
  }

  /** All faults end; all wall clocks are right. */
  #heal(): void {
    this.#isHealed = true;
    this.trace.note(this.time.nowMs, "heal");
    const down = this.#nodes.filter(({ process, isStopping }) => isStopping || !process);
    if (this.#plan.returnsLate === true && down.length < this.#nodes.length) {
      for (const node of down) this.#held.add(node);
    }
    for (const end of this.#ends) end();
    this.#hostile?.end();
    this.#internet.wires.heal();
    for (const node of this.#nodes) this.#start(node);
  }

  /** Those that stay down for now are failed, or left, to all others. */
  async #agreeWithoutHeld(): Promise<boolean> {
    if (this.#held.size > 0 && (await this.#agree()) === undefined) return false;
    const back = [...this.#held];
    this.#held.clear();
    for (const node of back) this.#start(node);
    return true;
  }

  /** How long it took; undefined, and a violation, if it did not come about. */
  async #agree(): Promise<number | undefined> {
    const fromMs = this.time.nowMs;
    let why = "";
    while (this.time.nowMs - fromMs < agreeMsMax) {
      if (this.time.nowMs - fromMs === exchangeMs) this.#clocks.passTime();
      await this.time.runUntil(this.time.nowMs + lookEveryMs);
      why = disagreement(this.#nodes, this.#held);
      if (why === "") return this.time.nowMs - fromMs;
    }
    this.model.violation(`no agreement ${agreeMsMax} ms after the heal: ${why}`);
    return undefined;
  }

  #check(): void {
    const checked: Checked[] = this.#nodes.flatMap((node, index) => {
      const { process } = node;
      return process === undefined ? [] : [{ node, process, watcher: this.#watchers[index]! }];
    });
    const trusted = !this.#plan.faults.some(
      (fault) => fault.kind === "attack" && fault.attack === "contexts",
    );
    checkAll(checked, this.model, trusted);
    this.#clocks.checkLaterWins(checked[0]!.process.state);
    for (const { node } of checked) {
      for (const [key, value] of node.disk.rows()) {
        this.trace.note(0, `${node.name} ${key.length} ${value.length}`);
      }
    }
  }

  async #stop(): Promise<void> {
    for (const node of this.#nodes) this.time.after(0, () => void this.#leave(node));
    await this.time.runUntil(this.time.nowMs + 15_000);
  }
}
