import { limits } from "../../src/core/limits.ts";
import type { Outcome } from "../simulation.ts";
import { nodeIdentity } from "../trust.ts";
import { World } from "../world.ts";
import { type Cpu, Machine } from "./machine.ts";
import type { Routers } from "./routers.ts";

/** A simulation whose nodes run on machines behind routers. */
export abstract class RoutedWorld extends World<Outcome> {
  /** Returns a stopped machine for each member, with one of these processors. */
  protected createMachines(routers: Routers, cpus: readonly Cpu[]): Machine[] {
    const all: Machine[] = [];
    const internet = { wires: this.wires, listening: new Map() };
    for (const index of routers.world.members.keys()) {
      const machine = new Machine({
        index,
        internet,
        identity: nodeIdentity(index),
        prng: this.prng.fork(`node ${index}`),
        connectionsWanted: 0,
        disk: { flushesEarly: false },
        recorder: this.model,
        version: "0.5.0",
        banned: () => this.report(`n${index} banned a member`),
        gracePeriodMs: () => limits.gracePeriodMs,
        routers,
        all,
        cpu: this.prng.pick(cpus),
      });
      all.push(machine);
    }
    return all;
  }
}
