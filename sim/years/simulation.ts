/**
 * Plays a story (story.ts) with the default periods. Time passes at no cost while all laptops are off. The oracle (oracle.ts) finds
 * what is erased or resurrected, run-oracle.ts what temporary writer ids leave behind, and this file what stays unequal.
 */
import { encodeUtf8 } from "../../src/core/codec.ts";
import { toCoterieError } from "../../src/core/errors.ts";
import { fromHex } from "../../src/core/hex.ts";
import { limits } from "../../src/core/limits.ts";
import { registerEntry } from "../../src/crdt/register.ts";
import { docKeyRef, docType } from "../../src/crdt/text.ts";
import { scopeNamespace } from "../../src/private-namespaces/genesis.ts";
import { archivedDeletion } from "../../src/state/deletions/deletion-archive.ts";
import { oldestDeletions } from "../../src/state/storage/deletions.ts";
import { supersedesEntry } from "../../src/state/merge.ts";
import { isRecoverable } from "../../src/state/deletions/recoverable.ts";
import type { State } from "../../src/state/state.ts";
import { keyRefOf } from "../../src/state/storage/tables.ts";
import { vouchesFor } from "../../src/state/deletions/version-vector.ts";
import type { Write } from "../../src/state/write.ts";
import { ranks } from "../../src/trust/statement.ts";
import { decide } from "../actors/decisions.ts";
import { type Recorder, subjectName, type Written } from "../machine/recorded-state.ts";
import { type Process, SimNode } from "../machine/sim-node.ts";
import type { Outcome, SimulationOptions } from "../simulation.ts";
import { foundingGrant, grantTo, nodeIdentity } from "../trust.ts";
import { namespaceOf, requestsOf } from "../workload.ts";
import { World } from "../world.ts";
import { holdersAmong, membersAmong, privateDifference, publicDifference } from "./differences.ts";
import { Laptop } from "./laptop.ts";
import { counterSizes } from "./offline-starts.ts";
import { type AllWrites, DiskOracle } from "./oracle.ts";
import { heldBy, PrivateNamespace } from "./private-namespace.ts";
import { RunOracle } from "./run-oracle.ts";
import { realSizes, withSizes } from "./sizes.ts";
import { type Act, dayMs, isCalm, type Meeting, owner, type Story, type Visit } from "./story.ts";
import { eventOfCase } from "./verdict-cases.ts";

/** Connected members must be equal within this time. */
const equalMsMax = 60_000;
const lookEveryMs = 500;

/** Longer than any story, so that nothing is collected before the upgrade. */
const endlessGraceMs = 3_650 * dayMs;

export function playStory(story: Story, options: SimulationOptions = {}): Promise<Outcome> {
  return withSizes(story.sizes, () => new YearsSimulation(story, options).run());
}

class YearsSimulation extends World<Outcome> {
  readonly #story: Story;
  readonly #laptops: Laptop[];
  readonly #private: PrivateNamespace | undefined;
  readonly #runs: RunOracle;
  #release: "earlier" | "current";
  /** A false claim spreads, so only the first is reported. */
  #hasFalseClaim = false;
  #acknowledged = 0;
  #slowestMs = 0;
  #lastValue = 0;

  constructor(story: Story, { print }: SimulationOptions) {
    super(story.seed, print);
    const { isPrivate } = story;
    this.#story = story;
    this.#release = story.upgradeAtMs > 0 ? "earlier" : "current";
    const internet = { wires: this.wires, listening: new Map() };
    const report = (violation: string): void => this.report(violation);
    // The oracle watches the stores, so this only counts.
    const recorder: Recorder = {
      nowMs: () => this.time.nowMs,
      wrote: (node, _, entries) => {
        const { userKeys } = this.#laptops[node]!.oracle;
        const own = entries.filter(({ subject, entry }) => {
          return entry.body === undefined && !userKeys.has(subjectName(subject));
        });
        if (!isPrivate) this.count("deletions signed again", own.length);
      },
      moved: () => {},
      repeatsDeletion: ({ entry }) => entry.body === undefined,
      violation: report,
    };
    const allWrites: AllWrites = { ofUsers: new Map(), originals: new Map() };
    this.#runs = new RunOracle({ allWrites, report, count: this.count.bind(this) });
    const issuer = { identity: nodeIdentity(owner), proof: foundingGrant(owner) };
    this.#laptops = Array.from({ length: this.#story.laptops }, (_, index) => {
      const prng = this.prng.fork(`laptop ${index}`);
      const node = new SimNode({
        index,
        identity: nodeIdentity(index),
        internet,
        prng,
        connectionsWanted: 20,
        disk: { flushesEarly: false },
        recorder,
        version: "0.6.0",
        banned: () => report(`n${index} banned a member`),
        gracePeriodMs: () => (this.#release === "earlier" ? endlessGraceMs : limits.gracePeriodMs),
        grant: index === owner ? issuer.proof : grantTo(index, ranks.member, issuer),
        quotaBytes: this.#story.quotaBytes,
      });
      return new Laptop({ node, time: this.time, prng: prng.fork("mishaps"), report, allWrites });
    });
    if (isPrivate)
      this.#private = new PrivateNamespace(story, this.#laptops, this.count.bind(this));
    const peers = this.#laptops.map(({ node }) => node.peer);
    for (const laptop of this.#laptops) {
      const { node } = laptop;
      node.peers = peers.filter((peer) => peer !== node.peer);
      node.onStart = (process) =>
        this.#private ? this.#private.watch(laptop) : laptop.watchPublicState(process);
      node.onTrace = ({ verdictCase, namespace }) => {
        const isUsersData = !isPrivate || namespace === scopeNamespace;
        if (typeof verdictCase === "string" && isUsersData) this.count(eventOfCase(verdictCase));
      };
      laptop.oracle.mayReturn = (value, deletions) => this.#mayReturn(laptop, value, deletions);
    }
  }

  /** The state that has the users' data, if the laptop is on and has one. */
  #stateOf({ node }: Laptop): State | undefined {
    return this.#private ? heldBy(node)?.current.state : node.process?.state;
  }

  /** An archive of the real size never overflows in a story, so it excuses nothing. */
  #mayReturn(laptop: Laptop, value: Written, deletions: readonly Written[]): boolean {
    const archived = archivedDeletion(this.#stateOf(laptop)!.signed, value.subject);
    const isArchived =
      archived && supersedesEntry(archived, { ...value, hash: fromHex(value.hash) });
    const isSmall = this.#story.sizes.archive < realSizes.archive;
    if (isSmall && !isArchived) this.count("returned beyond the archive");
    else if (this.#private?.cannotProve(laptop, deletions)) this.count("returned to a reader");
    else return false;
    return true;
  }

  #oraclesOn(): DiskOracle[] {
    const running = this.#laptops.filter(({ node }) => node.process !== undefined);
    for (const laptop of running) this.#private?.watch(laptop);
    return running.map(({ oracle }) => oracle);
  }

  /** Finds a false claim when it is made, without the rare meeting that would turn it into an erasure. */
  #checkVouching(): void {
    const present = this.#oraclesOn();
    for (const laptop of this.#release === "current" ? this.#laptops : []) {
      const state = this.#stateOf(laptop);
      if (state === undefined || this.#hasFalseClaim) continue;
      const lacked = laptop.oracle.checkVouching(
        (value) =>
          isRecoverable({ ...value.subject, entry: value.entry }) &&
          vouchesFor(state.signed, value),
        present,
      );
      if (lacked === undefined) continue;
      this.#hasFalseClaim = true;
      this.report(`vouches falsely: ${laptop.node.name} for ${subjectName(lacked.subject)}`);
    }
  }

  #upgrade(): void {
    if (this.#release === "current") return;
    this.#release = "current";
    for (const laptop of this.#laptops) laptop.prepareUpgrade();
    this.count("upgraded");
  }

  protected async play(): Promise<Outcome> {
    if (this.#private) await this.#createPrivate(this.#private);
    for (const meeting of this.#story.meetings) {
      await this.time.runUntil(meeting.atMs);
      if (meeting.atMs >= this.#story.upgradeAtMs) this.#upgrade();
      await this.#meet(meeting);
    }
    this.#upgrade();
    await this.#reunite();
    for (const { node } of this.#laptops) this.count("values saved and dropped", node.saved.size);
    if (isCalm(this.#story)) this.#checkOnlyMerged();
    const facts = { acknowledged: this.#acknowledged, happened: this.happened };
    return { ...this.finish(), ...facts, agreedMs: this.#slowestMs };
  }

  async #createPrivate(namespace: PrivateNamespace): Promise<void> {
    const founders = this.#laptops.slice(0, 2);
    for (const { node } of founders) node.start();
    await this.pass(3_000);
    await this.#during(namespace.create(this.#laptops[owner]!));
    await this.#untilEqual(founders);
    await this.#part(founders, () => false);
  }

  /** The later defences must not hide that deletions were collected too early. */
  #checkOnlyMerged(): void {
    this.count("calm stories");
    for (const event of ["values saved and dropped", "deletions signed again"])
      if ((this.happened[event] ?? 0) > 0) this.report(`collected early: ${event}`);
  }

  async #meet({ visits, cutShortMs, lingerMs }: Meeting): Promise<void> {
    const present = visits.map(({ laptop }) => this.#laptops[laptop]!);
    this.count(present.length === 1 ? "on alone" : "meetings");
    this.trace.note(this.time.nowMs, `meeting on day ${(this.time.nowMs / dayMs).toFixed(1)}`);
    for (const visit of visits) await this.#arrive(visit);
    for (const { laptop, late } of visits) await this.#perform(this.#laptops[laptop]!, late);
    if (cutShortMs === undefined) {
      await this.#untilEqual(present);
      await this.pass(lingerMs);
    } else {
      this.count("meetings cut short");
      await this.pass(cutShortMs);
    }
    await this.#part(present, (index) => visits[index]!.isKilled);
  }

  async #arrive({ laptop: index, ...visit }: Visit): Promise<void> {
    const laptop = this.#laptops[index]!;
    const { node, offAtMs } = laptop;
    const { mishap, clockSetAfterMs } = visit;
    await this.pass(visit.startsAfterMs);
    if (mishap !== undefined && laptop.suffer(mishap)) {
      node.note(`is ${mishap.kind}`);
      this.count(mishap.kind);
    }
    node.skewMs = 0;
    if (offAtMs === undefined) this.count("joined");
    else if (node.wallMs() - offAtMs > limits.gracePeriodMs) this.count("off for over 30 days");
    if (offAtMs !== undefined && clockSetAfterMs !== undefined) {
      node.skewMs = offAtMs - node.wallMs();
      node.note("has a clock that stood still");
      this.count("clock stood still");
    }
    node.start();
    node.process!.clock.after(clockSetAfterMs ?? 0, () => (node.skewMs = 0));
    this.#checkVouching();
    await this.#perform(laptop, visit.early);
  }

  async #part(present: readonly Laptop[], isKilled: (index: number) => boolean): Promise<void> {
    this.#checkVouching();
    for (const laptop of present) {
      const state = this.#stateOf(laptop);
      if (state !== undefined) this.#runs.checkRows(laptop.node.name, state);
    }
    for (const [index, laptop] of present.entries())
      await this.#during(laptop.switchOff(isKilled(index)));
    DiskOracle.meet(present.map(({ oracle }) => oracle));
  }

  /** In the end all are members and meet. After another grace period they meet again, and must collect all deletions. */
  async #reunite(): Promise<void> {
    const all = this.#laptops;
    const readmissions = all.slice(1).flatMap(({ node: { index: subject } }): Act[] => [
      { kind: "readmit member", subject },
      {
        kind: "set access",
        subject,
        access: this.#story.readers.includes(subject) ? "read" : "write",
      },
    ]);
    for (const isLast of [false, true]) {
      await this.pass(limits.gracePeriodMs + 2 * dayMs);
      for (const { node } of all) {
        node.skewMs = 0;
        node.start();
      }
      await this.#untilEqual(all);
      // An owner whose disk was put back learns of its own removals only from the others.
      for (let round = 0; round < (isLast ? 0 : 2); round++) {
        await this.pass(limits.syncIntervalMs);
        await this.#perform(all[owner]!, readmissions);
      }
      await this.#untilEqual(all);
      if (isLast && !this.#private) {
        const { entries, bytes } = counterSizes(all[owner]!.node.process!.state);
        this.count("entries of counters in the end", entries);
        this.count("bytes of counters in the end", bytes);
      }
      if (isLast) await this.#until("uncollected", 3 * equalMsMax, () => this.#uncollected());
      else await this.pass(2 * limits.syncIntervalMs);
      await this.#part(all, () => false);
    }
  }

  #uncollected(): string | undefined {
    const holders = this.#laptops.filter(({ node }) => {
      const store = this.#private ? heldBy(node)!.current.store : node.process!.store;
      return oldestDeletions(store, 1).length > 0;
    });
    return holders[0] && `${holders[0].node.name} keeps deletions that all have seen`;
  }

  async #untilEqual(present: readonly Laptop[]): Promise<void> {
    await this.time.runUntil(this.time.nowMs + equalMsMax, () => {
      return present.every(({ node }) => node.skewMs === 0);
    });
    const pairs = this.#private ? holdersAmong : membersAmong;
    let tookMs = await this.#until("unequal", equalMsMax, () => publicDifference(present));
    if (tookMs !== undefined && this.#private) {
      for (const laptop of present) {
        if (laptop.node.index === owner) await this.#during(this.#private.mend(laptop));
        await this.#during(this.#private.join(laptop));
      }
      const difference = (): string | undefined =>
        publicDifference(present) ?? privateDifference(present);
      tookMs = await this.#until("unequal", equalMsMax, difference);
    }
    this.#checkVouching();
    if (tookMs === undefined) return;
    this.#slowestMs = Math.max(this.#slowestMs, tookMs);
    for (const [one, other] of pairs(present)) {
      one.oracle.checkDeleted(one.oracle.live, other.oracle);
      other.oracle.checkDeleted(other.oracle.live, one.oracle);
    }
  }

  /** Returns how long the problem lasted, or reports it. */
  async #until(
    kind: string,
    withinMs: number,
    problem: () => string | undefined,
  ): Promise<number | undefined> {
    for (let waitedMs = 0; waitedMs < withinMs; waitedMs += lookEveryMs) {
      if (problem() === undefined) return waitedMs;
      await this.pass(lookEveryMs);
    }
    this.report(`${kind}: ${problem()}`);
    return undefined;
  }

  async #perform(laptop: Laptop, acts: readonly Act[]): Promise<void> {
    for (const act of acts) {
      laptop.node.note(`is told: ${JSON.stringify(act)}`);
      await this.#during(this.#act(laptop, laptop.node.process!, act));
      this.#checkVouching();
    }
  }

  async #act(laptop: Laptop, process: Process, act: Act): Promise<void> {
    const { index: node } = laptop.node;
    const value = ++this.#lastValue;
    if (act.kind === "backup") {
      laptop.backUp(process);
      this.count("backed up");
    } else if (act.kind === "snapshot") {
      DiskOracle.meet(this.#oraclesOn());
      laptop.takeSnapshot();
      this.count("copied while running");
    } else if (act.kind === "set access") {
      await this.#private?.setAccess(laptop, this.#laptops[act.subject]!, act.access);
    } else if (act.kind === "step clock") {
      const { clock } = process;
      const stepped = {
        wallMs: () => clock.wallMs() + 10_000,
        monotonicMs: () => clock.monotonicMs(),
      };
      for (const each of [clock, stepped, clock])
        this.#stateOf(laptop)?.author.runWriter.checkClock(each);
    } else if (act.kind === "doc compact") {
      const state = this.#stateOf(laptop);
      const keyRef = docKeyRef(this.#private ? scopeNamespace : "default", `d${act.key}`);
      for (const checkpoint of state ? await this.#runs.read(state, process.clock, keyRef) : []) {
        await this.#write(laptop, keyRef.namespace, [checkpoint]);
        this.count(act.kind);
      }
    } else if ("subject" in act) {
      const nodes = this.#laptops.map((each) => each.node);
      const isMember = (): boolean => process.admission.roster.isMember(nodes[act.subject]!.peer);
      const wasMember = isMember();
      const kind = act.kind === "remove member" ? "remove" : "readmit";
      await decide(nodes, { atMs: 0, node, kind, subject: act.subject }, this.model);
      if (isMember() !== wasMember) this.count(wasMember ? "removed" : "readmitted");
    } else if ("keys" in act) {
      const text = { kind: "text", bytes: encodeUtf8(`v${value}`) } as const;
      const body = act.kind === "bulk put" ? text : undefined;
      const writes = act.keys.map((key) => registerEntry(`b${key}`, body));
      await this.#write(laptop, this.#private ? scopeNamespace : "default", writes);
      this.count(act.kind);
    } else {
      const operation = { ...act, atMs: 0, node, value };
      const namespace = this.#private ? scopeNamespace : namespaceOf(operation);
      const state = this.#stateOf(laptop);
      if (state && act.kind === "edit")
        await this.#runs.read(state, process.clock, docKeyRef(namespace, `d${act.key}`));
      for (const { writes } of state ? requestsOf(operation, state, () => {}, namespace) : [])
        await this.#write(laptop, namespace, writes);
      this.count(act.kind);
    }
  }

  async #write(laptop: Laptop, namespace: string, writes: readonly Write[]): Promise<void> {
    const { node, oracle } = laptop;
    for (const write of writes) oracle.userKeys.add(subjectName(keyRefOf(namespace, write)));
    const state = writes.some(({ type }) => type !== docType) ? this.#stateOf(laptop) : undefined;
    try {
      if (this.#private === undefined) await node.process!.node.write(namespace, writes);
      else if (!(await this.#private.write(laptop, writes))) return this.count("no ready copy");
      this.#acknowledged++;
    } catch (error) {
      if (toCoterieError(error).code !== "STATE_QUOTA") throw error;
      this.count("refused at the quota");
    } finally {
      oracle.userKeys.clear();
      if (state) this.#runs.onKeyWrite(state);
    }
  }

  /** Lets time pass until the work is done. */
  #during(work: Promise<void>): Promise<void> {
    return this.runUntilDone(work, equalMsMax, "stuck: a write or a stop did not end");
  }
}
