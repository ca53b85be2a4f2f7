/**
 * The whole life of a council in virtual time: one thing happens after another, while clients use it. After each, the council must decide
 * exactly if a majority with intact disks is on, and `status` and `doctor` on every machine must say the same.
 */
import { mapRegisters } from "../../../../src/features/data/council/proposing/majority.ts";
import { listRegisters } from "../../../../src/features/data/council/user-registers.ts";
import { isMajority, voterId, votersOf } from "../../../../src/features/data/council/voters.ts";
import { toCoterieError } from "../../../../src/core/errors.ts";
import { type Machine, Machines, type PlantedBug } from "./machines.ts";
import { key, RegisterHistory } from "./register-history.ts";

export type LifeResult = {
  readonly happened: Readonly<Record<string, number>>;
  readonly problem: string | undefined;
};

const steps = 30;
/** Enough for gossip, for a voter to be asked twice, and for any operation to end. */
const settleMs = 12_000;
/** It outlasts several restarts, and never ends if they reset its age. */
const ttlMs = 300_000;

class Violation extends Error {}

function demand(holds: boolean, what: string): void {
  if (!holds) throw new Violation(what);
}

export async function runLife(seed: number, bug?: PlantedBug): Promise<LifeResult> {
  const life = new Life(new Machines(5, seed, bug));
  try {
    await life.run();
    return { happened: life.happened, problem: life.register.problem };
  } catch (error) {
    const what = error instanceof Violation ? error.message : (error as Error).stack;
    return { happened: life.happened, problem: `after ${life.story.join("; ")}: ${what}` };
  }
}

class Life {
  readonly happened: Record<string, number> = {};
  readonly story: string[] = [];
  readonly register: RegisterHistory;
  readonly #machines: Machines;
  /** The voters whose stores were restored or moved. */
  readonly #lost = new Set<string>();
  /** When the leases were asked for that must still be held, by name. */
  readonly #held = new Map<string, number>();
  /** The latest fencing number of each lease. */
  readonly #fences = new Map<string, number>();
  /** The users' registers that were written, unless a recovery may have lost them. */
  readonly #names = new Set<string>();
  /** Those that were deleted again, unless a recovery may have brought them back. */
  readonly #deleted = new Set<string>();

  constructor(machines: Machines) {
    this.#machines = machines;
    this.register = new RegisterHistory(machines);
  }

  async run(): Promise<void> {
    const machines = this.#machines;
    await machines.createCouncil(machines.prng.pick([1, 2, 3, 3, 3, 4, 5]));
    for (let step = 0; step < steps; step++) {
      await this.#step();
      await machines.pass(settleMs);
      await this.#check();
    }
    await this.#endQuietly();
  }

  get #up(): Machine[] {
    return this.#machines.all.filter(({ isUp }) => isUp);
  }

  get #record() {
    const [record, another] = this.#machines.records;
    demand(another === undefined, "there are two councils");
    return record!;
  }

  get #canDecide(): boolean {
    return isMajority(this.#record.voters, (voter) => {
      return this.#machines.find(voter.peer).isUp && !this.#lost.has(voterId(voter));
    });
  }

  #note(event: string, detail = ""): void {
    this.happened[event] = (this.happened[event] ?? 0) + 1;
    this.story.push(`${event} ${detail}`.trim());
  }

  async #step(): Promise<void> {
    const { all, prng } = this.#machines;
    const machine = prng.pick(all.filter(({ isRemoved }) => !isRemoved));
    if (!machine.isUp) return this.#bringBack(machine);
    const kind = prng.below(12);
    if (kind < 2 || (kind < 4 && !this.#canDecide)) return this.#recover(machine);
    for (const client of this.#up) void this.register.operate(client);
    await this.#machines.pass(prng.between(0, 30));
    if (kind < 4) return this.#useNames(machine, prng.chance(0.01) ? 1_100 : 10);
    if (kind < 7) return this.#changeVoters(machine);
    if (prng.chance(0.1)) return this.#overwrite(machine);
    if (prng.chance(0.3)) prng.pick(this.#up).saveBackup();
    this.#stop(machine);
    if (kind < 10 || this.#up.length === 0) return this.#bringBack(machine);
    machine.isRemoved = prng.chance(0.2) && all.every(({ isRemoved }) => !isRemoved);
    if (machine.isRemoved) this.#note("removed", machine.peer);
  }

  #stop(machine: Machine): void {
    const how = this.#machines.prng.pick(["stopped", "killed", "lost power"]);
    this.#note(how, machine.peer);
    if (how === "stopped") machine.shutDown();
    else machine.stop(how === "lost power");
  }

  #bringBack(machine: Machine): void {
    const choices = ["started", "started", "remounted", "remounted", "moved"];
    const how = this.#machines.prng.pick(
      machine.backup.length > 0 ? [...choices, "restored", "restored"] : choices,
    );
    this.#note(how, machine.peer);
    if (how === "remounted") machine.remount();
    if (how === "moved") machine.move();
    if (how === "restored") machine.restore();
    if (how === "moved" || how === "restored") this.#loseVote(machine);
    this.#machines.start(machine);
  }

  /** A copy is taken while the machine runs, and put back in place after a restart. */
  async #overwrite(machine: Machine): Promise<void> {
    const machines = this.#machines;
    machine.saveBackup();
    this.#stop(machine);
    machines.start(machine);
    await machines.pass(settleMs);
    machine.stop(false);
    this.#note("overwritten", machine.peer);
    machine.overwrite();
    this.#loseVote(machine);
    machines.start(machine);
  }

  #loseVote({ peer }: Machine): void {
    for (const voter of votersOf(this.#record.voters))
      if (voter.peer === peer) this.#lost.add(voterId(voter));
  }

  /** Any members, also those that are off or were removed. */
  #choose(): string[] {
    const { all, prng } = this.#machines;
    const from = prng.chance(0.5) ? all : this.#up;
    const peers = from.filter(() => prng.chance(0.6)).map(({ peer }) => peer);
    return peers.length > 0 ? peers : [prng.pick(from).peer];
  }

  async #changeVoters(admin: Machine): Promise<void> {
    const machines = this.#machines;
    const [peers, before, couldDecide] = [this.#choose(), this.#record.voters, this.#canDecide];
    const change = codeOf(admin.node.councils.setVoters("main", peers));
    const disturbance = machines.prng.below(6);
    if (disturbance === 0) {
      this.#note("change interrupted", `${admin.peer}: ${peers.join()}`);
      await machines.pass(machines.prng.between(0, 250));
      this.#stop(admin);
      machines.start(admin);
    } else if (disturbance === 1) {
      const others = this.#choose();
      this.#note("two changes at once", `${peers.join()} and ${others.join()}`);
      await machines.pass(machines.prng.between(0, 150));
      const rival = codeOf(machines.prng.pick(this.#up).node.councils.setVoters("main", others));
      await machines.finish(Promise.all([change, rival]));
    } else {
      const code = await machines.finish(change);
      this.#note(code === undefined ? "voters changed" : "change refused", peers.join());
      const { voters } = this.#record;
      const isRight = couldDecide && peers.every((peer) => machines.find(peer).isUp);
      demand(code === undefined || !isRight, `a right change failed with ${code}`);
      const expected = code === undefined ? peers : before.voters.map(({ peer }) => peer);
      const found = voters.voters.map(({ peer }) => peer);
      demand(
        found.toSorted().join() === expected.toSorted().join(),
        `the voters are ${found.join()}`,
      );
    }
    await machines.pass(settleMs);
    demand(this.#canDecide === couldDecide, "the change has ended or revived the council");
  }

  async #recover(admin: Machine): Promise<void> {
    const machines = this.#machines;
    const { councils } = admin.node;
    const [peers, before, couldDecide] = [this.#choose(), this.#record, this.#canDecide];
    let mayBeStale = false;
    const discarded: string[] = [];
    const recovery = councils.salvage("main").then((found) => {
      ({ mayBeStale } = found);
      return councils.recover("main", peers, found, async (discards) => {
        for (const discard of discards) discarded.push(discard.key);
      });
    });
    const code = await machines.finish(codeOf(recovery));
    this.#note(code === undefined ? "recovered" : "recovery refused", peers.join());
    const hasSurvivor = votersOf(before.voters).some(
      (voter) => machines.find(voter.peer).isUp && !this.#lost.has(voterId(voter)),
    );
    if (couldDecide) demand(code === "CONFLICT", `the recovery of a working council gave ${code}`);
    else if (hasSurvivor && peers.every((peer) => machines.find(peer).isUp))
      demand(code === undefined, `a right recovery failed with ${code}`);
    if (code !== undefined) return demand(this.#record === before, "a refused recovery changed it");
    for (const name of this.#names)
      demand(!discarded.includes(`key/${name}`), `the live register ${name} was discarded`);
    if (discarded.length > 0) this.#note("discarded");
    if (!mayBeStale) return this.#note("recovered whole");
    const { register } = await machines.finish(admin.council.proposer.read(key));
    this.register.continueWith(register.value);
    this.#held.clear();
    this.#names.clear();
    this.#deleted.clear();
  }

  /** Releases many leases, and keeps one whose name sorts after them all. */
  async #useNames({ council, node: { leases } }: Machine, count: number): Promise<void> {
    if (!this.#canDecide) return;
    const machines = this.#machines;
    this.#note(count > 1_000 ? "thousand names" : "names");
    const acquire = async (name: string): Promise<string> => {
      const { fence, token } = await leases.acquire(council, name, ttlMs);
      demand(fence > (this.#fences.get(name) ?? 0), `the fence of ${name} went back to ${fence}`);
      this.#fences.set(name, fence);
      return token;
    };
    const names = Array.from({ length: count }, (_, index) => `a${index}`);
    const useAll = mapRegisters(names, async (name) => {
      // A recovery from stale survivors may have brought it back.
      if ((await leases.read(council, name)) === undefined)
        await leases.release(council, name, await acquire(name));
    });
    await machines.finish(useAll);
    const name = `z${this.story.length}`;
    this.#held.set(name, machines.time.nowMs);
    await machines.finish(acquire(name));
    await machines.finish(council.proposer.change(`key/${name}`, () => name));
    this.#names.add(name);
    if (machines.prng.chance(0.5)) return;
    const gone = machines.prng.pick([...this.#names]);
    this.#note("deleted", gone);
    machines.prng.pick(this.#up).saveBackup();
    await machines.finish(council.proposer.change(`key/${gone}`, () => null));
    this.#names.delete(gone);
    this.#deleted.add(gone);
    await machines.pass(settleMs);
    await machines.finish(codeOf(council.proposer.collect(`key/${gone}`)));
  }

  async #check(): Promise<void> {
    const machines = this.#machines;
    const canDecide = this.#canDecide;
    this.happened[canDecide ? "decided" : "had no majority"] ??= 0;
    this.happened[canDecide ? "decided" : "had no majority"]!++;
    const { voters, replaced } = this.#record.voters;
    const lost = voters.filter((voter) => this.#lost.has(voterId(voter)));
    // A member knows of a restored voter only if it has asked it.
    const mustWarn =
      !canDecide ||
      replaced !== undefined ||
      voters.some(({ peer }) => machines.find(peer).isRemoved) ||
      lost.some(({ peer }) => machines.find(peer).isUp);
    for (const { council, node, peer } of this.#up) {
      const [status] = node.health.problems();
      const doctor = (await machines.finish(node.health.examine())).problems?.[0];
      const isRead = (await machines.finish(codeOf(council.proposer.read(key)))) === undefined;
      demand(
        isRead === canDecide,
        `${peer} ${isRead ? "reads without" : "cannot read with"} a majority`,
      );
      demand(
        (status?.severity === "error") !== isRead,
        `status on ${peer} says: ${status?.message}`,
      );
      demand(
        (doctor?.severity === "error") !== isRead,
        `doctor on ${peer} says: ${doctor?.message}`,
      );
      const isFair = status === undefined ? !mustWarn : mustWarn || lost.length > 0;
      // A planted bug must show in the votes, and not merely in a missing warning.
      demand(isFair || machines.bug !== undefined, `status on ${peer} says: ${status?.message}`);
    }
    if (canDecide) await this.#checkListings(machines.prng.pick(this.#up));
  }

  async #checkListings({ council, node }: Machine): Promise<void> {
    const machines = this.#machines;
    const listed = await machines.finish(node.leases.list(council));
    for (const [name, sinceMs] of this.#held) {
      const isListed = listed.some((lease) => lease.name === name && lease.leftMs > 0);
      demand(isListed || machines.time.nowMs > sinceMs + ttlMs, `the lease ${name} ended early`);
    }
    const { items } = await machines.finish(listRegisters(council, { prefix: "", limit: 100 }));
    for (const item of items) demand(!this.#deleted.has(item.key), `${item.key} is back`);
    for (const name of this.#names)
      demand(
        items.some(({ value }) => value === name),
        `the register ${name} is lost`,
      );
  }

  /** With all voters on, each lease ends and is forgotten, although no daemon runs for as long as it lasts. */
  async #endQuietly(): Promise<void> {
    const machines = this.#machines;
    if (!this.#canDecide) return;
    const peers = this.#up.map(({ peer }) => peer);
    await machines.finish(this.#up[0]!.node.councils.setVoters("main", peers));
    for (let restarts = 0; restarts < 5; restarts++) {
      await machines.pass(ttlMs / 2);
      for (const machine of this.#up) {
        machine.stop(true);
        machines.start(machine);
      }
    }
    await machines.pass(settleMs);
    const { council, node } = this.#up[0]!;
    demand((await machines.finish(node.leases.list(council))).length === 0, "a lease never ends");
    await machines.pass(3_600_000);
    demand(
      (await machines.finish(council.keys("lease/"))).length === 0,
      "a lease is not collected",
    );
    this.#note("ended quietly");
  }
}

/** Resolves with the code of the error, if there is one. */
async function codeOf(work: Promise<unknown>): Promise<string | undefined> {
  try {
    await work;
    return undefined;
  } catch (error) {
    const { code } = toCoterieError(error);
    if (code === "INTERNAL") throw error;
    return code;
  }
}
