/**
 * Machines in virtual time, each with a store that loses what was not flushed, its voters and a proposer, and a network that delays,
 * drops and cuts.
 */
import { Council } from "../../../src/features/council/council.ts";
import { LocalVoters } from "../../../src/features/council/local-voters.ts";
import type { Answer, Question, QuestionKind } from "../../../src/features/council/protocol.ts";
import { createVoters } from "../../../src/features/council/voter-change.ts";
import type { VoterSet } from "../../../src/features/council/voters.ts";
import { CoterieError } from "../../../src/core/errors.ts";
import type { Clock, PeerId, Random } from "../../../src/core/ports.ts";
import { Prng } from "../../../sim/prng.ts";
import { SimDisk } from "../../../sim/sim-disk.ts";
import { ProcessClock, VirtualTime } from "../../../sim/virtual-clock.ts";

export const plantedBugs = [
  "forgotten flush",
  "reused ballot",
  "read without a round",
  "voter restored from a backup",
  "lease that trusts the wall clock",
] as const;
export type PlantedBug = (typeof plantedBugs)[number];

const councilId = "c".repeat(32);
const latencyMs = { from: 0.2, to: 8 };
/** Until the replicated state has spread. */
const gossipMs = { from: 1, to: 500 };
const ballotIdBytes = 8;
/** How far the wall clock jumps at most. */
const jumpMsMax = 3_600_000;

type Backup = readonly (readonly [string, Uint8Array])[];

export class Machine {
  readonly peer: PeerId;
  readonly disk: SimDisk;
  readonly #machines: Machines;
  /** Of its daemon. */
  clock!: ProcessClock;
  /** Of its other programs, which a daemon that is killed leaves running. */
  programClock: ProcessClock;
  localVoters!: LocalVoters;
  council!: Council;
  isUp = false;
  backup: Backup = [];
  wallAheadMs = 0;
  #writer = 0;

  constructor(peer: PeerId, machines: Machines) {
    this.peer = peer;
    this.#machines = machines;
    const flushesEarly = machines.bug === "forgotten flush";
    this.disk = new SimDisk(peer, machines.prng.fork(`disk ${peer}`), { flushesEarly });
    this.programClock = this.#newClock();
    this.start();
  }

  #newClock(): ProcessClock {
    const { time } = this.#machines;
    return new ProcessClock(time, () => time.nowMs + this.wallAheadMs);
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
    const { bug, prng, published } = this.#machines;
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
    this.localVoters = new LocalVoters({
      clock: this.trustedClock(clock),
      random,
      store: this.disk.open(clock),
      self: this.peer,
      writer: () => `${this.#writer}`,
      isAdmin: () => true,
    });
    this.council = new Council("main", councilId, published, {
      clock,
      random,
      self: this.peer,
      ask: (peer, kind, question) => this.#machines.ask(this, peer, kind, question),
      publish: (voters) => this.#machines.publish(voters),
      isConnected: ({ peer }) => this.#machines.isConnected(this, this.#machines.find(peer)),
      roundTripMs: () => 2 * latencyMs.to,
      nameOf: ({ peer }) => peer,
    });
    this.adopt(published);
  }

  adopt(voters: VoterSet): void {
    this.council.learn(voters);
    this.localVoters.adopt(councilId, voters).catch(() => undefined); // it was stopped meanwhile
  }

  stop(isPowerCut: boolean): void {
    this.isUp = false;
    this.clock.end();
    if (isPowerCut) {
      this.disk.powerCut(this.clock.monotonicMs());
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
  }

  /** While it is stopped. The store notices, and is no voter any more. */
  restore(): void {
    const store = this.disk.open(new ProcessClock(this.#machines.time, () => 0));
    const bytesOf = (name: string): Uint8Array => Uint8Array.from(Buffer.from(name, "latin1"));
    const names = Array.from(this.disk.rows(), ([name]) => name);
    store.transaction((tx) => {
      for (const name of names) tx.remove(bytesOf(name));
      for (const [name, value] of this.backup) tx.put(bytesOf(name), value);
    });
    this.disk.kill();
    if (this.#machines.bug !== "voter restored from a backup") this.#writer++;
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
  published: VoterSet = { epoch: 0, voters: [] };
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
    const creating = createVoters((...question) => this.ask(this.find("0"), ...question), peers);
    await this.time.runUntil(1_000);
    this.published = await creating;
    for (const machine of this.all) machine.adopt(this.published);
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
  async publish(voters: VoterSet): Promise<void> {
    if (voters.epoch > this.published.epoch) this.published = voters;
    for (const machine of this.all) {
      const { clock } = machine;
      this.time.after(this.prng.between(gossipMs.from, gossipMs.to), () => {
        clock.whenRunning(() => machine.adopt(voters));
      });
    }
  }

  ask<Kind extends QuestionKind>(
    from: Machine,
    peer: PeerId,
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
          const answering = localVoters.answer(from.peer, councilId, kind, question);
          const answered = (answer: unknown): void =>
            this.#delay(() => {
              if (!this.isConnected(from, to)) return;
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
