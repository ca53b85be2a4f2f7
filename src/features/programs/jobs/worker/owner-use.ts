/** Tells whether the owner of this machine needs it, so that the jobs of others wait. */
import { cpus } from "node:os";
import type { Clock, Machine } from "../../../../core/ports.ts";

export type LendWhen = "always" | "plugged-in" | "idle";

/** The processor is busy if other programs take this part of all cores. */
const busyPart = 0.25;
/** The machine counts as idle after so long without that. */
export const calmMs = 30_000;

type CpuTimes = { readonly othersMs: number; readonly totalMs: number };

export class OwnerUse {
  readonly #clock: Clock;
  readonly #machine: Machine;
  readonly #read: () => CpuTimes;
  #last: CpuTimes;
  #busyAtMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, machine: Machine, read = readCpuTimes) {
    this.#clock = clock;
    this.#machine = machine;
    this.#read = read;
    this.#last = read();
  }

  /** To be called every second or so. Returns why jobs must wait. */
  look(when: LendWhen): string | null {
    const nowMs = this.#clock.monotonicMs();
    const times = this.#read();
    const totalMs = times.totalMs - this.#last.totalMs;
    if (totalMs > 0 && (times.othersMs - this.#last.othersMs) / totalMs > busyPart) {
      this.#busyAtMs = nowMs;
    }
    this.#last = times;
    if (when !== "always" && this.#machine.isOnBattery) return "its machine is on battery";
    const isBusy = nowMs - this.#busyAtMs < calmMs;
    return when === "idle" && isBusy ? "its owner is using the machine" : null;
  }
}

/** Jobs run with the lowest priority, which the system counts apart (`nice`). Time in the kernel is left out, since it is not. */
function readCpuTimes(): CpuTimes {
  let [othersMs, totalMs] = [0, 0];
  for (const { times } of cpus()) {
    othersMs += times.user;
    totalMs += times.user + times.nice + times.sys + times.idle + times.irq;
  }
  return { othersMs, totalMs };
}
