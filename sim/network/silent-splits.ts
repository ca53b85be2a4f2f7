/**
 * Every fifth seed of `npm run sim -- --network` cuts a group by dropping packets, so that no connection closes. The cuts have any
 * proportion, go one way or both, and last for a few seconds or until they are noticed. The oracle has three rules:
 *
 * 1. Nobody ever lists a member of its own side as failed.
 * 2. In a lasting cut, everybody lists the whole other side as failed within `detectionMsMax`.
 * 3. Afterwards, everybody lists all members as alive within `healingMsMax`.
 */
import { createWorld } from "../../harness/roaming/world.ts";
import type { Prng } from "../engine/prng.ts";
import type { Outcome, SimulationOptions } from "../simulation.ts";
import type { Cpu, Machine } from "./machine.ts";
import { RoutedWorld } from "./routed-world.ts";
import { Routers } from "./routers.ts";

export type Cut = {
  /** How many members are on the first side. With `isOneWay`, only their packets are dropped. */
  readonly size: number;
  readonly isOneWay: boolean;
  /** Without it, the cut lasts until all have noticed it. */
  readonly outageMs?: number;
};

export type SplitPlan = { readonly members: number; readonly cuts: readonly Cut[] };

const healingMsMax = 60_000;
/** Stale suspicions can still arrive after all members are alive again. */
const aftermathMs = 30_000;
const lookEveryMs = 250;
const desktop: Cpu = { handshakeMs: 15, messageMs: 0.1 };
const board: Cpu = { handshakeMs: 200, messageMs: 1 };

export const isSplitSeed = (seed: number): boolean => seed % 5 === 0;

/**
 * A small side may have no link within itself, and its nodes distrust themselves first. A side that still hears the other takes it for
 * alive until the other gives up their connections.
 */
function detectionMsMax(share: number, hearsOthers: boolean): number {
  return share >= 0.5 && !hearsOthers ? 20_000 : 90_000;
}

function drawPlan(prng: Prng): SplitPlan {
  const members = prng.pick([3, 5, 8, 14, 14, 20, 30]);
  const cuts = Array.from({ length: 3 }, (): Cut => {
    const cut = { size: 1 + prng.below(members - 1), isOneWay: prng.chance(0.25) };
    return prng.chance(0.5) ? cut : { ...cut, outageMs: Math.round(prng.between(1_000, 10_000)) };
  });
  return { members, cuts };
}

export function simulateSilentSplits(
  seed: number,
  options: SimulationOptions = {},
  plan?: SplitPlan,
): Promise<Outcome> {
  return new SilentSplits(seed, options, plan).run();
}

class SilentSplits extends RoutedWorld {
  readonly #plan: SplitPlan;
  readonly #routers: Routers;
  readonly #machines: Machine[];
  /** Of the latest cut. */
  #firstSide: ReadonlySet<Machine> = new Set();
  #slowestMs = 0;

  constructor(seed: number, { print }: SimulationOptions, plan: SplitPlan | undefined) {
    super(seed, print);
    this.#plan = plan ?? drawPlan(this.prng.fork("plan"));
    const places = ["a", "b", "c"].map((name) => ({ name, nat: "none" as const }));
    const members = Array.from({ length: this.#plan.members }, () => ({
      role: "server" as const,
      place: this.prng.below(places.length),
    }));
    this.#routers = new Routers(
      createWorld(places, members),
      places.map(() => this.prng.pick([2, 2, 10, 40, 150])),
    );
    this.#machines = this.createMachines(this.#routers, [
      desktop,
      desktop,
      desktop,
      desktop,
      board,
    ]);
  }

  protected async play(): Promise<Outcome> {
    for (const machine of this.#machines) {
      if (machine.index > 0) machine.bootstrap = this.#machines[0]!.ticket();
      machine.start();
      await this.pass(500);
    }
    await this.#settle("forming");
    for (const machine of this.#machines) this.#forbidFalseFailures(machine);
    for (const cut of this.#plan.cuts)
      if (this.model.violations.length === 0) await this.#take(cut);
    return {
      ...this.finish(),
      acknowledged: 0,
      happened: this.happened,
      agreedMs: this.#slowestMs,
    };
  }

  #forbidFalseFailures(observer: Machine): void {
    observer.node.process!.node.members.onChange((peers) => {
      for (const member of this.#machines.filter(({ node }) => peers.includes(node.peer))) {
        if (observer.statusOf(member) === "failed" && !this.#areApart(observer, member))
          this.report(`false failure, from n${observer.index} to n${member.index}`);
      }
    });
  }

  #areApart(one: Machine, other: Machine): boolean {
    return this.#firstSide.has(one) !== this.#firstSide.has(other);
  }

  async #take({ size, isOneWay, outageMs }: Cut): Promise<void> {
    const all = this.#machines;
    const first = new Set(this.prng.some(all, size));
    const kind = `${isOneWay ? "one-way" : "silent"} ${outageMs === undefined ? "split" : "outage"}`;
    const name = `${kind} of ${size} among ${all.length}`;
    this.trace.note(
      this.time.nowMs,
      `STEP ${name}: ${Array.from(first, ({ index }) => `n${index}`).join(" ")}`,
    );
    this.count(kind);
    this.#firstSide = first;
    this.#routers.isCut = (from, to) =>
      this.#areApart(all[from]!, all[to]!) && (!isOneWay || first.has(all[from]!));
    if (outageMs === undefined) {
      await this.#until(`unnoticed ${name}`, (observer, member) => {
        if (!this.#areApart(observer, member) || observer.statusOf(member) === "failed")
          return undefined;
        const isFirst = first.has(observer);
        return detectionMsMax(
          (isFirst ? size : all.length - size) / all.length,
          isOneWay && isFirst,
        );
      });
    }
    await this.pass(outageMs ?? this.prng.pick([0, 5_000, 20_000]));
    this.trace.note(this.time.nowMs, "STEP heal");
    this.#routers.isCut = () => false;
    await this.#settle(name);
  }

  async #settle(after: string): Promise<void> {
    const untilAlive = (): Promise<number> =>
      this.#until(`not alive after ${after}`, (observer, member) =>
        observer.statusOf(member) === "alive" ? undefined : healingMsMax,
      );
    this.#slowestMs = Math.max(this.#slowestMs, await untilAlive());
    await this.pass(aftermathMs + this.prng.pick([0, 0, 40_000]));
    await untilAlive();
  }

  /** Waits for all pairs, and returns how long that took. `allowedMs` returns undefined for a pair that is done. */
  async #until(
    violation: string,
    allowedMs: (observer: Machine, member: Machine) => number | undefined,
  ): Promise<number> {
    for (let waitedMs = 0; ; waitedMs += lookEveryMs) {
      const open = this.#machines.flatMap((observer) =>
        this.#machines.flatMap((member) => {
          const withinMs = allowedMs(observer, member);
          return withinMs === undefined ? [] : { observer, member, withinMs };
        }),
      );
      const late = open.find(({ withinMs }) => waitedMs >= withinMs);
      if (late) this.report(`${violation}, from n${late.observer.index} to n${late.member.index}`);
      if (late || open.length === 0) {
        this.trace.note(this.time.nowMs, `STEP took ${waitedMs} ms`);
        return waitedMs;
      }
      await this.pass(lookEveryMs);
    }
  }
}
