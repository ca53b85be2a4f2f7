/**
 * Machines with the same schedule in virtual time. Their clocks differ, they sleep, restart and lose each other, and somebody sets their
 * clocks. A council of all of them may decide who runs a tick.
 */
import { CoterieError } from "../../../../src/core/errors.ts";
import {
  Acceptor,
  type VoterAction,
} from "../../../../src/features/data/council/voting/acceptor.ts";
import { Proposer } from "../../../../src/features/data/council/proposing/proposer.ts";
import type { Voter } from "../../../../src/features/data/council/voters.ts";
import type { Claims } from "../../../../src/features/programs/schedules/claims.ts";
import {
  type ClaimRegister,
  claimTick,
} from "../../../../src/features/programs/schedules/council-claims.ts";
import type { When } from "../../../../src/features/programs/schedules/routes.ts";
import { tickText } from "../../../../src/features/programs/schedules/run-records.ts";
import { TickRunner } from "../../../../src/features/programs/schedules/tick-runner.ts";
import { openTicks, type Ticks } from "../../../../src/features/programs/schedules/ticks.ts";
import { Prng } from "../../../../sim/engine/prng.ts";
import { ProcessClock, VirtualTime } from "../../../../sim/engine/virtual-clock.ts";
import { memoryStore } from "../../../../harness/memory-store.ts";
import { MemoryMarks } from "../../data/council/memory-marks.ts";

type Options = {
  readonly seed: number;
  readonly when: When;
  readonly hasCouncil: boolean;
  readonly from: string;
  readonly to: string;
};

const faults = ["partition", "sleep", "restart", "clock"] as const;

const machineCount = 3;
const minuteMs = 60_000;
const faultMs = { from: 5 * minuteMs, to: 120 * minuteMs };
/** Without faults, so that all can make up for what they missed. */
const calmMs = 240 * minuteMs;
const skewMs = 5_000;
const clockStepMs = 180 * minuteMs;
const commandMs = 20 * minuteMs;
const latencyMs = { from: 1, to: 50 };

/** Resolves with the machines that ran each tick, in order, by the time of the tick. */
export async function runMachines(options: Options): Promise<Map<string, string[]>> {
  const fleet = new Fleet(options, await openTicks(options.when));
  await fleet.run();
  return new Map([...fleet.runs].toSorted(([a], [b]) => (a < b ? -1 : 1)));
}

class Machine {
  readonly voter: Voter;
  readonly #store = memoryStore();
  readonly #marks = new MemoryMarks();
  readonly #wallMs: () => number;
  readonly #time: VirtualTime;
  /** On its disk. */
  claims: Claims;
  /** Machines with the same number reach each other. */
  side = 0;
  skewMs = 0;
  clock: ProcessClock;
  acceptor: Acceptor;

  constructor(index: number, time: VirtualTime, startMs: number) {
    this.voter = { peer: `m${index}`, store: `${index}`.repeat(32) };
    this.#time = time;
    this.#wallMs = () => Math.round(startMs + time.nowMs + this.skewMs);
    this.claims = [{ from: 0, to: startMs }];
    [this.clock, this.acceptor] = this.#open();
  }

  #open(): [ProcessClock, Acceptor] {
    const clock = new ProcessClock(this.#time, this.#wallMs);
    return [
      clock,
      new Acceptor({
        store: this.#store,
        clock,
        marks: this.#marks,
        council: "c",
        voter: "v",
      }),
    ];
  }

  restart(): void {
    this.clock.end();
    [this.clock, this.acceptor] = this.#open();
  }
}

class Fleet {
  readonly runs = new Map<string, string[]>();
  readonly #options: Options;
  readonly #prng: Prng;
  readonly #time: VirtualTime;
  readonly #ticks: Ticks;
  readonly #machines: readonly Machine[];
  readonly #lengthMs: number;

  constructor(options: Options, ticks: Ticks) {
    this.#options = options;
    this.#prng = new Prng(options.seed);
    this.#time = new VirtualTime(this.#prng.fork("time"));
    this.#ticks = ticks;
    const startMs = Date.parse(options.from);
    this.#lengthMs = Date.parse(options.to) - startMs;
    this.#machines = Array.from({ length: machineCount }, (_, index) => {
      return new Machine(index, this.#time, startMs);
    });
  }

  async run(): Promise<void> {
    for (const machine of this.#machines) {
      machine.skewMs = this.#prng.between(-skewMs, skewMs);
      this.#start(machine);
    }
    this.#scheduleFault();
    await this.#time.runUntil(this.#lengthMs);
  }

  #start(machine: Machine): void {
    const { clock } = machine;
    const register = this.#register(machine);
    const runner = new TickRunner({
      clock,
      ticks: this.#ticks,
      catchUp: "all",
      claims: machine.claims,
      saveClaims: async (claims) => void (machine.claims = claims),
      take: async (tick) =>
        !this.#options.hasCouncil || claimTick(register, tick, machine.voter.peer),
      run: async (tick) => {
        const name = tickText(tick);
        this.runs.set(name, [...(this.runs.get(name) ?? []), machine.voter.peer]);
        await clock.sleep(this.#prng.between(0, commandMs));
      },
      onNotRun: () => undefined,
    });
    runner.start();
  }

  #register(machine: Machine): ClaimRegister {
    const proposer = new Proposer({
      clock: machine.clock,
      random: this.#prng,
      voters: () => ({ epoch: 1, voters: this.#machines.map(({ voter }) => voter) }),
      ask: (voter, key, _epoch, action) => this.#ask(machine, voter, key, action),
      isConnected: ({ peer }) => this.#isConnected(machine, this.#find(peer)),
      roundTripMs: () => 0,
      nameOf: ({ peer }) => peer,
    });
    return {
      read: async () => (await proposer.read("nightly")).register,
      write: async (value, ifVersion) => {
        const { changedTo } = await proposer.change("nightly", ({ version }) =>
          version === ifVersion ? value : undefined,
        );
        if (changedTo === undefined) throw new CoterieError("CONFLICT", "another version");
      },
    };
  }

  #find(peer: string): Machine {
    return this.#machines.find(({ voter }) => voter.peer === peer)!;
  }

  #isConnected(a: Machine, b: Machine): boolean {
    return a.side === b.side && !b.clock.isPaused;
  }

  async #ask(from: Machine, voter: Voter, key: string, action: VoterAction) {
    const to = this.#find(voter.peer);
    const { clock } = from;
    await this.#travel(clock);
    if (!this.#isConnected(from, to)) throw new Error("not connected");
    const answer = await to.acceptor.answer(key, structuredClone(action));
    await this.#travel(clock);
    if (!this.#isConnected(from, to)) throw new Error("the answer is lost");
    return structuredClone(answer);
  }

  #travel(clock: ProcessClock): Promise<void> {
    return clock.sleep(this.#prng.between(latencyMs.from, latencyMs.to));
  }

  #scheduleFault(): void {
    const inMs = this.#prng.between(faultMs.from, faultMs.to);
    if (this.#time.nowMs + inMs > this.#lengthMs - calmMs) {
      for (const machine of this.#machines) this.#repair(machine);
      return;
    }
    this.#time.after(inMs, () => {
      this.#inject(this.#prng.pick(faults), this.#prng.pick(this.#machines));
      this.#scheduleFault();
    });
  }

  #inject(fault: (typeof faults)[number], machine: Machine): void {
    if (machine.clock.isPaused || this.#prng.chance(0.3)) this.#repair(machine);
    else if (fault === "sleep") machine.clock.pause();
    else if (fault === "clock") machine.skewMs = this.#prng.between(-clockStepMs, clockStepMs);
    else if (fault === "partition") {
      for (const one of this.#machines) one.side = this.#prng.below(this.#machines.length);
    } else if (fault === "restart") {
      machine.restart();
      this.#start(machine);
    }
  }

  #repair(machine: Machine): void {
    machine.side = 0;
    machine.skewMs = this.#prng.between(-skewMs, skewMs);
    if (machine.clock.isPaused) machine.clock.resume();
  }
}
