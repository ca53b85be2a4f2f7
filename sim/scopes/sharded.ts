/**
 * One run of a sharded namespace. Members join, fail, lose their disks, drain and are partitioned while holders write, and power cuts
 * are aimed at handoffs. It checks invariants 3, 5 and 7 of docs/internals/private-namespaces.md, and that the copies end up in place,
 * also after one of the `lifeEvents`.
 */
import { encodeUtf8 } from "../../src/core/codec.ts";
import { toCoterieError } from "../../src/core/errors.ts";
import { registerEntry, registerKeyRef } from "../../src/crdt/register.ts";
import { scopeNamespace } from "../../src/private-namespaces/genesis.ts";
import type { HeldScope } from "../../src/private-namespaces/held-scope.ts";
import { rulePrefix } from "../../src/private-namespaces/policy.ts";
import { stateHash } from "../../src/state/storage/fingerprints.ts";
import { entryKeyPrefix } from "../../src/state/storage/tables.ts";
import { cutLinks, shapeLinks } from "../actors/link-faults.ts";
import type { Prng } from "../engine/prng.ts";
import type { SimDisk } from "../machine/sim-disk.ts";
import type { SimNode } from "../machine/sim-node.ts";
import type { Outcome, SimulationOptions } from "../simulation.ts";
import { refusals } from "../workload.ts";
import { World } from "../world.ts";
import { lifeEvents } from "./life-events.ts";
import { createNodes } from "./nodes.ts";
import { pairsAround } from "./plan.ts";

const activeMs = 40_000;
const settleMsMax = 120_000;
const lookEveryMs = 500;
const expectedErrors = new Set([...refusals, "STORE_FULL"]);
const faults = [
  "drain",
  "drain",
  "drain",
  "copies",
  "kill",
  "power cut",
  "cut",
  "cut",
  "resets",
  "full disk",
  "lost disk",
] as const;

export type ShardedOutcome = Outcome & { readonly handoffs: number };

export function simulateSharded(
  seed: number,
  options: SimulationOptions = {},
): Promise<ShardedOutcome> {
  return new ShardedSimulation(seed, options).run();
}

class ShardedSimulation extends World<ShardedOutcome> {
  readonly #prng: Prng;
  readonly #nodes: SimNode[];
  readonly #ends = new Set<() => void>();
  /** Acknowledged keys, until the last disk with them is lost. */
  readonly #keys = new Set<string>();
  /** Nodes that were leaving when a disk was lost, which may have given them a receipt before. */
  readonly #hasStaleReceipt = new Set<SimNode>();
  #id = "";
  #writes = 0;
  #handoffs = 0;
  #hasLostDisk = false;
  #isHealed = false;

  constructor(seed: number, { print, flushesEarly = false }: SimulationOptions) {
    super(seed, print);
    const { prng } = this;
    this.#prng = prng.fork("sharded");
    const options = { nodes: 4 + this.#prng.below(2), connectionsWanted: 3, flushesEarly };
    this.#nodes = createNodes(this.wires, this.model, prng, options);
    for (const node of this.#nodes) {
      node.scopeStores.onRemove = (disks) => this.#onDeletion(node, disks);
    }
  }

  protected async play(): Promise<ShardedOutcome> {
    const [prng, time, nodes] = [this.#prng, this.time, this.#nodes];
    const sometime = (count: number, act: () => void): void => {
      for (let left = count; left > 0; left--) time.after(prng.between(0, activeMs), act);
    };
    for (const node of nodes.slice(0, 3)) node.start();
    await this.pass(2_000);
    await this.#create();
    for (const node of nodes.slice(3)) sometime(1, () => node.start());
    sometime(40, () => this.#writeSomewhere());
    sometime(2 + prng.below(8), () => this.#injure(prng.pick(nodes), prng.pick(faults)));
    this.#aimAtHandoffs();
    await this.pass(activeMs);
    const agreedMs = await this.#heal();
    if (agreedMs !== undefined) await this.#liveOn();
    return { ...this.finish(), agreedMs, acknowledged: this.#keys.size, handoffs: this.#handoffs };
  }

  #held(node: SimNode): HeldScope | undefined {
    return node.process?.node.scopes.get(this.#id);
  }

  #copiesSetting() {
    const fields = {
      count: 1 + this.#prng.below(3),
      replaceAfterMs: this.#prng.pick([2_000, 8_000]),
    };
    return { name: "copies", fields };
  }

  async #create(): Promise<void> {
    const settings = [
      { name: `${rulePrefix}all`, fields: { access: "write" } },
      this.#copiesSetting(),
    ];
    void this.#nodes[0]!.process!.node.scopes.create("m", settings).then(({ id }) => {
      this.#id = id;
      return this.#write(this.#nodes[0]!, "first");
    });
    await this.pass(500);
  }

  /** As a forwarded request does. */
  #writeSomewhere(): void {
    const holders = this.#nodes.filter((node) => this.#held(node)?.current.isReady);
    if (holders.length > 0) void this.#write(this.#prng.pick(holders), `key ${this.#writes++}`);
  }

  async #write(node: SimNode, key: string): Promise<void> {
    const disk = node.scopeStores.disks[0]!.disk;
    if (key !== "first" && !this.#hasLostDisk && !has(disk, "first")) {
      this.model.violation(`7: ${node.name} is ready without the first entry`);
    }
    const bytes = encodeUtf8("value".repeat(this.#prng.chance(0.03) ? 12_000 : 1));
    const { write } = this.#held(node)!.serve().node;
    await this.#tolerating(async () => {
      await write(scopeNamespace, [registerEntry(key, { kind: "text", bytes })]);
      this.#keys.add(key);
    });
  }

  async #tolerating(work: () => Promise<unknown> | undefined): Promise<void> {
    try {
      await work();
    } catch (error) {
      const { code, message } = toCoterieError(error);
      if (!expectedErrors.has(code)) this.model.violation(`a request failed: ${message}`);
    }
  }

  /** Whenever a copy is leaving, something may happen to it or to a node that it hands over to. */
  #aimAtHandoffs(): void {
    if (this.#isHealed) return;
    const prng = this.#prng;
    const leaving = this.#nodes.find((node) => this.#held(node)?.sync.isLeaving);
    if (leaving !== undefined && prng.chance(0.15)) {
      this.#injure(
        prng.chance(0.3) ? leaving : prng.pick(this.#nodes),
        prng.pick(["power cut", "power cut", "drain", "cut"] as const),
      );
    }
    if (leaving !== undefined && prng.chance(0.3)) this.#writeSomewhere();
    this.time.after(prng.between(1, 40), () => this.#aimAtHandoffs());
  }

  #injure(node: SimNode, kind: (typeof faults)[number]): void {
    if (node.process === undefined) return;
    node.note(`fault: ${kind}`);
    const end = this.#inject(node, kind);
    const once = (): void => (this.#ends.delete(once) ? end() : undefined);
    this.#ends.add(once);
    this.time.after(this.#prng.between(200, 25_000), once);
  }

  #inject(node: SimNode, kind: (typeof faults)[number]): () => void {
    const [prng, nodes] = [this.#prng, this.#nodes];
    const setDraining = (on: boolean): void =>
      void this.#tolerating(() => node.process?.node.scopes.placer.setDraining(on));
    const link = {
      atMs: 0,
      forMs: 0,
      pairs: pairsAround([node.index, prng.below(nodes.length)], nodes.length),
    };
    const disks = node.scopeStores.disks.map(({ disk }) => disk);
    switch (kind) {
      case "drain":
        setDraining(true);
        return () => setDraining(false);
      case "copies": {
        const write = { scope: this.#id, ...this.#copiesSetting() };
        void this.#tolerating(() => nodes[0]!.process?.node.scopes.policies.write([write]));
        return () => undefined;
      }
      case "cut":
        return cutLinks(this.wires, nodes, { ...link, kind, shape: "" });
      case "resets":
        return shapeLinks(this.wires, nodes, {
          ...link,
          kind: "link",
          delayMs: 50,
          jitterMs: 50,
          resets: 0.02,
          drops: 0,
          duplicates: 0,
        });
      case "full disk":
        for (const { faults: each } of disks) each.full = true;
        return () => disks.forEach(({ faults: each }) => void (each.full = false));
      default:
        node.crash(kind === "kill" ? kind : "power cut");
        for (const { faults: each } of disks) each.full = false;
        if (kind === "lost disk") this.#loseDisks(node);
        return () => node.start();
    }
  }

  #disksBesides(gone: readonly SimDisk[]): SimDisk[] {
    const all = this.#nodes.flatMap(({ scopeStores }) => scopeStores.disks.map(({ disk }) => disk));
    return all.filter((disk) => !gone.includes(disk));
  }

  #loseDisks(node: SimNode): void {
    this.#hasLostDisk ||= node.scopeStores.disks.length > 0;
    node.scopeStores.disks = [];
    for (const other of this.#nodes)
      if (this.#held(other)?.sync.isLeaving) this.#hasStaleReceipt.add(other);
    const left = this.#disksBesides([]);
    for (const key of this.#keys)
      if (!left.some((disk) => has(disk, key, "flushed"))) this.#keys.delete(key);
  }

  /** Invariant 5: all that a store has is on other disks before it goes. */
  #onDeletion(node: SimNode, gone: readonly SimDisk[]): void {
    this.#handoffs++;
    const left = this.#disksBesides(gone);
    const isOnlyHere = (key: string): boolean =>
      gone.some((disk) => has(disk, key)) && !left.some((disk) => has(disk, key, "flushed"));
    for (const key of this.#keys.values().filter(isOnlyHere)) {
      if (this.#hasStaleReceipt.has(node)) this.#keys.delete(key);
      else this.model.violation(`5: ${node.name} deleted the last copy of ${key}`);
    }
    this.#hasStaleReceipt.delete(node);
  }

  async #heal(): Promise<number | undefined> {
    this.#isHealed = true;
    for (const end of this.#ends) end();
    this.wires.heal();
    for (const node of this.#nodes) {
      node.start();
      void this.#tolerating(() => node.process!.node.scopes.placer.setDraining(false));
    }
    return this.#settle();
  }

  async #liveOn(): Promise<void> {
    this.#checkCopies();
    const event = this.#prng.pick(lifeEvents);
    this.#nodes[0]!.note(`life event: ${event.name}`);
    this.#hasLostDisk = false; // nothing excuses a missing copy from here on
    await event({
      id: this.#id,
      nodes: this.#nodes,
      prng: this.#prng,
      pass: (forMs) => this.pass(forMs),
      settle: () => this.#settle(),
      violation: (text) => this.model.violation(text),
    });
    if ((await this.#settle()) !== undefined) this.#checkCopies();
  }

  async #settle(): Promise<number | undefined> {
    const fromMs = this.time.nowMs;
    let why = "";
    while (this.time.nowMs - fromMs < settleMsMax) {
      await this.pass(lookEveryMs);
      why = this.#unsettled();
      if (why === "") return this.time.nowMs - fromMs;
      if (why === "no ready copy" && this.#hasLostDisk && !(await this.#recover()))
        return undefined;
    }
    this.model.violation(`2: the copies are not in place: ${why}`);
    return undefined;
  }

  #unsettled(): string {
    const running = this.#nodes.filter(({ process }) => process !== undefined);
    const digests = new Set(running.map(({ process }) => stateHash(process!.state).digest));
    if (digests.size > 1) return "public states differ";
    const { placer, policies } = running[0]!.process!.node.scopes;
    const policy = policies.get(this.#id)!;
    if (policy.sharding === undefined) return "it is no longer sharded";
    if (running.some(({ peer }) => placer.downForMs(peer) > 0)) return "a member seems down";
    if (running.some(({ peer }) => !placer.offerOf(peer))) return "a member has made no offer";
    const holders = this.#nodes.filter((node) => this.#held(node) !== undefined);
    const copies = holders.map((node) => this.#held(node)!.current);
    if (!copies.some(({ isReady }) => isReady)) return "no ready copy";
    const chosen = placer.chosen(policy);
    if (chosen.length < policy.sharding.copies) return "too few are chosen";
    if (
      holders
        .map(({ peer }) => peer)
        .toSorted()
        .join() !== chosen.toSorted().join()
    )
      return "others hold it";
    if (!copies.every(({ isReady }) => isReady)) return "a copy is filling";
    if (running.some((node) => policy.isReadyWriter(node.peer) !== holders.includes(node)))
      return "a move is not announced";
    return new Set(copies.map(({ state }) => stateHash(state).digest)).size > 1
      ? "copies differ"
      : "";
  }

  /** As a manager would, once all complete copies are lost. False if there is no copy at all. */
  async #recover(): Promise<boolean> {
    const holder = this.#nodes.find((node) => this.#held(node) !== undefined);
    if (holder === undefined) return false;
    const fields = { peer: holder.peer, store: this.#held(holder)!.sync.copy.storeText };
    void this.#nodes[0]!.process!.node.scopes.policies.write([
      { scope: this.#id, name: "recovery", fields },
    ]);
    await this.pass(4 * lookEveryMs);
    return true;
  }

  #checkCopies(): void {
    for (const disk of this.#disksBesides([])) {
      const key = this.#keys.values().find((each) => !has(disk, each));
      if (key !== undefined) this.model.violation(`3: lost ${key}`);
    }
  }
}

export function has(disk: SimDisk, key: string, flushed?: "flushed"): boolean {
  return disk.has(
    entryKeyPrefix(registerKeyRef(scopeNamespace, key), "items"),
    flushed !== undefined,
  );
}
