/**
 * One run of `coterie sync` over the public state, a private namespace and a sharded one, under writes and faults. At each success, the
 * others' disks must have all that the node had at the call, even after the worst power cut. In the end that happens for real: a node
 * that has synced is destroyed, the others lose their power, and they must converge on all that it had.
 *
 * With `copies`, single writes wait for their copies instead, and the same must hold for them.
 */
import { toCoterieError } from "../../src/core/errors.ts";
import type { SyncGoal } from "../../src/durability/data-sync.ts";
import { scopeDataId, scopeDataSets } from "../../src/durability/scope-data.ts";
import type { SyncProgress } from "../../src/durability/sync-run.ts";
import { scopeNamespace } from "../../src/private-namespaces/genesis.ts";
import { rulePrefix } from "../../src/private-namespaces/policy.ts";
import { cutLinks, shapeLinks } from "../actors/link-faults.ts";
import type { OperationKind } from "../plan.ts";
import { createNodes } from "../scopes/nodes.ts";
import { pairsAround } from "../scopes/plan.ts";
import { SimCalls } from "../transport/sim-calls.ts";
import type { SimNode } from "../machine/sim-node.ts";
import type { Outcome, SimulationOptions } from "../simulation.ts";
import { refusals, requestsOf } from "../workload.ts";
import { World } from "../world.ts";
import { keyWrites, writeKey } from "./copies.ts";
import { firstMissing, type Holdings, holdingsOf, publicState } from "./holdings.ts";

const activeMs = 8_000;
const settleMsMax = 120_000;
const faults = ["cut", "cut", "slow link", "kill", "power cut", "full disk", "drain"] as const;
const writes: readonly OperationKind[] = [
  "put",
  "put",
  "large",
  "delete",
  "multi",
  "count",
  "uncount",
  "append",
  "set field",
];

export function simulateSync(seed: number, options: SimulationOptions = {}): Promise<Outcome> {
  return new SyncSimulation(seed, options).run();
}

class SyncSimulation extends World<Outcome> {
  readonly #nodes: SimNode[];
  readonly #command: "sync" | "put --copies";
  #acknowledged = 0;
  #syncs = 0;

  constructor(seed: number, { print, flushesEarly = false, copies }: SimulationOptions) {
    super(seed, print);
    this.#command = copies ? "put --copies" : "sync";
    const { prng, wires } = this;
    const options = { nodes: prng.pick([2, 3, 3, 4]), connectionsWanted: 3, flushesEarly };
    this.#nodes = createNodes(wires, this.model, prng, options);
    const calls = new SimCalls((from, to) => {
      const way = wires.direction(from, to);
      return way.blocks > 0 || prng.chance(way.resets) ? undefined : wires.latency(way);
    });
    for (const machine of this.#nodes) {
      machine.skewMs = prng.below(2_000);
      machine.onStart = ({ clock, node }) => {
        const dataSets = () => [node.publicData, ...scopeDataSets(node.scopes, clock)];
        const answerers = () => [node.deliveries];
        node.durability.start({ ...calls.of(machine.peer, clock), dataSets, answerers });
      };
    }
  }

  protected async play(): Promise<Outcome> {
    const { prng, time } = this;
    await this.#form();
    const endMs = time.nowMs + activeMs;
    const sometime = (count: number, act: (node: SimNode) => void): void => {
      for (let left = count; left > 0; left--)
        time.after(prng.between(0, activeMs), () => act(prng.pick(this.#nodes)));
    };
    sometime(1 + prng.below(4), (node) =>
      time.at(prng.between(time.nowMs, endMs), this.#injure(node)),
    );
    sometime(6, (node) => void this.#runCommand(node, this.#drawGoal(node), 4_000));
    await time.runUntil(endMs + 1);
    const agreedMs = await this.#destroyOne();
    return { ...this.finish(), agreedMs, acknowledged: this.#acknowledged, syncs: this.#syncs };
  }

  /** The last node only reads the private namespace. */
  async #form(): Promise<void> {
    for (const node of this.#nodes) node.start();
    await this.time.runUntil(500);
    const [first, ...others] = this.#nodes.map(({ process }) => process!.node.scopes);
    const rule = (who: string, access: string) => ({ name: rulePrefix + who, fields: { access } });
    void first!
      .create("private", [rule("all", "write"), rule(others.at(-1)!.self, "read")])
      .then((policy) => Promise.all(others.map((scopes) => scopes.join(policy))));
    void first!.create("sharded", [rule("all", "write"), { name: "copies", fields: { count: 2 } }]);
    await this.time.runUntil(this.prng.between(1_000, 4_000));
  }

  #drawGoal(node: SimNode): SyncGoal {
    const other = this.prng.pick(this.#othersThan(node)).peer;
    return {
      copies: this.prng.chance(0.15) ? 2 : 1,
      members: this.prng.pick([[], [], [other], "all"]),
    };
  }

  #othersThan(node: SimNode): SimNode[] {
    return this.#nodes.filter((other) => other !== node);
  }

  /** Returns what ends the fault. */
  #injure(node: SimNode): () => void {
    const [kind, nodes] = [this.prng.pick(faults), this.#nodes];
    node.note(`fault: ${kind}`);
    const link = { atMs: 0, forMs: 0, pairs: pairsAround([node.index], nodes.length) };
    const disks = [node.disk, ...node.scopeStores.disks.map(({ disk }) => disk)];
    const setFull = (full: boolean): void => disks.forEach((disk) => (disk.faults.full = full));
    if (kind === "cut") return cutLinks(this.wires, nodes, { ...link, kind, shape: "" });
    if (kind === "slow link") {
      const shape = { delayMs: 100, jitterMs: 200, resets: 0.005, drops: 0.7, duplicates: 0 };
      return shapeLinks(this.wires, nodes, { ...link, kind: "link", ...shape });
    }
    if (kind === "full disk") setFull(true);
    else if (kind === "drain") void this.#setDraining(node, true);
    else node.crash(kind);
    return () => {
      setFull(false);
      node.start();
    };
  }

  #setDraining({ process }: SimNode, on: boolean): Promise<void> {
    return this.#unlessRefused(async () => process?.node.scopes.placer.setDraining(on));
  }

  async #unlessRefused<T>(work: () => Promise<T>): Promise<T | undefined> {
    return await work().catch((error: unknown) => {
      if (!isRefusal(error)) throw error;
      return undefined;
    });
  }

  /** Returns a function that writes one key, again and again. */
  #drawWriter(machine: SimNode): () => Promise<void> {
    const [kind, key, place] = [this.prng.pick(writes), this.prng.below(2), this.prng.below(3)];
    return () =>
      this.#unlessRefused(async () => {
        const { process, index } = machine;
        if (process === undefined) return;
        const held = process.node.scopes.held().filter(({ access }) => access === "write")[place];
        const { node, state } = held?.serve() ?? process;
        const operation = { atMs: 0, node: index, kind, key, value: this.#acknowledged };
        const [request] = requestsOf(operation, state, () => undefined);
        await node.write(held === undefined ? "default" : scopeNamespace, request!.writes);
        this.#acknowledged++;
      });
  }

  #runCommand(node: SimNode, goal: SyncGoal, timeoutMs: number): Promise<Holdings | undefined> {
    if (this.#command === "sync") return this.#syncAmidWrites(node, goal, timeoutMs);
    return this.#putAmidWrites(node, goal.copies, timeoutMs);
  }

  /** Others write the same key meanwhile. Resolves with the write, if it has succeeded. */
  async #putAmidWrites(
    node: SimNode,
    copies: number,
    timeoutMs: number,
  ): Promise<Holdings | undefined> {
    const prng = this.prng;
    const scopes = node.process?.node.scopes.held().map(({ id }) => id) ?? [];
    const target = {
      scope: prng.pick([publicState, ...scopes]),
      key: prng.below(2),
      copies,
      timeoutMs,
    };
    const put = async (writer: SimNode): Promise<Holdings | undefined> => {
      const write = { ...target, kind: prng.pick(keyWrites), value: this.#acknowledged++ };
      const written = await writeKey(writer, write);
      if (written === undefined) return undefined;
      this.#syncs++;
      this.#checkSent(writer, { copies, members: [] }, written);
      return written;
    };
    for (const withinMs of [0, 10, 300]) {
      const rival = prng.pick([node, ...this.#nodes]);
      this.time.after(prng.between(0, withinMs), () => void this.#unlessRefused(() => put(rival)));
    }
    // A copy that is filling or leaving refuses the write, as a full disk does.
    return put(node).catch((error: unknown) => {
      if (!isRefusal(error)) throw error;
      target.scope = publicState;
      return this.#unlessRefused(() => put(node));
    });
  }

  /** The value that it has just written is overwritten meanwhile. Resolves with what it had, if it has succeeded. */
  async #syncAmidWrites(
    node: SimNode,
    goal: SyncGoal,
    timeoutMs: number,
  ): Promise<Holdings | undefined> {
    const write = this.#drawWriter(node);
    void this.#drawWriter(this.prng.pick(this.#nodes))();
    await write();
    if (node.process === undefined) return undefined;
    for (const withinMs of [10, 300])
      if (this.prng.chance(0.5))
        this.time.after(this.prng.between(0, withinMs), () => void write());
    const had = holdingsOf(node, "all");
    const theirs = new Map(
      this.#othersThan(node).map((other) => [other.peer, holdingsOf(other, "flushed")]),
    );
    const { signal } = new AbortController();
    for await (const progress of node.process.node.durability.sync({
      ...goal,
      timeoutMs,
      signal,
    })) {
      if (progress.outcome !== "waiting") node.note(`sync: ${JSON.stringify(progress)}`);
      if (progress.outcome !== "synced") continue;
      this.#syncs++;
      this.#checkSent(node, goal, had);
      this.#checkReceived(node, progress, theirs);
      return had;
    }
    return undefined;
  }

  #checkSent(node: SimNode, { copies, members }: SyncGoal, had: Holdings): void {
    const others = this.#othersThan(node).map((other) => ({
      other,
      has: holdingsOf(other, "flushed"),
    }));
    for (const [scope, entries] of had) {
      if (entries.length === 0) continue;
      const lacking = others.filter(
        ({ has }) => firstMissing(entries, has.get(scope)) !== undefined,
      );
      const isNamed = ({ other }: (typeof others)[number]): boolean =>
        scope === publicState && (members === "all" || members.includes(other.peer));
      if (others.length - lacking.length >= copies && !lacking.some(isNamed)) continue;
      const names = lacking.map(({ other }) => other.name).join();
      this.model.violation(
        `${this.#command} of ${node.name} succeeded, but ${names} could lose entries of ${scope}`,
      );
    }
  }

  #checkReceived(
    node: SimNode,
    { dataSets }: SyncProgress,
    theirs: ReadonlyMap<string, Holdings>,
  ): void {
    for (const [scope, entries] of holdingsOf(node, "flushed")) {
      const data = dataSets.find(
        ({ id }) => id === (scope === publicState ? "state" : scopeDataId(scope)),
      );
      for (const { peer } of data?.members.filter(({ isDone }) => isDone) ?? []) {
        const missing = firstMissing(theirs.get(peer)!.get(scope) ?? [], entries);
        if (missing !== undefined)
          this.model.violation(`sync of ${node.name} succeeded without their ${missing}`);
      }
    }
  }

  /** Resolves with how long the others took to have all of it again. */
  async #destroyOne(): Promise<number | undefined> {
    const [time, node] = [this.time, this.prng.pick(this.#nodes)];
    const others = this.#othersThan(node);
    this.wires.heal();
    for (const each of this.#nodes)
      if (each.process!.node.scopes.placer.isDraining(each.peer))
        void this.#setDraining(each, false);
    let had: Holdings | undefined;
    void this.#runCommand(node, { copies: 1, members: [] }, settleMsMax).then(
      (synced) => (had = synced),
    );
    await time.runUntil(time.nowMs + settleMsMax + 1_000, () => had !== undefined);
    if (had === undefined) {
      this.model.violation(`${this.#command} of ${node.name} failed without any fault`);
      return undefined;
    }
    for (const each of this.#nodes) each.crash("power cut");
    for (const each of others) each.start();
    let missing: string | undefined;
    for (const fromMs = time.nowMs; time.nowMs < fromMs + settleMsMax;) {
      await time.runUntil(time.nowMs + 250);
      missing = missingAfterLoss(
        had,
        others.map((other) => holdingsOf(other, "all")),
      );
      if (missing === undefined) return time.nowMs - fromMs;
    }
    this.model.violation(`lost with ${node.name}: ${missing}`);
    return undefined;
  }
}

function isRefusal(error: unknown): boolean {
  const { code, cause } = toCoterieError(error);
  return refusals.has(code === "UNKNOWN" ? toCoterieError(cause).code : code);
}

/** All must have the public state, and one of them each namespace. */
function missingAfterLoss(had: Holdings, survivors: readonly Holdings[]): string | undefined {
  for (const [scope, entries] of had) {
    const missing = survivors.flatMap((has) => firstMissing(entries, has.get(scope)) ?? []);
    if (missing.length >= (scope === publicState ? 1 : survivors.length)) return missing[0];
  }
  return undefined;
}
