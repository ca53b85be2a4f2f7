/**
 * Members that run each other's jobs, in virtual time. Scheduling and protocol are the real code; programs only take time. Members are
 * killed and started again, stand still, and lose each other.
 */
import { CoterieError } from "../../../../src/core/errors.ts";
import type { BulkChannel, BulkHandler, PeerId } from "../../../../src/core/ports.ts";
import type { ContentStore } from "../../../../src/features/files/content-store.ts";
import { ContentUses } from "../../../../src/features/programs/jobs/content-uses.ts";
import type { Job } from "../../../../src/features/programs/jobs/submitter/job.ts";
import { Jobs, type JobsDeps } from "../../../../src/features/programs/jobs/submitter/jobs.ts";
import { RowWriter } from "../../../../src/features/programs/jobs/json-rows.ts";
import { jobLimits } from "../../../../src/features/programs/jobs/limits.ts";
import { LocalWorker } from "../../../../src/features/programs/jobs/worker/local-worker.ts";
import type { JobSpec, Outcome } from "../../../../src/features/programs/jobs/protocol.ts";
import { serveSubmitters } from "../../../../src/features/programs/jobs/worker/worker-server.ts";
import { cancellation } from "../../../../src/features/programs/jobs/worker/workplace.ts";
import {
  channelPair,
  type TunnelChannel,
} from "../../../../src/features/programs/services/tunnel.ts";
import { Prng } from "../../../../sim/engine/prng.ts";
import { ProcessClock, VirtualTime } from "../../../../sim/engine/virtual-clock.ts";
import { failingStore } from "../../../support/failing-store.ts";
import { memoryStore } from "../../../../harness/memory-store.ts";
import { silentLog } from "../../../../harness/silent-log.ts";

export type JobNetworkOptions = {
  readonly seed: number;
  readonly members: number;
  /** Part of the programs that fail, each time anew. */
  readonly failing: number;
};

type Changes = Partial<Omit<Job, "spec">> & { readonly spec?: Partial<JobSpec> };

const cpus = 3;
const latencyMs = { from: 1, to: 40 };
const programMs = { from: 1, to: 20_000 };
const resendMs = 200;
/** Until both ends notice that a connection is dead. */
const brokenMs = { from: 1_000, to: 15_000 };
/** Until the failure detector calls a member failed. */
const failedMs = 5_000;
const faultMs = { from: 500, to: 20_000 };

export class JobNetwork {
  readonly time: VirtualTime;
  readonly prng: Prng;
  readonly members: readonly Member[];
  readonly failing: number;
  /** Why nobody knows whether a lost worker still runs its jobs. */
  councilError = new CoterieError("NOT_FOUND", "there is no council");
  readonly councils = {
    get: () => {
      throw this.councilError;
    },
  };

  constructor({ failing, members, seed }: JobNetworkOptions) {
    this.prng = new Prng(seed);
    this.time = new VirtualTime(this.prng.fork("time"));
    this.failing = failing;
    const indexes = Array.from({ length: members }, (_, index) => index);
    this.members = indexes.map((index) => new Member(`member-${index}`, this));
  }

  find(peer: PeerId): Member {
    return this.members.find((member) => member.peer === peer)!;
  }

  /** Injects one fault or repairs one, again and again until that time; then repairs all. */
  injectFaults(untilMs: number): void {
    const { prng, time } = this;
    time.after(prng.between(faultMs.from, faultMs.to), () => {
      if (time.nowMs > untilMs) {
        for (const member of this.members) member.repair();
        return;
      }
      const member = prng.pick(this.members);
      if (!member.isWell || prng.chance(0.3)) member.repair();
      else prng.pick([() => member.kill(), () => member.pause(), () => this.#cut()])();
      this.injectFaults(untilMs);
    });
  }

  #cut(): void {
    for (const member of this.members) member.moveTo(this.prng.below(2));
  }
}

export class Member {
  readonly peer: PeerId;
  readonly #network: JobNetwork;
  readonly store = failingStore(memoryStore());
  /** Files on its disk, by CID. */
  readonly content = new Set<string>();
  readonly #wires = new Set<Wire>();
  readonly #handlers = new Map<string, BulkHandler>();
  #side = 0;
  /** Since then others reach it, or do not. */
  changedAtMs = 0;
  /** Why jobs must wait here. */
  ownerProblem: string | null = null;
  /** Says that it runs jobs, but never ends them. */
  isStuck = false;
  /** A job with a longer timeout is returned after a few seconds, as by a cluster. */
  timeoutMsMax = Infinity;
  returns = 0;
  /** By how much its wall clock is ahead of its retention clock. */
  aheadMs = 0;
  /** How long it takes to fetch a result. */
  downloadMs: number | undefined;
  /** Results that are being fetched now. */
  downloads = 0;
  clock!: ProcessClock;
  jobs!: Jobs;
  worker!: LocalWorker;

  constructor(peer: PeerId, network: JobNetwork) {
    this.peer = peer;
    this.#network = network;
    this.#start();
  }

  get isWell(): boolean {
    return this.#side === 0 && !this.clock.isPaused && !this.clock.hasEnded;
  }

  reaches(other: Member): boolean {
    const isThere = ({ clock }: Member): boolean => !clock.isPaused && !clock.hasEnded;
    return this.#side === other.#side && isThere(this) && isThere(other);
  }

  pause(): void {
    this.clock.pause();
    this.#change();
  }

  kill(): void {
    this.clock.end();
    for (const wire of this.#wires) wire.break();
    this.#change();
  }

  moveTo(side: number): void {
    this.#side = side;
    this.#change();
  }

  repair(): void {
    if (this.clock.hasEnded) this.#start();
    if (this.clock.isPaused) this.clock.resume();
    this.moveTo(0);
  }

  submit(count: number, { spec: changes, ...others }: Changes = {}): Promise<unknown> {
    const { prng } = this.#network;
    const jobs = Array.from({ length: count }, (): Job => {
      const spec: JobSpec = {
        command: ["sleep"],
        inputs: [],
        cpus: 1 + prng.below(cpus),
        memoryBytes: jobLimits.memoryBytesMin,
        timeoutMs: 60_000,
        ...changes,
      };
      return {
        id: prng.bytes(16).toHex(),
        group: "g",
        name: null,
        spec,
        on: "any",
        retries: 3,
        state: "queued",
        submittedAt: this.clock.wallMs(),
        endedAt: null,
        attempts: [],
        outcome: null,
        problem: null,
        ...others,
      };
    });
    return this.jobs.add(jobs);
  }

  /** All connections notice in the end; messages meanwhile arrive if it recovers before. */
  #change(): void {
    const { members, prng, time } = this.#network;
    this.changedAtMs = time.nowMs;
    for (const member of members) {
      for (const wire of member.#wires) {
        time.after(prng.between(brokenMs.from, brokenMs.to), () => wire.breakIfCut());
      }
    }
  }

  #start(): void {
    const { prng, time } = this.#network;
    this.clock = new ProcessClock(time, () => Math.round(time.nowMs) + 1e12 + this.aheadMs);
    this.#handlers.clear();
    const content = this.#contentStore();
    const uses = new ContentUses(this.clock, content);
    const context = {
      clock: this.clock,
      config: () => ({ files: { quota: "10GiB" } }),
      log: silentLog,
      random: prng,
      rows: new RowWriter({ clock: this.clock, log: silentLog, store: this.store }),
      content,
      uses,
      net: {
        self: this.peer,
        roundTripMs: () => 10,
        bulk: {
          open: (peer: PeerId, purpose: string) => this.#open(peer, purpose),
          on: (purpose: string, handler: BulkHandler) => {
            this.#handlers.set(purpose, handler);
            return () => undefined;
          },
        },
      },
      node: {
        retention: {
          nowMs: () => this.clock.wallMs() - this.aheadMs,
          startOf: (datedMs: number) => datedMs,
        },
        penalize: (_peer: PeerId, { reason }: { readonly reason: string }) => {
          throw new Error(`penalized: ${reason}`);
        },
      },
      members: { isPresent: () => true, status: (peer: PeerId) => this.#statusOf(peer) },
      lenders: { list: () => this.#network.members.map((member) => member.peer) },
      daemon: {
        features: () =>
          new Map([["council", { api: { councils: this.#network.councils, leases: {} } }]]),
      },
      admission: { roster: { tagsOf: () => ({}), isUntrusted: () => false } },
    } as unknown as Omit<JobsDeps, "localWorker">;
    const settings = {
      to: ["all"],
      cpus,
      memoryBytes: 2 ** 40,
      when: "always" as const,
      executor: "process" as const,
      programs: [],
      unsandboxed: [],
    };
    this.worker = new LocalWorker(
      {
        ...context,
        lending: { settings, isFor: () => true, isUnsandboxedFor: () => false },
        lease: { hold: async () => () => undefined, stop: () => undefined },
        ownerUse: { look: () => this.ownerProblem },
      },
      this.#place(),
    );
    const { clock, worker } = this;
    void worker.start().then(() => {
      if (clock.hasEnded) return;
      serveSubmitters(context, worker);
      this.jobs.start();
      uses.releaseOthers();
      this.#tick();
    });
    this.jobs = new Jobs({ ...context, localWorker: worker });
  }

  #tick(): void {
    this.clock.after(jobLimits.checkMs, () => {
      void this.worker.tick();
      this.jobs.tick();
      this.#tick();
    });
  }

  #statusOf(peer: PeerId): "alive" | "failed" {
    const other = this.#network.find(peer);
    const changedAtMs = Math.max(this.changedAtMs, other.changedAtMs);
    const isLate = this.#network.time.nowMs - changedAtMs > failedMs;
    return this === other || this.reaches(other) || !isLate ? "alive" : "failed";
  }

  #place(): ConstructorParameters<typeof LocalWorker>[1] {
    const { clock } = this;
    const { failing, prng } = this.#network;
    return {
      canPause: true,
      outlivesDaemon: false,
      examine: async () => ({ problem: null, cpus, memoryBytes: 2 ** 40, limits: [] }),
      readOutput: async function* () {},
      setPaused: () => undefined,
      start: async () => undefined,
      stop: () => undefined,
      run: async ({ id, onRunning, spec }, signal): Promise<Outcome> => {
        if (spec.inputs.length > 0) {
          const names = spec.inputs.map(({ name }) => name).join();
          throw new CoterieError("UNREACHABLE", `nobody has its input ${names}`);
        }
        onRunning();
        if (spec.timeoutMs > this.timeoutMsMax) {
          await clock.sleep(3_000, signal);
          this.returns++;
          throw new CoterieError("OVERLOADED", "it is too long");
        }
        if (this.isStuck) await clock.sleep(Number.MAX_SAFE_INTEGER, signal);
        const [, ms = prng.between(programMs.from, programMs.to)] = spec.command;
        try {
          await clock.sleep(Number(ms), signal);
        } catch (error) {
          if (signal.reason !== cancellation) throw error;
          const stdout = { cid: `log of ${id}`, bytes: 10 };
          this.content.add(stdout.cid);
          return { exitCode: 137, reason: cancellation.message, files: null, stdout, stderr: null };
        }
        const files = spec.command[0] === "true" ? null : { cid: `output of ${id}`, bytes: 10 };
        if (files !== null) this.content.add(files.cid);
        const exitCode = prng.chance(failing) ? 1 : 0;
        return { exitCode, reason: null, files, stdout: null, stderr: null };
      },
    };
  }

  #contentStore(): ContentStore {
    const { clock, content } = this;
    const keep: ContentStore["keep"] = async ({ cid }, [holder], signal) => {
      const ms = this.downloadMs ?? this.#network.prng.between(latencyMs.from, latencyMs.to);
      this.downloads++;
      await clock.sleep(ms, signal).finally(() => this.downloads--);
      const source = this.#network.find(holder!);
      const isThere = this.reaches(source) && source.content.has(cid);
      if (!isThere && !content.has(cid)) throw new CoterieError("UNREACHABLE", "nobody has it");
      content.add(cid);
    };
    const release = (cid: string): void => void content.delete(cid);
    return { keep, release, kept: () => [...content] } as Partial<ContentStore> as ContentStore;
  }

  async #open(peer: PeerId, purpose: string): Promise<BulkChannel> {
    const { prng } = this.#network;
    const other = this.#network.find(peer);
    await this.clock.sleep(prng.between(latencyMs.from, latencyMs.to));
    const handler = other.#handlers.get(purpose);
    if (!this.reaches(other) || handler === undefined) {
      throw new CoterieError("UNREACHABLE", "the member does not answer");
    }
    const [near, far] = channelPair(peer);
    const wire = new Wire(this.#network, near, [this, other]);
    this.#wires.add(wire);
    other.#wires.add(wire);
    handler.handle(wire.carry({ ...far, peer: this.peer }, other, this));
    return wire.carry(near, this, other);
  }
}

/** A connection that delivers in order, and again and again while its ends do not reach each other. */
class Wire {
  readonly #network: JobNetwork;
  readonly #channel: TunnelChannel;
  readonly #ends: readonly [Member, Member];
  #isBroken = false;

  constructor(network: JobNetwork, channel: TunnelChannel, ends: readonly [Member, Member]) {
    this.#network = network;
    this.#channel = channel;
    this.#ends = ends;
  }

  break(): void {
    this.#isBroken = true;
    this.#channel.abort(new CoterieError("UNREACHABLE", "the connection was lost"));
  }

  breakIfCut(): void {
    const [one, other] = this.#ends;
    if (!one.reaches(other)) this.break();
  }

  carry(channel: TunnelChannel, from: Member, to: Member): BulkChannel {
    const waiting: (() => Promise<void>)[] = [];
    const { prng, time } = this.#network;
    const deliver = (delayMs: number): void => {
      time.after(delayMs, () => {
        if (this.#isBroken) return;
        if (!from.reaches(to)) return deliver(resendMs);
        waiting.shift()!().catch(() => undefined); // the other end has closed it
        if (waiting.length > 0) deliver(0);
      });
    };
    const send = async (arrive: () => Promise<void>): Promise<void> => {
      if (this.#isBroken) throw new CoterieError("UNREACHABLE", "the connection was lost");
      if (waiting.push(arrive) === 1) deliver(prng.between(latencyMs.from, latencyMs.to));
    };
    return {
      ...channel,
      write: (bytes: Uint8Array) => send(() => channel.write(bytes)),
      end: () => send(() => channel.end()),
    } as BulkChannel;
  }
}
