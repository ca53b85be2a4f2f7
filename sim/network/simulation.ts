/**
 * `npm run sim -- --network`: whole nodes find each other with the daemon's own decisions about addresses, paths and neighbours, while
 * they move, sleep and restart behind routers. After each step they must do what the roaming test's oracle requires.
 */
import { netLimits } from "../../src/net/limits.ts";
import { type Expectation, expectationOf, ticketKnowledge } from "../../harness/roaming/oracle.ts";
import { afterStep, type Step, stepText } from "../../harness/roaming/steps.ts";
import { worldLines } from "../../harness/roaming/world.ts";
import type { Outcome, SimulationOptions } from "../simulation.ts";
import { falseFailure, surplusConnections, unmetExpectation } from "./checks.ts";
import type { Cpu, Machine } from "./machine.ts";
import { drawNetworkPlan, type NetworkPlan } from "./plan.ts";
import { RoutedWorld } from "./routed-world.ts";
import { Routers } from "./routers.ts";

/** As in the roaming tests. */
const recoveryMsMax = 120_000;
/** One seed in this many has the public DHT. */
const publicDhtSeeds = 5;
const lookEveryMs = 500;
/** A desktop, a small board, and a machine that is busy with something else. */
const cpus: readonly Cpu[] = [
  ...Array.from({ length: 7 }, () => ({ handshakeMs: 15, messageMs: 0.1 })),
  ...Array.from({ length: 2 }, () => ({ handshakeMs: 200, messageMs: 1 })),
  { handshakeMs: 900, messageMs: 5 },
];

export function simulateNetwork(
  seed: number,
  options: SimulationOptions = {},
  plan?: NetworkPlan,
): Promise<Outcome> {
  return new NetworkSimulation(seed, options, plan).run();
}

class NetworkSimulation extends RoutedWorld {
  readonly #plan: NetworkPlan;
  readonly #routers: Routers;
  readonly #machines: Machine[];
  #expected: Expectation;
  #slowestMs = 0;

  constructor(seed: number, { print }: SimulationOptions, plan: NetworkPlan | undefined) {
    super(seed, print);
    this.#plan = plan ?? drawNetworkPlan(this.prng.fork("plan"), seed % publicDhtSeeds === 1);
    const { world } = this.#plan;
    const uplinksMs = world.places.map(() => this.prng.pick([2, 10, 10, 40, 150]));
    this.#routers = new Routers(world, uplinksMs);
    this.#expected = expectationOf(world, ticketKnowledge(world));
    this.#machines = this.createMachines(this.#routers, cpus);
  }

  protected async play(): Promise<Outcome> {
    const [founder, ...others] = this.#machines;
    for (const line of worldLines(this.#plan.world)) this.trace.note(0, line);
    founder!.start();
    for (const machine of others) machine.bootstrap = founder!.ticket();
    for (const step of this.#plan.steps) {
      if (this.model.violations.length > 0) break;
      const text = stepText(this.#plan.world, step);
      this.trace.note(this.time.nowMs, `STEP ${text}`);
      this.count(step.kind);
      await this.#take(step);
      await this.#recover(`after ${text}`);
      await this.#hold(this.#holdMs(), `after ${text}`);
    }
    if (this.model.violations.length === 0)
      await this.#until("at rest", () => surplusConnections(this.#machines, this.#expected));
    const facts = { acknowledged: 0, happened: this.happened, agreedMs: this.#slowestMs };
    return { ...this.finish(), ...facts };
  }

  /** As `RoamingNet.take`. */
  async #take(step: Step): Promise<void> {
    const before = this.#routers.world;
    const world = afterStep(before, step);
    const machine = "member" in step ? this.#machines[step.member] : undefined;
    const process = machine?.node.process;
    this.#expected = expectationOf(world, this.#expected);
    if (step.kind === "sleep") await this.#during(process!.node.membership.prepareForSleep());
    if (step.kind === "restart" || (step.kind === "kill" && this.prng.chance(0.5)))
      await this.#during(machine!.node.stop());
    if (step.kind === "restart" || step.kind === "kill") {
      machine!.node.crash("kill");
      process!.clock.end();
    }
    if (step.kind === "tunnel-restart") this.#routers.restartTunnel();
    const unplugged = this.#unpluggedBy(step);
    if (unplugged.length > 0) {
      this.#routers.change(world, unplugged);
      await this.pass(this.prng.pick([500, 3_000, 25_000]));
    }
    this.#routers.change(world);
    this.wires.flowAll();
    if (step.kind === "sleep" || step.kind === "sleep-unannounced") process!.clock.pause();
    if (step.kind === "wake") process!.clock.resume();
    if (step.kind === "restart" || step.kind === "start") machine!.start();
  }

  #unpluggedBy(step: Step): number[] {
    if (step.kind === "carrier-loss") return [step.member];
    if (step.kind !== "router-reboot") return [];
    const { members } = this.#routers.world;
    return [...members.keys()].filter((member) => members[member]!.at.place === step.place);
  }

  async #recover(when: string): Promise<void> {
    // Nodes notice a change at their next tick, and must not pass on what they had before.
    await this.pass(1_000);
    const tookMs = await this.#until(when, () => unmetExpectation(this.#machines, this.#expected));
    this.#slowestMs = Math.max(this.#slowestMs, tookMs);
    const { direct, overTcp, working } = this.#expected;
    this.count("pairs over TCP", overTcp.length);
    const other = this.#plan.world.hasPublicDht ? "UDP or a WebSocket" : "a WebSocket";
    this.count(`pairs over ${other}`, direct.length - overTcp.length);
    this.count("pairs through a relay", working.length - direct.length);
  }

  /** Some pauses outlast silent paths, and a few the short back-offs. */
  #holdMs(): number {
    const roll = this.prng.float();
    if (roll < 0.004) return netLimits.reconnectSoonForMs + 60_000;
    return roll < 0.25 ? this.prng.between(10_000, 40_000) : this.prng.between(0, 4_000);
  }

  /** What worked must go on working. */
  async #hold(forMs: number, when: string): Promise<void> {
    for (let leftMs = forMs; leftMs > 0 && this.model.violations.length === 0; leftMs -= 2_000) {
      await this.pass(Math.min(leftMs, 2_000));
      const problem = falseFailure(this.#machines, this.#expected);
      if (problem !== undefined) this.report(`${problem}, ${when}`);
    }
  }

  /** Returns how long the problem lasted, and reports it if that is too long. */
  async #until(when: string, problem: () => string | undefined): Promise<number> {
    for (let waitedMs = 0; waitedMs < recoveryMsMax; waitedMs += lookEveryMs) {
      if (problem() === undefined) return waitedMs;
      await this.pass(lookEveryMs);
    }
    this.report(`${problem()}, ${when}`);
    return recoveryMsMax;
  }

  /** Lets time pass until the work is done. */
  #during(work: Promise<void>): Promise<void> {
    return this.runUntilDone(work, recoveryMsMax, "stuck: a node did not stop or go offline");
  }
}
