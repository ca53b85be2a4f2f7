/** One simulated group of whole nodes goes through the rows of the detector's table, and rests after each. */
import type { ProcessClock } from "../../../sim/engine/virtual-clock.ts";
import type { Cpu, Machine } from "../../../sim/network/machine.ts";
import { RoutedWorld } from "../../../sim/network/routed-world.ts";
import { Routers } from "../../../sim/network/routers.ts";
import type { Outcome } from "../../../sim/simulation.ts";
import { afterStep } from "../../../harness/roaming/steps.ts";
import { createWorld } from "../../../harness/roaming/world.ts";
import type { Condition } from "./conditions.ts";

/** `healing` follows the even split, and is measured with it. */
export const faults = ["even", "uneven", "one-way", "outage", "move", "frozen", "crash"] as const;
export type Fault = (typeof faults)[number];

export type Figures = {
  /** How often a node listed a member as failed that it could reach. The outage and the move excuse nothing. */
  readonly falseFailures: number;
  /** From the fault until every list is right for good. Null if that takes longer than `waitMsMax`. */
  readonly seconds: number | null;
  /** Probe frames and gossip that a member received until then, and in the aftermath. */
  readonly frames: number;
};

export type TrialPlan = {
  readonly members: number;
  readonly condition: Condition;
  readonly faults: readonly Fault[];
};

const waitMsMax = 400_000;
const aftermathMs = 20_000;
/** With the aftermath, this outlasts the minute for which nodes remember a refutation. */
const restMs = 40_000;
/** Probes repeat after this time at any load. The seed decides where in it a fault begins, however long the earlier faults took. */
const cycleMs = 12_000;
/** An even split lasts this long, or a build that notices it sooner would heal while its halves are still regrouping. */
const apartMs = 130_000;
const outageMs = 5_000;

export class Trial extends RoutedWorld {
  readonly figures: Record<string, Figures> = {};
  readonly #plan: TrialPlan;
  readonly #routers: Routers;
  readonly #machines: Machine[];
  /** These and the other members should list each other as failed. */
  #lost: ReadonlySet<Machine> = new Set();
  /** Those of the latest fault. Their verdicts can come after it has ended. */
  #excused: ReadonlySet<Machine> = new Set();
  /** Since the last measurement, so that none goes uncounted during a rest. */
  #falseFailures = 0;
  #changedMs = 0;

  constructor(seed: number, plan: TrialPlan) {
    super(seed, undefined);
    this.#plan = plan;
    const { cpu, isShared, uplinkMs } = plan.condition;
    const places = Array.from({ length: plan.members }, (_, at) => ({
      name: `${at}`,
      nat: "none" as const,
    }));
    const members = places.map((_, place) => ({ role: "server" as const, place }));
    this.#routers = new Routers(
      createWorld(places, members),
      places.map(() => uplinkMs),
    );
    this.#machines = this.createMachines(this.#routers, [isShared ? this.#share(cpu) : cpu]);
  }

  protected async play(): Promise<Outcome> {
    for (const machine of this.#machines) {
      if (machine.index > 0) machine.bootstrap = this.#machines[0]!.ticket();
      machine.start();
      this.#watch(machine);
      this.#takeTurns(machine);
      await this.pass(3_000);
    }
    await this.#measure();
    for (const fault of this.#plan.faults) {
      const phaseMs = this.prng.fork(`phase of ${fault}`).below(cycleMs);
      await this.time.runUntil(Math.ceil((this.time.nowMs + restMs) / cycleMs) * cycleMs + phaseMs);
      await this.#take(fault);
    }
    return { ...this.finish(), acknowledged: 0, agreedMs: undefined };
  }

  async #take(fault: Fault): Promise<void> {
    const { length } = this.#machines;
    const sizes = {
      even: length / 2,
      uneven: length / 5,
      "one-way": length / 2,
      outage: length / 2,
      move: 1,
      frozen: 1,
      crash: 1,
    };
    const side = this.prng.fork(fault).some(this.#machines, Math.ceil(sizes[fault]));
    const startMs = this.time.nowMs;
    const end = this.#begin(fault, side);
    const passes = fault === "outage" || fault === "move";
    this.#lost = this.#excused = new Set(passes ? [] : side);
    if (passes) this.time.after(outageMs, end);
    const during = (this.figures[fault] = await this.#measure());
    if (passes || fault === "crash") return;
    if (fault === "even") await this.time.runUntil(startMs + apartMs);
    end();
    this.#lost = new Set();
    const after = await this.#measure();
    if (fault === "even") this.figures["healing"] = after;
    else
      this.figures[fault] = {
        ...during,
        falseFailures: during.falseFailures + after.falseFailures,
      };
  }

  /** Returns a function that ends the fault. */
  #begin(fault: Fault, side: readonly Machine[]): () => void {
    const [routers, { index, node }] = [this.#routers, side[0]!];
    const { clock } = node.process!;
    const isInside = (member: number): boolean => side.includes(this.#machines[member]!);
    if (fault === "crash") node.crash("kill");
    else if (fault === "frozen") clock.pause();
    else if (fault === "move") {
      const place = (index + 1) % this.#plan.members;
      routers.change(afterStep(routers.world, { kind: "move", member: index, place }));
    } else
      routers.isCut = (from, to) =>
        isInside(from) !== isInside(to) && (fault !== "one-way" || isInside(from));
    return () => {
      routers.isCut = () => false;
      if (clock.isPaused) clock.resume();
    };
  }

  async #measure(): Promise<Figures> {
    const [startMs, framesBefore] = [this.time.nowMs, this.#frames()];
    this.#changedMs = startMs;
    const isSettled = (): boolean =>
      this.time.nowMs >= this.#changedMs + aftermathMs && this.#areListsRight();
    while (!isSettled() && this.time.nowMs < startMs + waitMsMax) await this.pass(500);
    const falseFailures = this.#falseFailures;
    this.#falseFailures = 0;
    return {
      falseFailures,
      seconds: isSettled() ? Math.round((this.#changedMs - startMs) / 100) / 10 : null,
      frames: Math.round((this.#frames() - framesBefore) / this.#plan.members),
    };
  }

  /** A suspect counts as present, as it does for services and hooks. */
  #watch(observer: Machine): void {
    const failed = new Set<Machine>();
    observer.node.process!.node.members.onChange((peers) => {
      for (const member of this.#machines.filter(({ node }) => peers.includes(node.peer))) {
        if (failed.has(member) === (observer.statusOf(member) === "failed")) continue;
        this.#changedMs = this.time.nowMs;
        if (failed.delete(member)) continue;
        failed.add(member);
        if (this.#excused.has(observer) === this.#excused.has(member)) this.#falseFailures++;
      }
    });
  }

  #areListsRight(): boolean {
    const running = this.#machines.filter((machine) => clockOf(machine)?.isPaused === false);
    return running.every((observer) =>
      this.#machines.every((member) => {
        const isApart = this.#lost.has(observer) !== this.#lost.has(member);
        return observer.statusOf(member) === (isApart ? "failed" : "alive");
      }),
    );
  }

  #frames(): number {
    return this.#machines.reduce((sum, { node }) => {
      const counts = node.process?.metrics.read() ?? {};
      return sum + (counts["membership.frames"] ?? 0) + (counts["membership.gossip"] ?? 0);
    }, 0);
  }

  #takeTurns(machine: Machine): void {
    const { lateMs = 0 } = this.#plan.condition;
    const [clock, prng] = [clockOf(machine)!, this.prng.fork(`turns ${machine.index}`)];
    const stall = (): void => {
      const stallMs = 2 * lateMs * prng.between(0.6, 1.3);
      clock.spend(stallMs);
      this.time.after(stallMs, () => clock.whenRunning(stall));
    };
    if (lateMs > 0) stall();
  }

  #share({ handshakeMs, messageMs }: Cpu): Cpu {
    const users = (): number => 1 + this.#machines.filter((each) => clockOf(each)?.isBusy).length;
    return {
      get handshakeMs() {
        return handshakeMs * users();
      },
      get messageMs() {
        return messageMs * users();
      },
    };
  }
}

function clockOf({ node }: Machine): ProcessClock | undefined {
  return node.process?.clock;
}
