/**
 * Histories of a council in virtual time. Clients on all machines write what they asked for and were told, for the checkers of the
 * testnet, while admins change the voters and voters forget deleted registers.
 */
import type { Change } from "../../../src/features/council/proposal.ts";
import { toCoterieError } from "../../../src/core/errors.ts";
import type { Operation } from "../../../testnet/checkers/history.ts";
import { checkRegister } from "../../../testnet/checkers/register.ts";
import { type Machine, Machines, type PlantedBug } from "./machines.ts";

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

type Versioned = { readonly operation: Operation; readonly version: number };

const key = "x";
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
  const { collections, operations: done, voterChanges } = history;
  const problem = checkRegister(done) ?? checkVersions(history.versions);
  return { operations: done, voterChanges, collections, problem };
}

/** Each change has a larger version than those that ended before it began. */
function checkVersions(versions: readonly Versioned[]): string | undefined {
  for (const { operation, version } of versions) {
    const later = versions.find((other) => {
      return other.operation.endedAt < operation.startedAt && other.version >= version;
    });
    if (later !== undefined) return `version ${version} was made after version ${later.version}`;
  }
  return undefined;
}

class History {
  readonly operations: Operation[] = [];
  readonly versions: Versioned[] = [];
  voterChanges = 0;
  collections = 0;
  readonly #machines: Machines;
  readonly #voters: number;
  readonly #count: number;
  #events = 0;
  #isRestored = false;

  constructor(machines: Machines, voters: number, count: number) {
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
    return this.operations.length >= this.#count;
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
    machine.start();
    void this.#runClient(machine);
  }

  /** Until the machine stops. */
  async #runClient(machine: Machine): Promise<void> {
    const { bug, prng } = this.#machines;
    const { clock, council } = machine;
    const { proposer } = council;
    let last: string | null = null;
    while (!clock.hasEnded && !this.#isDone) {
      await clock.sleep(prng.between(0, 10));
      const kind = prng.pick(["read", "write", "cas", "cas"] as const);
      const value = prng.chance(0.3) ? null : `${this.operations.length}`;
      const operation = this.#begin(machine, kind, kind === "cas" ? [last, value] : value);
      const expected = last;
      const change: Change = ({ value: current }) =>
        kind === "write" || current === expected ? value : undefined;
      try {
        const isLocal = bug === "read without a round" && kind === "read";
        const { register, changedTo } = isLocal
          ? { ...(await council.readStale(key)), changedTo: undefined }
          : await (kind === "read" ? proposer.read(key) : proposer.change(key, change));
        if (changedTo !== undefined) this.versions.push({ operation, version: changedTo });
        last = changedTo === undefined ? register.value : value;
        operation.output = last;
        operation.outcome = "ok";
        if (kind === "cas" && changedTo === undefined) {
          Object.assign(operation, { name: "read", input: undefined }); // it has told what the value is
        }
      } catch (error) {
        const { code } = toCoterieError(error);
        if (code === "UNKNOWN") continue;
        if (code !== "NO_QUORUM") throw error;
        operation.outcome = "fail";
        await clock.sleep(retryMs);
      }
      operation.endedAt = ++this.#events;
    }
  }

  #begin(machine: Machine, name: string, input: unknown): Operation {
    const operation: Operation = {
      process: machine.peer,
      name,
      key,
      input,
      output: undefined,
      outcome: "unknown",
      unit: "event",
      startedAt: ++this.#events,
      endedAt: Number.POSITIVE_INFINITY,
    };
    this.operations.push(operation);
    return operation;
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
