/** Follows whether this machine runs on battery, and whether its network connection is metered. */
import { toCoterieError } from "../core/errors.ts";
import type { Clock, Log, Machine } from "../core/ports.ts";
import { type PowerProbe, systemPower } from "./platform/power/power.ts";

type MachineMonitorDeps = {
  readonly clock: Clock;
  readonly log: Log;
  /** The setting `network.cost`. */
  cost(): "auto" | "free" | "metered";
  readonly probe?: PowerProbe;
};

export class MachineMonitor implements Machine {
  readonly #deps: MachineMonitorDeps;
  #isOnBattery = false;
  #isMetered = false;
  #cancel: (() => void) | undefined;
  #isStopped = false;

  constructor(deps: MachineMonitorDeps) {
    this.#deps = deps;
  }

  get isOnBattery(): boolean {
    return this.#isOnBattery;
  }

  get isMetered(): boolean {
    const cost = this.#deps.cost();
    return cost === "auto" ? this.#isMetered : cost === "metered";
  }

  /** Resolves after the first look. */
  async start(): Promise<void> {
    const { clock, cost, log, probe = systemPower() } = this.#deps;
    try {
      const { isOnBattery, isMetered } = await probe.read(cost() === "auto");
      this.#isOnBattery = isOnBattery;
      this.#isMetered = isMetered;
    } catch (error) {
      log.debug("cannot read the power or network state", {
        reason: toCoterieError(error).message,
      });
    }
    if (!this.#isStopped) this.#cancel = clock.after(probe.intervalMs, () => void this.start());
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancel?.();
  }
}
