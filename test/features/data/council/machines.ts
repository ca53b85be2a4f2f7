/**
 * Machines in virtual time, each with a store that loses what was not flushed and the real council code, and a network that delays,
 * drops and cuts.
 */
import type { Council } from "../../../../src/features/data/council/council.ts";
import { CouncilNode } from "../../../../src/features/data/council/council-node.ts";
import {
  type CouncilRecord,
  currentRecords,
} from "../../../../src/features/data/council/directory.ts";
import { LeaseQueues } from "../../../../src/features/data/council/leases/lease-queues.ts";
import { LocalVoters } from "../../../../src/features/data/council/voting/local-voters.ts";
import type {
  Answer,
  Question,
  QuestionKind,
} from "../../../../src/features/data/council/protocol.ts";
import { VoteWitness } from "../../../../src/features/data/council/voting/vote-witness.ts";
import { CoterieError } from "../../../../src/core/errors.ts";
import type { Clock, PeerId, Random } from "../../../../src/core/ports.ts";
import { storePlace } from "../../../../src/host/store/store-origin.ts";
import { openLastingWriter } from "../../../../src/state/author/lasting-writer.ts";
import { openStoreMetadata } from "../../../../src/state/storage/metadata.ts";
import { Prng } from "../../../../sim/engine/prng.ts";
import { SimDisk } from "../../../../sim/machine/sim-disk.ts";
import { ProcessClock, VirtualTime } from "../../../../sim/engine/virtual-clock.ts";
import { testWriter } from "../../../../harness/state.ts";
import { silentLog } from "../../../../harness/silent-log.ts";
import { MemoryMarks } from "./memory-marks.ts";

export const plantedBugs = [
  "forgotten flush",
  "reused ballot",
  "read without a round",
  "voter restored from a backup",
  "lease that trusts the wall clock",
] as const;
export type PlantedBug = (typeof plantedBugs)[number];

const latencyMs = { from: 0.2, to: 8 };
/** Until the replicated state has spread. */
const gossipMs = { from: 1, to: 500 };
const ballotIdBytes = 8;
const beginMs = Date.UTC(2026, 0, 1);
/** How far the wall clock jumps at most. */
const jumpMsMax = 3_600_000;

type Backup = [string, Uint8Array][];
/** A write to the multi-value register of the council, with the writes that it replaces. */
type Published = { readonly record: CouncilRecord; readonly seen: readonly Published[] };

function recordsOf(writes: Iterable<Published>): CouncilRecord[] {
  const all = [...writes];
  return all
    .filter((one) => !all.some(({ seen }) => seen.includes(one)))
    .map(({ record }) => record);
}

export class Machine {
  readonly peer: PeerId;
  readonly disk: SimDisk;
  readonly #machines: Machines;
  /** Of its daemon. */
  clock!: ProcessClock;
  /** Of its other programs, which a daemon that is killed leaves running. */
  programClock: ProcessClock;
  localVoters!: LocalVoters;
  node!: CouncilNode;
  queues!: LeaseQueues;
  isUp = false;
  backup: Backup = [];
  wallAheadMs = 0;
  isRemoved = false;
  readonly #origin = { machineId: "id", dev: "1", ino: "1", made: "1" };
  readonly #surroundings = { path: "/store", hasMachineId: true };
  readonly #marks: MemoryMarks;
  #rollBackMarks = (): void => undefined;
  readonly #heard = new Set<Published>();

  constructor(peer: PeerId, machines: Machines) {
    this.peer = peer;
    this.#machines = machines;
    const flushesEarly = machines.bug === "forgotten flush";
    this.disk = new SimDisk(peer, machines.prng.fork(`disk ${peer}`), { flushesEarly });
    this.#marks = new MemoryMarks(Number(peer) % 2 === 0);
    // The marks would retire a voter that has lost votes, and so hide this bug from the checker.
    if (flushesEarly) this.#marks.rename = (voter) => this.#marks.find(voter)!;
    this.programClock = this.#newClock();
    this.start();
  }

  get council(): Council {
    return this.node.councils.get("main");
  }

  #newClock(): ProcessClock {
    const { time } = this.#machines;
    return new ProcessClock(time, () => beginMs + time.nowMs + this.wallAheadMs);
  }

  /** For times that have to be right; the same clock unless a bug is planted. */
  trustedClock(clock: ProcessClock): Clock {
    if (this.#machines.bug !== "lease that trusts the wall clock") return clock;
    return {
      wallMs: () => clock.wallMs(),
      monotonicMs: () => clock.wallMs(),
      after: (delayMs, run) => clock.after(delayMs, run),
      sleep: (delayMs, signal) => clock.sleep(delayMs, signal),
    };
  }

  start(): void {
    const machines = this.#machines;
    const { bug, prng } = machines;
    this.isUp = true;
    this.clock = this.#newClock();
    if (this.programClock.hasEnded) this.programClock = this.#newClock();
    const { clock } = this;
    const random: Random = {
      float: () => prng.float(),
      bytes: (length) => {
        const isReused = bug === "reused ballot" && length === ballotIdBytes;
        return isReused ? new Uint8Array(length) : prng.bytes(length);
      },
    };
    const store = this.disk.open(clock);
    const place = storePlace(this.#origin, this.#surroundings);
    openStoreMetadata(store, prng);
    const { nonce } = openLastingWriter({
      store,
      random: prng,
      identity: testWriter("voter").identity,
      origin: JSON.stringify(this.#origin),
      place,
    }).own;
    this.localVoters = new LocalVoters({
      clock: this.trustedClock(clock),
      random,
      store,
      marks: this.#marks,
      log: silentLog,
      self: this.peer,
      writer: () => nonce.toHex(),
      isAdmin: () => true,
    });
    for (const write of machines.published) this.#heard.add(write);
    const witness = new VoteWitness({ clock, store });
    if (bug === "voter restored from a backup") witness.note = () => undefined;
    this.node = new CouncilNode({
      clock,
      random,
      log: silentLog,
      localVoters: this.localVoters,
      witness,
      net: {
        self: this.peer,
        connected: () => machines.neighboursOf(this).map(({ peer }) => peer),
        roundTripMs: () => 2 * latencyMs.to,
      },
      links: { ask: (...question) => machines.ask(this, ...question), isDialable: () => false },
      directory: {
        names: () => (this.#heard.size > 0 ? ["main"] : []),
        read: () => recordsOf(this.#heard),
        write: async (_name, record) => {
          await clock.sleep(1); // The machine may stop before the write is on its disk.
          machines.publish(this, { record, seen: [...this.#heard] });
        },
      },
      nameOf: (peer) => peer,
      hasRank: () => true,
      isRemoved: (peer) => machines.find(peer).isRemoved,
    });
    this.queues = new LeaseQueues({
      clock,
      log: silentLog,
      leases: this.node.leases,
      self: this.peer,
      nameOf: (peer) => peer,
      wake: async ({ id, peer }) => {
        const to = machines.find(peer);
        if (machines.isConnected(this, to)) to.clock.whenRunning(() => to.queues.onWake(id));
      },
    });
  }

  hear(write: Published): void {
    for (const each of [write, ...write.seen]) this.#heard.add(each);
    this.node.onDirectoryChanged();
  }

  shutDown(): void {
    this.node.stop();
    this.stop(false);
  }

  stop(isPowerCut: boolean): void {
    this.isUp = false;
    this.clock.end();
    if (isPowerCut) {
      this.disk.powerCut(this.clock.monotonicMs());
      if (this.#machines.prng.chance(0.5)) this.#marks.loseLastRenames();
      this.programClock.end();
    } else {
      this.disk.kill();
    }
  }

  pause(): void {
    this.clock.pause();
    this.programClock.pause();
  }

  resume(): void {
    this.clock.resume();
    this.programClock.resume();
  }

  saveBackup(): void {
    this.backup = Array.from(this.disk.rows(), ([name, value]) => [name, value.slice()]);
    this.#rollBackMarks = this.#marks.snapshot();
  }

  /** This and the next four are for a machine that is stopped. The store notices, and is no voter any more. */
  restore(): void {
    this.rollBack();
    if (this.#machines.bug !== "voter restored from a backup") this.move();
  }

  /** The backup is copied into the store's files, which only the marks reveal. */
  overwrite(): void {
    this.disk.replaceRows(this.backup);
  }

  /** The whole disk returns to the backup, which nothing on it reveals. */
  rollBack(): void {
    this.overwrite();
    this.#rollBackMarks();
  }

  /** The directory is copied, or the whole disk is and mounted elsewhere. */
  move(): void {
    const fresh = `${this.#machines.prng.below(2 ** 30)}`;
    if (this.#machines.prng.chance(0.7)) this.#origin.made = fresh;
    else [this.#origin.dev, this.#surroundings.path] = [fresh, `/${fresh}`];
  }

  /** The disk gets another device number, or the host name stands in for the machine's id, or no longer does. */
  remount(): void {
    const fresh = `${this.#machines.prng.below(2 ** 30)}`;
    if (this.#machines.prng.chance(0.7)) this.#origin.dev = fresh;
    else {
      this.#surroundings.hasMachineId = !this.#surroundings.hasMachineId;
      this.#origin.machineId = this.#surroundings.hasMachineId ? "id" : fresh;
    }
  }

  jumpWallClock(): void {
    this.wallAheadMs = this.#machines.prng.between(-jumpMsMax, jumpMsMax);
  }
}

export class Machines {
  readonly prng: Prng;
  readonly time: VirtualTime;
  readonly bug: PlantedBug | undefined;
  readonly all: readonly Machine[];
  /** What the replicated state says. */
  readonly published: Published[] = [];
  /** Machines with the same number reach each other. */
  #sides: readonly number[] = [];

  constructor(count: number, seed: number, bug: PlantedBug | undefined) {
    this.prng = new Prng(seed);
    this.time = new VirtualTime(this.prng.fork("time"));
    this.bug = bug;
    this.all = Array.from({ length: count }, (_, index) => new Machine(`${index}`, this));
  }

  /** The first machines are the voters. */
  async createCouncil(voters: number): Promise<void> {
    const peers = this.all.slice(0, voters).map(({ peer }) => peer);
    await this.finish(this.find("0").node.councils.create("main", peers, false));
    await this.pass(gossipMs.to);
  }

  get records(): CouncilRecord[] {
    return currentRecords(recordsOf(this.published));
  }

  pass(forMs: number): Promise<void> {
    return this.time.runUntil(this.time.nowMs + forMs);
  }

  /** Lets time pass until the work has ended. */
  async finish<T>(work: Promise<T>): Promise<T> {
    let isDone = false;
    void Promise.allSettled([work]).then(() => (isDone = true));
    await this.time.runUntil(this.time.nowMs + 600_000, () => isDone);
    if (!isDone) throw new Error("a command has not ended in ten minutes");
    return work;
  }

  neighboursOf(machine: Machine): Machine[] {
    return this.all.filter((other) => other !== machine && this.isConnected(machine, other));
  }

  start(machine: Machine): void {
    machine.start();
    for (const { clock, node } of this.neighboursOf(machine))
      clock.whenRunning(() => [false, true].forEach((up) => node.onMember(machine.peer, up)));
  }

  find(peer: PeerId): Machine {
    return this.all[Number(peer)]!;
  }

  isConnected(a: Machine, b: Machine): boolean {
    return a.isUp && b.isUp && this.#sides[Number(a.peer)] === this.#sides[Number(b.peer)];
  }

  partition(): void {
    this.#sides = this.all.map(() => this.prng.below(2));
  }

  heal(): void {
    this.#sides = [];
  }

  /** The replicated state reaches everyone some time, also by ways that the council does not know. */
  publish(from: Machine, write: Published): void {
    this.published.push(write);
    from.hear(write);
    for (const machine of this.all) {
      const { clock } = machine;
      this.time.after(this.prng.between(gossipMs.from, gossipMs.to), () => {
        clock.whenRunning(() => machine.hear(write));
      });
    }
  }

  ask<Kind extends QuestionKind>(
    from: Machine,
    peer: PeerId,
    council: string,
    kind: Kind,
    question: Question<Kind>,
  ): Promise<Answer<Kind>> {
    const to = this.find(peer);
    const { clock } = from;
    return new Promise((resolve, reject) => {
      const refuse = (error: unknown): void =>
        this.#delay(() => clock.whenRunning(() => reject(error)));
      if (!this.isConnected(from, to)) {
        refuse(new CoterieError("UNREACHABLE", "not connected"));
        return;
      }
      clock.after(5_000, () => reject(new CoterieError("TIMEOUT", "no answer")));
      this.#delay(() => {
        if (!this.isConnected(from, to)) return; // the request is lost
        const { localVoters } = to;
        to.clock.whenRunning(() => {
          const answering = localVoters.answer(from.peer, council, kind, question);
          const answered = (answer: unknown): void =>
            this.#delay(() => {
              // No answer of a former process comes after the next one has connected.
              if (!this.isConnected(from, to) || to.localVoters !== localVoters) return;
              clock.whenRunning(() => resolve(answer as Answer<Kind>));
            });
          answering.then(answered, refuse);
        });
      });
    });
  }

  #delay(run: () => void): void {
    this.time.after(this.prng.between(latencyMs.from, latencyMs.to), run);
  }

  /** One of those that happen to machines: a partition or its end, a kill or power cut, a pause, a backup, a clock that jumps. */
  fault(onStart: (machine: Machine) => void): void {
    const machine = this.prng.pick(this.all);
    const kind = this.prng.below(12);
    if (kind < 1) this.partition();
    else if (kind < 4) this.heal();
    else if (!machine.isUp) onStart(machine);
    else if (machine.clock.isPaused) machine.resume();
    else if (kind < 6) machine.stop(this.prng.chance(0.7));
    else if (kind < 7) machine.pause();
    else if (kind < 8) machine.jumpWallClock();
    else machine.saveBackup();
  }
}
