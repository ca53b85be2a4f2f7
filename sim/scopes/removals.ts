/**
 * One run in which private and sharded namespaces of one name are created, written and removed under crashes, partitions, full disks,
 * restored stores and forged removals. Then a member misses two removals, a demotion and a year. It checks invariants 3, 5 and 8 of
 * docs/internals/private-namespaces.md, that each removal completes, and that the name works again. A value may leave a disk only if its
 * user has restored or purged the copy, or if a manager had it and the days of history have passed since that holder heard of the removal.
 */
import { encodeUtf8 } from "../../src/core/codec.ts";
import { toCoterieError } from "../../src/core/errors.ts";
import { counterAdd, counterKeyRef } from "../../src/crdt/counter.ts";
import { registerEntry } from "../../src/crdt/register.ts";
import { type ScopeId, scopeNamespace } from "../../src/private-namespaces/genesis.ts";
import { type Policy, removalName, rulePrefix } from "../../src/private-namespaces/policy.ts";
import {
  countedCopy,
  presentHolders,
  removalWrites,
} from "../../src/private-namespaces/removal.ts";
import type { Scopes } from "../../src/private-namespaces/scopes.ts";
import { stateHash } from "../../src/state/storage/fingerprints.ts";
import { entryKeyPrefix } from "../../src/state/storage/tables.ts";
import { ranks, signRemoval } from "../../src/trust/statement.ts";
import { nowMs, root } from "../../harness/trust.ts";
import { cutLinks } from "../actors/link-faults.ts";
import type { SimDisk } from "../machine/sim-disk.ts";
import type { SimNode } from "../machine/sim-node.ts";
import type { ScopeDisk } from "../machine/sim-scope-stores.ts";
import type { Outcome, SimulationOptions } from "../simulation.ts";
import { foundingGrant, grantTo, owners } from "../trust.ts";
import { refusals } from "../workload.ts";
import { World } from "../world.ts";
import { createNodes } from "./nodes.ts";
import { pairsAround } from "./plan.ts";
import { has } from "./sharded.ts";

const activeMs = 40_000;
const settleMsMax = 180_000;
const historyMs = 30_000;
/** How often the oracle looks at who has heard of a removal. */
const watchMs = 200;
const yearMs = 365 * 86_400_000;
const expectedErrors = new Set([...refusals, "STORE_FULL"]);
const faults = ["kill", "power cut", "restore", "cut", "cut", "cut", "full disk"] as const;

type Write = {
  scope: ScopeId;
  key: string;
  isCounter: boolean;
  isAcknowledged: boolean;
  /** The nodes that had it in a store which they have since deleted, or before a crash. */
  formerHolders: Set<SimNode>;
};
type Removal = { scope: ScopeId; manager: SimNode; isAcknowledged: boolean };

function holds(disk: SimDisk, { key, isCounter }: Write): boolean {
  if (!isCounter) return has(disk, key);
  const prefix = String.fromCodePoint(
    ...entryKeyPrefix(counterKeyRef(scopeNamespace, key), "items"),
  );
  return disk.rows().some(([name]) => name.startsWith(prefix));
}

function hasHeld(node: SimNode, write: Write): boolean {
  return (
    write.formerHolders.has(node) || node.scopeStores.disks.some(({ disk }) => holds(disk, write))
  );
}

const copyName = (node: SimNode, scope: ScopeId): string => `${node.name} ${scope}`;

const scopesOf = (node: SimNode): Scopes => node.process!.node.scopes;

export function simulateRemovals(seed: number, options: SimulationOptions = {}): Promise<Outcome> {
  return new RemovalSimulation(seed, options).run();
}

class RemovalSimulation extends World<Outcome> {
  readonly #prng = this.prng.fork("removals");
  readonly #nodes: SimNode[];
  readonly #ends = new Set<() => void>();
  readonly #writes: Write[] = [];
  /** Those by managers. */
  readonly #removals: Removal[] = [];
  /** The store of a removed namespace that each node deleted last. */
  readonly #backups = new Map<SimNode, ScopeDisk>();
  /** The processes that are about to remove a namespace. */
  readonly #fetching = new Map<Policy, SimNode["process"]>();
  /** By `copyName`, a time by the node's clock just before it heard of the removal. */
  readonly #heardAtMs = new Map<string, number>();
  /** By `copyName`, the copies whose users have restored or purged them. */
  readonly #released = new Set<string>();
  readonly #historyMs = this.#prng.chance(0.8) ? historyMs : 0;
  #isHealed = false;

  constructor(seed: number, { print, flushesEarly = false }: SimulationOptions) {
    super(seed, print);
    const options = { nodes: 4 + this.#prng.below(2), connectionsWanted: 3, flushesEarly };
    this.#nodes = createNodes(this.wires, this.model, this.prng, {
      ...options,
      historyMs: this.#historyMs,
    });
    for (const node of this.#nodes) {
      node.scopeStores.onRemove = (gone) => gone.forEach((disk) => this.#onDeletion(node, disk));
    }
  }

  protected async play(): Promise<Outcome> {
    const prng = this.#prng;
    for (const node of this.#nodes) node.start();
    this.#watchRemovals();
    await this.pass(2_000);
    this.#sometime(120, (node) => this.#use(node, "m"));
    this.#sometime(2 + prng.below(6), (node) => this.#removeOrForge(node));
    this.#sometime(2 + prng.below(6), (node) => this.#injure(node, prng.pick(faults)));
    await this.pass(activeMs);
    this.#isHealed = true;
    for (const end of this.#ends) end();
    this.wires.heal();
    const agreedMs = await this.#settle();
    if (agreedMs !== undefined) await this.#missAYear();
    const acknowledged = this.#writes.filter((each) => each.isAcknowledged).length;
    return { ...this.finish(), agreedMs, acknowledged, happened: this.happened };
  }

  #sometime(count: number, act: (node: SimNode) => void, withinMs = activeMs): void {
    for (let left = count; left > 0; left--) {
      const node = this.#prng.pick(this.#nodes);
      this.time.after(this.#prng.between(0, withinMs), () => {
        if (node.process !== undefined && !this.#isHealed) act(node);
      });
    }
  }

  #request(work: Promise<unknown>): void {
    work.catch((error: unknown) => {
      const { code, message } = toCoterieError(error);
      if (!expectedErrors.has(code)) this.report(`a request failed: ${message}`);
    });
  }

  #find(node: SimNode, name: string): Policy | undefined {
    const scopes = scopesOf(node);
    const named = scopes.policies.all().filter(({ genesis }) => genesis.name === name);
    return named.find((policy) => scopes.hasJoined(policy)) ?? named[0];
  }

  /** Creates, joins or writes, whichever is next. */
  #use(node: SimNode, name: string): void {
    const scopes = scopesOf(node);
    const policy = this.#find(node, name);
    if (policy === undefined) this.#create(node, name);
    else if (policy.accessOf(node.peer) !== "write") return;
    else if (!scopes.hasJoined(policy)) this.#request(scopes.join(policy));
    else if (scopes.get(policy.id)?.current.isReady) this.#request(this.#write(node, policy.id));
  }

  #create(node: SimNode, name: string): void {
    const all = { name: `${rulePrefix}all`, fields: { access: "write" } };
    const copies = {
      name: "copies",
      fields: { count: 1 + this.#prng.below(3), replaceAfterMs: 4_000 },
    };
    const isSharded = !this.#isHealed && this.#prng.chance(0.5);
    this.count(isSharded ? "created sharded" : "created private");
    this.#request(scopesOf(node).create(name, isSharded ? [all, copies] : [all]));
  }

  async #write(node: SimNode, scope: ScopeId): Promise<void> {
    const key = `key ${this.#writes.length}`;
    const write = {
      scope,
      key,
      isCounter: this.#prng.chance(0.1),
      isAcknowledged: false,
      formerHolders: new Set<SimNode>(),
    };
    this.#writes.push(write);
    const entry = write.isCounter
      ? counterAdd(key, 1n)
      : registerEntry(key, { kind: "text", bytes: encodeUtf8("value") });
    await scopesOf(node).get(scope)!.serve().node.write(scopeNamespace, [entry]);
    write.isAcknowledged = true;
  }

  #removeOrForge(node: SimNode): void {
    const policy = this.#find(node, "m");
    if (policy === undefined) return;
    if (node.index > owners && node.peer !== policy.genesis.creator)
      return this.#forge(node, policy);
    this.#request(this.#remove(node, policy));
  }

  #forge(node: SimNode, { id: scope }: Policy): void {
    this.count("forged");
    this.#request(scopesOf(node).policies.write([{ scope, name: removalName, fields: {} }]));
  }

  /** `isOlder`: a manager of 0.6.0 only pings the holders, and so has seen nothing of theirs. */
  async #remove(node: SimNode, policy: Policy, isOlder = this.#prng.chance(0.25)): Promise<void> {
    const scopes = scopesOf(node);
    this.#fetching.set(policy, node.process);
    const fetchBeganAt = node.process!.clock.wallMs();
    const connected = [...node.process!.net.connected()];
    const others = isOlder
      ? connected
      : await presentHolders(policy, scopes.get(policy.id), connected);
    this.#fetching.delete(policy);
    if (node.process?.node.scopes !== scopes || scopes.policies.get(policy.id)?.removal) return;
    const counted = isOlder ? undefined : countedCopy(scopes.get(policy.id));
    const peers = [node.peer, ...others];
    const removal = { scope: policy.id, manager: node, isAcknowledged: false };
    this.#removals.push(removal);
    node.note(`removes ${policy.id}`);
    this.#sometime(this.#prng.below(3), (each) => this.#injure(each, "power cut"), 150);
    await scopes.policies.write(removalWrites(policy, peers, counted, fetchBeganAt));
    removal.isAcknowledged = true;
    this.count("removed");
  }

  #injure(node: SimNode, kind: (typeof faults)[number]): void {
    node.note(`fault: ${kind}`);
    const end = this.#inject(node, kind);
    const once = (): void => (this.#ends.delete(once) ? end() : undefined);
    this.#ends.add(once);
    this.time.after(this.#prng.between(200, 20_000), once);
  }

  #inject(node: SimNode, kind: (typeof faults)[number]): () => void {
    const { disks } = node.scopeStores;
    const setFull = (isFull: boolean): void => {
      for (const { disk } of disks) disk.faults.full = isFull;
    };
    if (kind === "cut") {
      const pairs = pairsAround([node.index], this.#nodes.length);
      return cutLinks(this.wires, this.#nodes, { atMs: 0, forMs: 0, pairs, kind, shape: "" });
    }
    if (kind === "full disk") {
      setFull(true);
      return () => setFull(false);
    }
    this.#noteHoldings(node);
    this.#noteRemovals(node);
    node.crash(kind === "kill" ? kind : "power cut");
    const backup = this.#backups.get(node);
    if (kind === "restore" && backup !== undefined && !disks.includes(backup)) {
      disks.push(backup);
      this.count("restored");
    }
    setFull(false);
    return () => node.start();
  }

  #noteHoldings(node: SimNode): void {
    for (const write of this.#writes) if (hasHeld(node, write)) write.formerHolders.add(node);
  }

  #watchRemovals(): void {
    for (const node of this.#nodes) this.#noteRemovals(node);
    this.time.after(watchMs, () => this.#watchRemovals());
  }

  #noteRemovals(node: SimNode): void {
    for (const { id } of node.process ? scopesOf(node).policies.removed() : []) {
      const name = copyName(node, id);
      if (!this.#heardAtMs.has(name)) this.#heardAtMs.set(name, node.wallMs() - watchMs);
    }
  }

  /** Follows one of the two commands that `status` advises for a copy that has to stay. */
  #releaseKeptCopies(node: SimNode): void {
    const scopes = scopesOf(node);
    for (const { scope } of node.scopeStores.disks) {
      if (!scopes.remover.obstacleOf(scope)?.startsWith("it has writes")) continue;
      const name = copyName(node, scope);
      const isPurged = this.#released.has(name) || this.#prng.chance(0.5);
      this.#released.add(name);
      this.count(isPurged ? "kept and purged" : "kept and restored");
      if (isPurged) this.#request(scopes.purge(scope));
      else scopes.remover.onRestored(scope);
    }
  }

  #disksOf(scope: ScopeId): SimDisk[] {
    const all = this.#nodes.flatMap(({ scopeStores }) => scopeStores.disks);
    return all.filter((each) => each.scope === scope).map(({ disk }) => disk);
  }

  #onDeletion(node: SimNode, disk: SimDisk): void {
    const store = node.scopeStores.disks.find((each) => each.disk === disk)!;
    const { scope } = store;
    const removals = this.#removals.filter((each) => each.scope === scope);
    const policy = scopesOf(node).policies.get(scope);
    if (removals.length === 0 && policy?.sharding === undefined)
      this.report(`5: ${node.name} deleted a namespace that no manager has removed`);
    this.#noteHoldings(node);
    if (policy?.removal === undefined) return;
    this.#backups.set(node, store);
    const name = copyName(node, scope);
    if (this.#released.has(name)) return;
    const keptMs = node.wallMs() - (this.#heardAtMs.get(name) ?? node.wallMs());
    for (const write of this.#writes) {
      if (!write.isAcknowledged || !holds(disk, write)) continue;
      if (!removals.some(({ manager }) => hasHeld(manager, write)))
        this.report(`8: ${node.name} did not keep ${write.key}, which the manager has not seen`);
      else if (keptMs < this.#historyMs)
        this.report(`8: ${node.name} deleted ${write.key} before the days of history had passed`);
      else this.count("freed");
    }
  }

  /** The admin removes one namespace before its demotion and another after it. Only the first may go. */
  async #missAYear(): Promise<void> {
    const [owner, sponsor, away, admin] = this.#nodes as [SimNode, SimNode, SimNode, SimNode];
    for (const policy of scopesOf(owner).policies.all()) this.#request(this.#remove(owner, policy));
    await this.#settle();
    const issuer = { identity: sponsor.identity, proof: foundingGrant(sponsor.index) };
    this.#request(sponsor.process!.admission.publish([grantTo(admin.index, ranks.admin, issuer)]));
    await this.#startUsing([owner, away], ["m", "kept"]);
    away.crash("power cut");
    this.#request(this.#remove(admin, this.#find(admin, "m")!));
    await this.#settle();
    sponsor.crash("kill");
    this.#request(this.#demote(admin, sponsor));
    await this.#settle();
    this.#forge(admin, this.#find(admin, "kept")!);
    await this.#startUsing([owner], ["m"]);
    for (const node of this.#nodes) {
      node.crash("kill");
      node.skewMs += yearMs;
    }
    away.start();
    this.#use(away, "m");
    await this.pass(5_000);
    for (const node of this.#nodes) if (node !== sponsor) node.start();
    await this.#settle();
    await this.#startUsing([away], ["m", "kept"]);
    await this.#removeInSync(owner, away);
  }

  /** No copy may wait for its user when the manager has seen everything. */
  async #removeInSync(manager: SimNode, holder: SimNode): Promise<void> {
    const policy = this.#find(manager, "kept")!;
    this.#request(this.#remove(manager, policy, false));
    await this.#settle();
    if (this.#released.has(copyName(holder, policy.id)))
      this.report(`8: ${holder.name} warned of what the manager has seen`);
  }

  /** The highest grant counts, so the admin loses its rank with the owner that has granted it. */
  async #demote(admin: SimNode, sponsor: SimNode): Promise<void> {
    const { admission, node } = this.#nodes[0]!.process!;
    for (const { peer } of [admin, sponsor]) await node.scopes.adoptFrom(peer);
    const subject = sponsor.identity.publicKey;
    await admission.publish([signRemoval(root, { subject, signedAtMs: nowMs + 1, keeps: [] })]);
  }

  async #startUsing(nodes: readonly SimNode[], names: readonly string[]): Promise<void> {
    for (const node of nodes) {
      for (const name of names) this.#use(node, name);
      await this.#settle();
      const before = this.#writes.length;
      for (const name of names) this.#use(node, name);
      await this.#settle();
      if (this.#writes.slice(before).filter((each) => each.isAcknowledged).length < names.length)
        this.report(`${node.name} cannot write to ${names.join(" and ")}`);
    }
  }

  async #settle(): Promise<number | undefined> {
    const fromMs = this.time.nowMs;
    let why: string | undefined;
    while (this.time.nowMs - fromMs < settleMsMax) {
      await this.pass(1_000);
      for (const node of this.#nodes) if (node.process) this.#releaseKeptCopies(node);
      why = this.#unsettled().next().value;
      if (why === undefined) return this.time.nowMs - fromMs;
    }
    this.report(why!);
    return undefined;
  }

  *#unsettled(): Generator<string, undefined> {
    const running = this.#nodes.filter(({ process }) => process !== undefined);
    const fetching = new Set(this.#fetching.values());
    if (running.some(({ process }) => fetching.has(process))) yield "8: a removal hangs";
    if (new Set(running.map(({ process }) => stateHash(process!.state).digest)).size > 1)
      yield "public states differ";
    const { policies } = scopesOf(running[0]!);
    // One that a crash has interrupted may count or not.
    const counting = this.#removals.filter(
      (each) => each.isAcknowledged || policies.get(each.scope)?.removal,
    );
    const removed = new Set(counting.map(({ scope }) => scope));
    for (const node of running) {
      if (
        scopesOf(node)
          .policies.all()
          .some(({ id }) => removed.has(id))
      )
        yield `8: ${node.name} lists a removed namespace`;
      for (const { scope } of node.scopeStores.disks) {
        if (removed.has(scope)) yield `8: ${node.name} keeps a removed namespace`;
        if (policies.get(scope) && !scopesOf(node).get(scope)?.current.isReady)
          yield `2: a copy on ${node.name} does not fill`;
      }
    }
    for (const write of this.#writes) {
      const { scope, key, isAcknowledged } = write;
      if (!isAcknowledged || removed.has(scope)) continue;
      const disks = this.#disksOf(scope);
      if (disks.length === 0 || disks.some((disk) => !holds(disk, write))) yield `3: lost ${key}`;
    }
  }
}
