/** The writes of a scenario: one workload for each kind of data. */
import { withFixedData } from "../../judge/model/fixed-load.ts";
import { countByKind, type CountsByKind, dataKinds, tally } from "../../judge/model/load.ts";
import { reachabilityOf } from "../../judge/model/sides.ts";
import { openSpaces, requireAgreement } from "../../judge/model/spaces.ts";
import { type Burst, Workload } from "../../judge/model/workload.ts";
import { Sampler } from "../../judge/usage/samples.ts";
import { seededRandom } from "../../lab/faults/random-faults.ts";
import type { LiveTestnet } from "../../lab/processes/nodes.ts";
import { parseNodeSet } from "../../lab/record/node-set.ts";
import { readResourceUsage, type ResourceUsage } from "../steps/status-report.ts";
import type { Scenario } from "./parse.ts";
import { expects } from "./recovery-step.ts";

const sampleMs = 5_000;

/** The writes since `load = "prepare"`. `whileCut` is the part of `data` that came after `load = "start"`. */
export type RoundWrites = {
  readonly acknowledged: number;
  readonly unanswered: number;
  readonly data: CountsByKind;
  readonly whileCut: CountsByKind;
  /** The number of keys, set elements and files to check on each node. */
  readonly subjects: number;
};

export class ScenarioLoad {
  /** Empty until `open` has resolved. */
  workloads: readonly Workload[] = [];
  /** What the nodes used before the first write, if the scenario expects no leaks. */
  usageBefore: readonly ResourceUsage[] = [];
  readonly sampler: Sampler | undefined;
  /** On the clock of `performance.now`. */
  startedAt = performance.now();
  readonly #testnet: LiveTestnet;
  readonly #scenario: Scenario;
  readonly #whileCut: CountsByKind[] = [];
  #opening: Promise<void> | undefined;
  #burst: { readonly before: CountsByKind; cutHasChanged: boolean } | undefined;

  constructor(testnet: LiveTestnet, scenario: Scenario) {
    this.#testnet = testnet;
    this.#scenario = scenario;
    if (expects(scenario.steps, "no growth")) this.sampler = new Sampler(testnet, sampleMs);
  }

  get isFixed(): boolean {
    return this.#scenario.writes.workload === "fixed";
  }

  get isRunning(): boolean {
    return this.workloads.some(({ isRunning }) => isRunning);
  }

  /** Creates the namespaces and the folder at the first call. */
  async open(signal: AbortSignal): Promise<readonly Workload[]> {
    await (this.#opening ??= this.#open(signal));
    signal.throwIfAborted();
    return this.workloads;
  }

  async #open(signal: AbortSignal): Promise<void> {
    const { data, workload, seed, writesPerSecond } = this.#scenario.writes;
    const spaces = await openSpaces(this.#testnet, "workload", data, signal);
    if (expects(this.#scenario.steps, "no leaks"))
      this.usageBefore = await Promise.all(this.#testnet.live().map(readResourceUsage));
    this.workloads = (this.isFixed ? spaces.map(withFixedData) : spaces).map((space) => {
      const options = { random: seededRandom(seed), writesPerSecond, plain: workload === "plain" };
      return new Workload(this.#testnet, space, options);
    });
  }

  /** Begins with new keys, on which all nodes agree. The model then knows what each later write has seen. */
  async prepare(signal: AbortSignal): Promise<void> {
    const workloads = await this.open(signal);
    const nodes = this.#testnet.live();
    await Promise.all(workloads.map((each) => each.beginRound().prepare(nodes)));
    const spaces = workloads.map(({ space }) => space);
    await requireAgreement(spaces, nodes, signal);
    for (const { current } of workloads) current.agreed(nodes.map(({ node }) => node.index));
  }

  /** Writes until `stop`, or makes the writes of `pace` on each side of the present partition. */
  async start(
    pace: Pick<Burst, "count" | "forMs"> | undefined,
    signal: AbortSignal,
  ): Promise<void> {
    const workloads = await this.open(signal);
    this.startedAt = performance.now();
    this.sampler?.start();
    if (pace === undefined) return workloads.forEach((each) => each.start());
    const record = this.#testnet.record();
    const { sides, hears } = reachabilityOf(record, record.nodes.length);
    const burst = {
      before: countByKind(workloads.map((each) => each.current)),
      cutHasChanged: false,
    };
    this.#burst = burst;
    const cut = { sides, hears, hasChanged: () => burst.cutHasChanged };
    for (const each of workloads) each.startBurst({ ...pace, ...cut });
  }

  /** Call it before each `coterie testnet` command. */
  noteCommand([verb, set = ""]: readonly string[]): void {
    if (this.#burst !== undefined && ["partition", "heal", "chaos"].includes(verb!))
      this.#burst.cutHasChanged = true;
    if (verb !== "pause" || this.sampler === undefined) return;
    for (const node of parseNodeSet(set, this.#scenario.nodes)) this.sampler.paused(node);
  }

  /** Lets a burst finish, and resolves with its counts. Other writes end at once. */
  async finish(): Promise<RoundWrites | undefined> {
    const burst = this.#burst;
    if (burst !== undefined) await Promise.allSettled(this.workloads.map((each) => each.done));
    await this.stop(); // It rejects if a burst has.
    if (burst === undefined) return undefined;
    const loads = this.workloads.map(({ current }) => current);
    const whileCut = Object.fromEntries(
      loads.map(({ kind, acknowledged }) => [kind, acknowledged - (burst.before[kind] ?? 0)]),
    );
    this.#whileCut.push(whileCut);
    const subjects = loads.reduce((sum, load) => sum + load.subjects, 0);
    return { ...tally(loads), data: countByKind(loads), whileCut, subjects };
  }

  async stop(): Promise<void> {
    await Promise.all([...this.workloads.map((each) => each.stop()), this.sampler?.stop()]);
    this.#burst = undefined;
  }

  /** Why finding no loss would prove nothing; undefined if it does prove something. */
  whyUnproven(): string | undefined {
    if (tally(this.workloads).acknowledged === 0) return "no write was acknowledged";
    if (this.#whileCut.length === 0) return undefined;
    const idle = dataKinds.find((kind) => this.#whileCut.every((counts) => counts[kind] === 0));
    return idle && `no write to ${idle} data was acknowledged during a partition`;
  }
}
