/**
 * Histories of a council in virtual time. Clients on all machines write what they asked for and were told, for the checkers of the
 * testnet, while admins change the voters and voters forget deleted registers.
 */
import { toCoterieError } from "../../../../src/core/errors.ts";
import type { Operation } from "../../../../testnet/judge/checkers/history.ts";
import { type Machine, Machines, type PlantedBug } from "./machines.ts";
import { key, RegisterHistory } from "./register-history.ts";

type HistoryOptions = {
  readonly seed: number;
  readonly voters?: number;
  readonly operations?: number;
  readonly bug?: PlantedBug | undefined;
};

export type HistoryResult = {
  readonly operations: readonly Operation[];
  /** Completed changes of the voters. */
  readonly voterChanges: number;
  /** How often a machine asked all voters to forget the register, or deleted it again since they did not agree. */
  readonly collections: number;
  /** What is wrong about it. */
  readonly problem: string | undefined;
};

const faultMs = { from: 5, to: 80 };
const adminMs = { from: 50, to: 250 };
const historyMsMax = 120_000;
/** After an operation for which too few voters could be reached. */
const retryMs = 100;
/** Machines that may become voters. */
const others = 2;

/** Runs clients under partitions, kills, power cuts, pauses, restored backups, and clocks that jump. */
export async function runHistory({
  seed,
  voters = 5,
  operations = 200,
  bug,
}: HistoryOptions): Promise<HistoryResult> {
  const machines = new Machines(voters + others, seed, bug);
  await machines.createCouncil(voters);
  const history = new History(machines, voters, operations);
  await history.run();
  const { collections, register, voterChanges } = history;
  return { operations: register.operations, voterChanges, collections, problem: register.problem };
}

class History {
  readonly register: RegisterHistory;
  voterChanges = 0;
  collections = 0;
  readonly #machines: Machines;
  readonly #voters: number;
  readonly #count: number;
  #isRestored = false;

  constructor(machines: Machines, voters: number, count: number) {
    this.register = new RegisterHistory(machines);
    this.#machines = machines;
    this.#voters = voters;
    this.#count = count;
  }

  async run(): Promise<void> {
    const { all, time } = this.#machines;
    for (const machine of all) void this.#runClient(machine);
    this.#repeat(adminMs, () => void this.#administrate(this.#machines.prng.pick(all)));
    this.#repeat(faultMs, () => this.#machines.fault((machine) => this.#start(machine)));
    await time.runUntil(historyMsMax, () => this.#isDone);
  }

  get #isDone(): boolean {
    return this.register.operations.length >= this.#count;
  }

  #repeat({ from, to }: { from: number; to: number }, run: () => void): void {
    this.#machines.time.after(this.#machines.prng.between(from, to), () => {
      run();
      if (!this.#isDone) this.#repeat({ from, to }, run);
    });
  }

  #start(machine: Machine): void {
    const isBug = this.#machines.bug === "voter restored from a backup";
    if (machine.backup.length > 0 && (isBug || !this.#isRestored)) {
      machine.restore();
      this.#isRestored = true;
    }
    this.#machines.start(machine);
    void this.#runClient(machine);
  }

  /** Until the machine stops. */
  async #runClient(machine: Machine): Promise<void> {
    const { clock } = machine;
    while (!clock.hasEnded && !this.#isDone) {
      await clock.sleep(this.#machines.prng.between(0, 10));
      if (!(await this.register.operate(machine))) await clock.sleep(retryMs);
    }
  }

  /** Replaces voters, or collects the register. */
  async #administrate({ council }: Machine): Promise<void> {
    const { epoch } = council.voters;
    try {
      if (this.#machines.prng.chance(0.5)) {
        await council.proposer.collect(key);
        this.collections++;
      } else {
        await council.setVoters(this.#choose());
        if (council.voters.epoch > epoch) this.voterChanges++;
      }
    } catch (error) {
      if (toCoterieError(error).code === "INTERNAL") throw error;
    }
  }

  #choose(): string[] {
    const { all, prng } = this.#machines;
    const peers = all.map(({ peer }) => peer);
    while (peers.length > this.#voters) peers.splice(prng.below(peers.length), 1);
    return peers;
  }
}
