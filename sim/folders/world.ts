/** Machines that share a folder. Batches reach every machine on the same side late and in any order. */
import { hash } from "node:crypto";
import { readLocalBlocks } from "../../src/features/files/folders/engine/local-blocks.ts";
import type { BlockSource } from "../../src/features/files/folders/engine/parts.ts";
import type { ScopeDeletions } from "../../src/private-namespaces/scope-deletions.ts";
import { stateHash } from "../../src/state/storage/fingerprints.ts";
import { timestampAt } from "../../src/state/hybrid-clock.ts";
import type { State } from "../../src/state/state.ts";
import { Prng } from "../engine/prng.ts";
import { SimCalls } from "../transport/sim-calls.ts";
import { VirtualTime } from "../engine/virtual-clock.ts";
import { Machine, type MachineOptions, type Running, type Surroundings } from "./machine.ts";
import { hashOf } from "../../src/features/files/folders/model/content.ts";

/** Later than any timestamp, so that none is quarantined. */
const farFutureMs = 2 ** 46;

export class World implements Surroundings {
  readonly time: VirtualTime;
  readonly prng: Prng;
  readonly machines: Machine[] = [];
  readonly calls = new SimCalls((...ends) => {
    const [from, to] = ends.map((peer) => this.machines.find((each) => each.peer === peer)!);
    return from!.side === to!.side ? this.prng.between(1, 40) : undefined;
  });
  /** Machines that do not serve blocks, as on a metered network. */
  readonly silent = new Set<Machine>();
  /** The batches that each machine has, by their hash. */
  readonly #has = new Map<Machine, Map<string, Uint8Array>>();
  #isDelivering = false;
  #isCollecting = false;

  constructor(seed: number) {
    this.prng = new Prng(seed);
    this.time = new VirtualTime(this.prng.fork("time"));
  }

  add(name: string, options: MachineOptions = {}): Machine {
    const machine = new Machine(name, this, options);
    this.machines.push(machine);
    return machine;
  }

  /** A machine that has not joined yet first gets all that its side has, as a private namespace fills. */
  start(machine: Machine): void {
    if (machine.running !== undefined) return;
    const isNew = !this.#has.has(machine);
    this.#has.set(machine, new Map());
    machine.start((state, deletions) => {
      this.shareAll(machine, state);
      if (this.#isCollecting) deletions.start();
      if (!isNew) return;
      this.#greet(machine, deletions);
      for (const [id, bundle] of this.#missing(machine))
        this.#deliver(machine, { state, deletions }, id, bundle);
    });
    this.connectionsChanged();
  }

  /** As `folder leave`: the files stay, and the copy of the namespace goes. `start` joins again. */
  async leave(machine: Machine): Promise<void> {
    await Promise.allSettled([machine.running!.engine.saveJournal()]);
    await machine.stop();
    machine.replaceStore([]);
    this.#has.delete(machine);
  }

  /** From now on, machines collect deletions without waiting for anybody. */
  startCollecting(): void {
    this.#isCollecting = true;
    for (const { running } of this.machines) running?.deletions.start();
    this.#deliverSoon();
  }

  /** A machine offers only what it still has. */
  onCollected(machine: Machine): void {
    this.time.after(0, () => {
      if (machine.running === undefined) return;
      this.#has.set(machine, new Map());
      this.shareAll(machine, machine.running.state);
      this.#deliverSoon();
    });
  }

  reachesWriter(machine: Machine): boolean {
    return this.peersOf(machine).some(({ mayWrite }) => mayWrite);
  }

  hasCaughtUp(machine: Machine): boolean {
    return this.reachesWriter(machine) && this.#hasAll(machine);
  }

  hasHeardAll(machine: Machine): boolean {
    const present = [machine, ...this.peersOf(machine)];
    const writers = this.#has.keys().filter(({ mayWrite }) => mayWrite);
    return writers.every((each) => present.includes(each)) && this.#hasAll(machine);
  }

  #hasAll(machine: Machine): boolean {
    const isAlone = !this.reachesWriter(machine) || !this.#isCollecting;
    const knowsCollected = isAlone || machine.running?.deletions.knowsCollected === true;
    return knowsCollected && this.#missing(machine).length === 0;
  }

  shareAll(machine: Machine, state: State): void {
    for (const { bundle } of state.batchRecordsAfter(0, Infinity)) this.share(machine, bundle);
  }

  readonly share = (machine: Machine, bundle: Uint8Array): void => {
    this.#has.get(machine)!.set(hash("md5", bundle), bundle);
    this.#deliverSoon();
  };

  connectionsChanged(): void {
    for (const { running } of this.machines) running?.engine.onNewSources();
    this.#deliverSoon();
  }

  run(forMs: number): Promise<void> {
    return this.time.runUntil(this.time.nowMs + forMs);
  }

  readonly sourceOf = (machine: Machine): BlockSource => {
    const peers = (): Machine[] => this.peersOf(machine).filter((peer) => !this.silent.has(peer));
    return {
      problem: () => (peers().length > 0 ? undefined : "no member that has it is online"),
      fetch: async (wanted, take, signal) => {
        const { clock } = machine.running!;
        let missing = wanted.map((block) => block.hash);
        for (const peer of peers()) {
          await clock.sleep(this.prng.between(1, 80), signal);
          const { running } = peer;
          if (running === undefined || missing.length === 0) continue;
          const read = readLocalBlocks(
            running,
            missing,
            machine.mayWrite ? "writer" : "reader",
          ).catch(() => []);
          const blocks = await Promise.race([read, clock.sleep(100).then(() => [])]);
          const got = blocks.flatMap((bytes) => (bytes ? { hash: hashOf(bytes), bytes } : []));
          await take(got.filter((block) => missing.includes(block.hash)));
          missing = missing.filter((each) => !got.some((block) => block.hash === each));
        }
      },
    };
  };

  protected peersOf(machine: Machine): Machine[] {
    return this.machines.filter(
      (peer) => peer !== machine && peer.side === machine.side && peer.running !== undefined,
    );
  }

  #missing(machine: Machine): [string, Uint8Array][] {
    const offered = new Map(this.peersOf(machine).flatMap((peer) => [...this.#has.get(peer)!]));
    return [...offered].filter(([id]) => !this.#has.get(machine)!.has(id));
  }

  #deliver(
    machine: Machine,
    to: Pick<Running, "state" | "deletions">,
    id: string,
    bundle: Uint8Array,
  ): void {
    if (machine.store.faults.full) return;
    to.state.ingestSifted([bundle], "peer", farFutureMs, to.deletions.sieve("peer"));
    this.#has.get(machine)!.set(id, bundle);
  }

  #greet(machine: Machine, deletions: ScopeDeletions): void {
    const wallMs = Math.floor(machine.wallMs());
    for (const { peer, running } of this.#isCollecting ? this.peersOf(machine) : [])
      deletions.onHello(peer, running!.deletions.describe(machine.peer, wallMs), wallMs);
  }

  /** Machines with equal states merge their version vectors. */
  #compare(machine: Machine): void {
    const { deletions, engine, state } = machine.running!;
    const wallMs = Math.floor(machine.wallMs());
    const knewCollected = deletions.knowsCollected;
    for (const { peer, running } of this.peersOf(machine)) {
      if (stateHash(running!.state).digest !== stateHash(state).digest) continue;
      const versions = running!.deletions.versionPages().flat();
      const theirs = {
        ...running!.deletions.describe(machine.peer, wallMs),
        versions,
        isWhole: true,
      };
      const compared = {
        batchNumber: deletions.lastBatchNumber,
        stamp: timestampAt(wallMs + 60_000),
      };
      deletions.onEqual(peer, theirs, compared, wallMs);
    }
    if (!knewCollected && deletions.knowsCollected) engine.onNewSources();
  }

  #deliverSoon(): void {
    if (this.#isDelivering) return;
    this.#isDelivering = true;
    this.time.after(this.prng.between(5, 150), () => {
      this.#isDelivering = false;
      for (const machine of this.machines) {
        const { running } = machine;
        if (running !== undefined) this.#greet(machine, running.deletions);
        const missing = running === undefined ? [] : this.#missing(machine);
        for (const [id, bundle] of this.prng.some(missing, 1 + this.prng.below(8))) {
          this.#deliver(machine, running!, id, bundle);
        }
        if (missing.length > 0) this.#deliverSoon();
      }
      for (const machine of this.machines)
        if (machine.running !== undefined) this.#compare(machine);
    });
  }
}
