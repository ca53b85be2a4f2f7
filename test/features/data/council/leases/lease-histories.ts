/**
 * Leases in virtual time: programs on all machines run under one lease, while clocks jump, machines stop and pause, and the network
 * is cut. Reports a program that runs while another one does, unless its machine was paused.
 */
import {
  type HeldLease,
  keepLease,
  type LeaseHolderDeps,
  waitForLease,
} from "../../../../../src/features/data/council/leases/lease-holder.ts";
import type { LeaseQueues } from "../../../../../src/features/data/council/leases/lease-queues.ts";
import { CoterieError } from "../../../../../src/core/errors.ts";
import type { ProcessClock } from "../../../../../sim/engine/virtual-clock.ts";
import { type Machine, Machines, type PlantedBug } from "../machines.ts";

export type LeaseHistoryResult = {
  /** How often a program got the lease. */
  readonly runs: number;
  /** How often one was ended because the lease could not be renewed. */
  readonly lost: number;
  readonly problem: string | undefined;
};

type Run = {
  readonly machine: Machine;
  readonly clock: ProcessClock;
  readonly fence: number;
  wasPaused: boolean;
};

const voters = 3;
const ttlMs = 3_000;
const historyMs = 120_000;
const faultMs = { from: 50, to: 1_500 };
const runMs = { from: 100, to: 10_000 };

export async function runLeaseHistory(seed: number, bug?: PlantedBug): Promise<LeaseHistoryResult> {
  const machines = new Machines(voters, seed, bug);
  await machines.createCouncil(voters);
  const history = new LeaseHistory(machines);
  await history.run();
  return history;
}

class LeaseHistory implements LeaseHistoryResult {
  runs = 0;
  lost = 0;
  problem: string | undefined;
  readonly #machines: Machines;
  readonly #running = new Set<Run>();
  #fence = 0;

  constructor(machines: Machines) {
    this.#machines = machines;
  }

  async run(): Promise<void> {
    const { all, time } = this.#machines;
    for (const machine of all) void this.#use(machine);
    this.#scheduleFault();
    await time.runUntil(historyMs, () => this.problem !== undefined);
  }

  #scheduleFault(): void {
    const { prng, time } = this.#machines;
    time.after(prng.between(faultMs.from, faultMs.to), () => {
      this.#machines.fault((machine) => {
        const isNew = machine.programClock.hasEnded;
        this.#machines.start(machine);
        if (isNew) void this.#use(machine);
      });
      for (const run of this.#running) run.wasPaused ||= run.clock.isPaused;
      this.#scheduleFault();
    });
  }

  /** Until the machine loses its power. */
  async #use(machine: Machine): Promise<void> {
    const clock = machine.programClock;
    const { signal } = new AbortController();
    while (!clock.hasEnded) {
      const holder = this.#holderOn(machine);
      const lease = await waitForLease(holder, () => undefined, signal);
      await this.#runProgram(machine, holder, lease);
    }
  }

  /** The program ignores the request to end, so that it has to be killed. */
  async #runProgram(machine: Machine, holder: LeaseHolderDeps, lease: HeldLease): Promise<void> {
    const { prng } = this.#machines;
    const clock = machine.programClock;
    const run: Run = { machine, clock, fence: lease.fence, wasPaused: false };
    this.#check(run);
    this.#running.add(run);
    this.runs++;
    const ended = new AbortController();
    const cancel = clock.after(prng.between(runMs.from, runMs.to), () => ended.abort());
    const end = (isLast: boolean): void => {
      if (!isLast) return;
      this.lost++;
      ended.abort();
    };
    await keepLease(holder, lease, end, ended.signal);
    cancel();
    this.#running.delete(run);
    if (prng.chance(0.5)) return; // it was killed, and the lease ends by itself
    const { token } = lease;
    await this.#request(machine, (queues) => queues.release(machine.council, "job", token)).catch(
      () => undefined,
    );
  }

  #check({ machine, fence }: Run): void {
    for (const other of this.#running) {
      if (other.clock.hasEnded || other.wasPaused) continue;
      this.problem ??= `machines ${other.machine.peer} and ${machine.peer} have the lease`;
    }
    if (fence <= this.#fence) this.problem ??= `fencing number ${fence} after ${this.#fence}`;
    this.#fence = fence;
  }

  #holderOn(machine: Machine): LeaseHolderDeps {
    const clock = machine.programClock;
    const trusted = machine.trustedClock(clock);
    const request = <T>(ask: (queues: LeaseQueues) => Promise<T>) => this.#request(machine, ask);
    const id = this.#machines.prng.bytes(8).toHex();
    // The last machine ignores the queue, as 0.9.0 does.
    const isQueuing = machine !== this.#machines.all.at(-1);
    const queue: LeaseHolderDeps["queue"] = {
      wait: (signal) =>
        this.#request(machine, (queues) => queues.wait(machine.council, "job", id, signal), ttlMs),
      leave: () => request((queues) => queues.leave(machine.council, "job", id)),
    };
    return {
      nowMs: () => trusted.monotonicMs(),
      sleep: (delayMs, signal) => clock.sleep(delayMs, signal),
      acquire: () =>
        request((queues) =>
          isQueuing
            ? queues.acquire(machine.council, "job", ttlMs, id)
            : machine.node.leases.acquire(machine.council, "job", ttlMs),
        ),
      ...(isQueuing && { queue }),
      renew: (token) => request(() => machine.node.leases.renew(machine.council, "job", token)),
    };
  }

  /** Asks the machine's daemon, which may end before it answers. */
  #request<T>(
    machine: Machine,
    ask: (queues: LeaseQueues) => Promise<T>,
    withinMs = ttlMs / 3,
  ): Promise<T> {
    const { programClock, queues } = machine;
    return new Promise((resolve, reject) => {
      programClock.after(withinMs, () => reject(new CoterieError("TIMEOUT", "no answer")));
      if (machine.isUp) ask(queues).then(resolve, reject);
    });
  }
}
