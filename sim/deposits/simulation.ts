/**
 * The even seeds of `--copies`: rounds of deposited puts, in which a fault strikes between any two events. The first round has no fault,
 * and must need neither the fallback nor a redemption. In the last, the author is destroyed before its batch has left it.
 */
import { encodeUtf8 } from "../../src/core/codec.ts";
import { registerEntry } from "../../src/crdt/register.ts";
import { depositLimits, durabilityLimits } from "../../src/durability/limits.ts";
import { stateHash } from "../../src/state/fingerprints.ts";
import { stateLimits } from "../../src/state/limits.ts";
import { decide } from "../decisions.ts";
import { cutLinks } from "../link-faults.ts";
import { createNodes } from "../scopes/nodes.ts";
import { pairsAround } from "../scopes/plan.ts";
import type { SimNode } from "../sim-node.ts";
import type { Outcome, SimulationOptions } from "../simulation.ts";
import { owners } from "../trust.ts";
import { World } from "../world.ts";
import { DepositHosts, depositOutcomes, putWithCopies } from "./hosts.ts";
import { DepositOracle } from "./oracle.ts";

const rounds = 8;
const settleMsMax = 120_000;
const watchPauseMsMax = 3_000;
const historyLimits = { ageMs: 86_400_000, bytes: 2 ** 24 };
const shapes = ["lone", "concurrent", "run", "rivals"] as const;
const faults = [
  "none",
  "kill",
  "power cut",
  "power cut",
  "stop",
  "rollback",
  "full disk",
  "stalled disk",
  "cut",
  "removal",
] as const;

type Workload = {
  readonly shape: (typeof shapes)[number];
  readonly copies: number;
  /** The chance that the holders read a put at its reply. */
  readonly readChance: number;
};

export const isDepositSeed = (seed: number): boolean => seed % 2 === 0;

export function simulateDeposits(seed: number, options: SimulationOptions = {}): Promise<Outcome> {
  return new DepositSimulation(seed, options).run();
}

class DepositSimulation extends World<Outcome> {
  readonly #nodes: SimNode[];
  readonly #hosts = new DepositHosts(this.wires);
  readonly #oracle = new DepositOracle(this.model);
  readonly #watchChecks = new Map<SimNode, () => void>();
  #lastValue = 0;

  constructor(seed: number, { print, flushesEarly = false }: SimulationOptions) {
    super(seed, print, 1); // Only on a fast network do puts with copies form a run.
    const { prng } = this;
    const options = { nodes: prng.pick([2, 3, 3, 4]), connectionsWanted: 3, flushesEarly };
    this.#nodes = createNodes(this.wires, this.model, prng, { ...options, historyLimits });
    this.#hosts.onSent = (bundle) => this.#oracle.onSent(bundle);
    const skewMsMax = prng.pick([1, 50, 1_500]);
    for (const node of this.#nodes) {
      node.skewMs = prng.below(skewMsMax);
      node.onStart = () => {
        this.#hosts.start(node);
        this.#watchChecks.set(node, this.#oracle.watch(node, prng.pick([0, 20, watchPauseMsMax])));
      };
    }
  }

  protected async play(): Promise<Outcome> {
    for (const node of this.#nodes) node.start();
    await this.#settle(this.#nodes);
    await this.#calmRound();
    for (let round = 0; round < rounds; round++) await this.#faultyRound();
    const agreedMs = await this.#loseAuthor();
    for (const each of depositOutcomes) this.count(`deposits ${each}`, this.#hosts.deposits(each));
    this.count("open batches", this.#hosts.total("write.sealed"));
    const { confirmed } = this.#oracle;
    const facts = { acknowledged: confirmed, syncs: confirmed, happened: this.happened };
    return { ...this.finish(), ...facts, agreedMs };
  }

  async #calmRound(): Promise<void> {
    const shape = this.prng.pick(["lone", "concurrent", "run"] as const);
    await this.#expectDeposits(this.prng.pick(this.#nodes), shape);
    await this.#settle(this.#nodes);
    if (this.#hosts.deposits("redeemed") > 0) this.report("wasted: redeemed without any fault");
  }

  async #faultyRound(): Promise<void> {
    const { prng, time } = this;
    const author = prng.pick(this.#nodes);
    const others = this.#othersThan(author);
    const victims = prng.pick([[author], [prng.pick(others)], others, this.#nodes]);
    const fault = prng.pick(faults);
    const strikes = victims.map((victim) => this.#prepare(fault, victim));
    const shape = prng.pick(shapes);
    const copies = 1 + prng.below(Math.min(2, others.length));
    author.note(`puts: ${shape}, with ${copies} copies`);
    if (prng.chance(0.5)) this.#hosts.loseGossipOf(author);
    void this.#work(author, { shape, copies, readChance: prng.pick([0, 0, 0.2, 1]) });

    // Some faults wait for the holder's first look at its deposits, or for their redemption.
    await this.pass(prng.pick([0, 0, 0, 0, depositLimits.sweepMs, depositLimits.redeemMs]));
    const lastEvent = time.events + prng.below(shape === "run" ? 200 : prng.pick([12, 40]));
    await time.runUntil(time.nowMs + 200, () => time.events >= lastEvent);
    this.trace.note(time.nowMs, `fault: ${fault} of ${victims.map(({ name }) => name).join()}`);
    this.count(`fault: ${fault}`);
    const repairs = strikes.map((strike) => strike());
    // Deposits assume that a machine takes this long to restart. A process needs no time.
    const downMs = fault === "kill" ? 0 : stateLimits.depositLeadMsMax;
    for (const forMs of [0, 20, 200, downMs]) {
      await this.pass(forMs);
      for (const node of this.#nodes) this.#oracle.checkDisk(node);
    }
    for (const repair of repairs) repair();
    this.wires.heal();
    await this.#settle(this.#nodes);
  }

  /** Returns a function that causes the fault, and in turn returns what ends it. */
  #prepare(fault: (typeof faults)[number], node: SimNode): () => () => void {
    if (fault !== "rollback") return () => this.#injure(fault, node);
    const image = [...node.disk.rows()];
    const { confirmed } = this.#oracle;
    return () => {
      this.model.onRolledBack(node.process!.state.writer);
      node.crash("power cut");
      node.disk.replaceRows(image);
      this.#oracle.onDiskLost(node, confirmed);
      return () => node.start();
    };
  }

  #injure(fault: Exclude<(typeof faults)[number], "rollback">, node: SimNode): () => void {
    const { disk, index } = node;
    const nodes = this.#nodes;
    if (fault === "cut") {
      const pairs = pairsAround([index], nodes.length);
      return cutLinks(this.wires, nodes, { kind: fault, atMs: 0, forMs: 0, pairs, shape: "" });
    }
    if (fault === "removal" && index >= owners) {
      const decision = { atMs: 0, node: 0, subject: index };
      void decide(nodes, { ...decision, kind: "remove" }, this.model);
      return () => void decide(nodes, { ...decision, kind: "readmit" }, this.model);
    }
    const { clock } = node.process!;
    if (fault === "kill" || fault === "power cut") node.crash(fault);
    if (fault === "stop") void node.stop().then(() => clock.end());
    disk.hasOnlyHeadroom = fault === "full disk";
    disk.isStalled = fault === "stalled disk";
    return () => {
      disk.hasOnlyHeadroom = false;
      disk.isStalled = false;
      node.start();
    };
  }

  /** Resolves with how long the others took to agree on its puts. */
  async #loseAuthor(): Promise<number | undefined> {
    await this.pass(durabilityLimits.failureMs); // By then, no holder is passed over any more.
    const author = this.prng.pick(this.#nodes);
    const survivors = this.#othersThan(author);
    this.#hosts.loseGossipOf(author);
    await this.#expectDeposits(author, this.prng.pick(["lone", "concurrent", "run"] as const));
    author.crash("power cut");
    this.#oracle.onDiskLost(author);
    for (const node of survivors) if (this.prng.chance(0.5)) node.crash("power cut");
    for (const node of survivors) node.start();
    return this.#settle(survivors);
  }

  /** The fallback must not hide that deposits do not work. */
  async #expectDeposits(author: SimNode, shape: Workload["shape"]): Promise<void> {
    const undeposited = (): number => this.#lastValue - this.#hosts.deposits("confirmed");
    const before = undeposited();
    const work = this.#work(author, { shape, copies: 1, readChance: 0 });
    await this.runUntilDone(work, settleMsMax, "stuck: a put did not end");
    if (undeposited() > before) this.report("fell back: a put was not deposited without any fault");
  }

  async #work(author: SimNode, workload: Workload): Promise<void> {
    const { prng } = this;
    const { shape } = workload;
    // Most puts have keys of their own, so that no successor hides a loss.
    const put = (): Promise<void> =>
      this.#put(author, prng.chance(0.25) ? "shared" : `k${this.#lastValue}`, workload);
    const soon = ({ process }: SimNode): Promise<void> =>
      process!.clock.sleep(prng.pick([0, 0, 1, 5]));
    for (const { disk } of this.#nodes) disk.fastUntilMs = shape === "run" ? Infinity : 0;
    if (shape === "lone") await put();
    else if (shape === "run") for (let left = 10; left > 0; left--) await put();
    else if (shape === "concurrent")
      await Promise.all(Array.from({ length: 5 }, () => soon(author).then(put)));
    else
      for (const rival of this.#nodes)
        void soon(rival).then(async () => {
          if (rival === author || prng.chance(0.7)) await this.#put(rival, "shared", workload);
          else await putWithCopies(rival.process!, registerEntry("shared", undefined), 1);
        });
  }

  async #put(author: SimNode, key: string, { copies, readChance }: Workload): Promise<void> {
    const { process } = author;
    if (process === undefined) return;
    const entry = registerEntry(key, { kind: "text", bytes: encodeUtf8(`v${++this.#lastValue}`) });
    const images = this.#nodes.map(({ disk }) => disk.replacements);
    const stamp = await putWithCopies(process, entry, copies);
    if (stamp === undefined) return;
    author.note(`has confirmed ${key} at ${stamp.toString(16)}`);
    const members = this.#othersThan(author).filter(({ peer }) =>
      process.admission.roster.isMember(peer),
    );
    // An answer can still be on its way when its sender is rolled back.
    const rolledBack = members.filter(({ disk, index }) => disk.replacements > images[index]!);
    const put = this.#oracle.onReply({ entry, stamp }, copies - rolledBack.length, members);
    if (this.prng.chance(readChance))
      for (const node of put.holders) this.#oracle.checkRead(node, put);
  }

  /** Waits until the nodes agree on all confirmed puts, and take deposits again. Resolves with the time that they took to agree. */
  async #settle(nodes: readonly SimNode[]): Promise<number | undefined> {
    const agreedMs = await this.#untilAgreed(nodes);
    if (agreedMs === undefined) return undefined;
    await this.pass(depositLimits.redeemMs + depositLimits.pauseMs);
    await this.#untilAgreed(nodes); // A put that was never confirmed may have been redeemed since.
    await this.pass(watchPauseMsMax + 100);
    for (const node of nodes) {
      if (node.process!.state.deposits.all.length > 0)
        this.report(`kept: a deposit on ${node.name}`);
      this.#oracle.checkDisk(node);
      this.#oracle.checkHistory(node);
      this.#watchChecks.get(node)!();
    }
    return agreedMs;
  }

  async #untilAgreed(nodes: readonly SimNode[]): Promise<number | undefined> {
    const problem = (): string | undefined => {
      const digests = new Set(nodes.map(({ process }) => stateHash(process!.state).digest));
      return digests.size > 1 ? "the digests differ" : this.#oracle.missingOn(nodes[0]!);
    };
    for (let waitedMs = 0; waitedMs < settleMsMax; waitedMs += 1_000) {
      if (problem() === undefined) return waitedMs;
      await this.pass(1_000);
      for (const node of nodes) this.#oracle.checkDisk(node);
    }
    this.report(`no agreement: ${problem()}`);
    return undefined;
  }

  #othersThan(node: SimNode): SimNode[] {
    return this.#nodes.filter((other) => other !== node);
  }
}
