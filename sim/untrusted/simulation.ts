/**
 * Laptops write, delete and sync beside untrusted servers, and are seldom awake together. Some runs begin on 0.8.0, so that the servers
 * have leftovers. A hostile server keeps those, asks for everything, and lies about its horizon. A new machine may recover from a server,
 * after which some old laptops return.
 */
import { encodeUtf8 } from "../../src/core/codec.ts";
import { registerEntry } from "../../src/crdt/register.ts";
import { leftoversOf } from "../../src/reconciliation/directory/leftovers.ts";
import { latestHorizon, moveHorizon, oldestDeletions } from "../../src/state/storage/deletions.ts";
import { stateHash } from "../../src/state/storage/fingerprints.ts";
import { metaKey } from "../../src/state/storage/tables.ts";
import type { SimNode } from "../machine/sim-node.ts";
import type { Outcome, SimulationOptions } from "../simulation.ts";
import { gracePeriodMs, Machines, signal } from "./machines.ts";
import { secret, shows, type Value } from "./oracle.ts";

const settleMs = 40_000;

export function simulateUntrusted(
  seed: number,
  { print }: SimulationOptions = {},
): Promise<Outcome> {
  return new UntrustedSimulation(seed, print).run();
}

class UntrustedSimulation extends Machines {
  readonly #user = this.prng.fork("user");
  readonly #hostile = new Set<SimNode>();
  #founders: readonly SimNode[] = [];
  #acknowledged = 0;

  protected async play(): Promise<Outcome> {
    const { laptops, servers, unguarded } = this;
    const user = this.#user;
    for (let left = 1 + user.below(3); left > 0; left--) this.add("laptop");
    for (let left = 1 + user.below(2); left > 0; left--) this.add("server");
    this.#founders = [...laptops];
    const isUpgraded = user.chance(0.7);
    for (const server of servers) if (user.chance(0.35)) this.#hostile.add(server);
    for (const node of isUpgraded ? [...laptops, ...servers] : this.#hostile) unguarded.add(node);
    await this.#meet(laptops, servers, settleMs);
    if (isUpgraded) await this.#live(laptops, 1 + user.below(4), 60_000);
    for (const laptop of laptops) unguarded.delete(laptop);
    await this.#live(laptops, user.below(10), 3 * gracePeriodMs);
    await this.#end(user.chance(0.5) ? await this.#recover() : laptops);
    const { happened } = this;
    return { ...this.finish(), acknowledged: this.#acknowledged, happened, agreedMs: undefined };
  }

  /** Servers are upgraded only after the laptops, since a laptop on 0.8.0 is not simulated in every respect. */
  async #live(laptops: readonly SimNode[], meetings: number, gapMsMax: number): Promise<void> {
    const user = this.#user;
    for (let left = meetings; left > 0; left--) {
      await this.pass(user.between(1_000, gapMsMax));
      for (const server of this.unguarded.has(laptops[0]!) ? [] : this.servers)
        if (user.chance(0.2) && !this.#hostile.has(server)) this.unguarded.delete(server);
      const awake = user.some(laptops, user.pick([1, 1, 2, laptops.length]));
      const running = this.servers.filter(() => user.chance(0.9));
      await this.#meet(awake, running, user.pick([300, 3_000, 3_000, settleMs]), user.below(6));
    }
  }

  /** Resolves with the laptops that are left in the end. */
  async #recover(): Promise<SimNode[]> {
    const returning = this.laptops.filter(() => this.#user.chance(0.7));
    const [server] = this.servers;
    const heir = this.add("laptop");
    this.count("recoveries");
    if (!this.#hostile.has(server!)) this.unguarded.delete(server!);
    server!.start();
    const isHeld = leftoversOf(server!.process!.store).stage === "held";
    const held = isHeld
      ? this.#shownOn(server!).filter(({ namespace }) => namespace !== "sys")
      : [];
    await this.#meet([heir], [server!], settleMs);
    for (const { key, seenBy } of this.#hostile.has(server!) ? [] : held)
      if (!seenBy.has(heir)) this.report(`7: the recovery lacks ${key}`);
    await this.#live([heir], this.#user.below(4), 3 * gracePeriodMs);
    await this.#live([heir, ...returning], this.#user.below(4), 3 * gracePeriodMs);
    return [heir, ...returning];
  }

  async #meet(
    laptops: readonly SimNode[],
    servers: readonly SimNode[],
    forMs: number,
    actions = 0,
  ): Promise<void> {
    for (const node of [...servers, ...laptops]) node.start();
    for (const server of servers) if (this.#hostile.has(server)) this.#lie(server);
    await this.pass(200);
    for (const laptop of laptops.filter((each) => !this.unguarded.has(each)))
      for (const server of servers) void this.#handOver(server, laptop);
    for (let left = actions; left > 0; left--) {
      await this.pass(this.#user.pick([1, 50, 1_000]));
      await this.#act(this.#user.pick(laptops), laptops, servers);
    }
    await this.pass(forMs);
    // The links are closed first, so that nothing arrives after the last look.
    for (const node of [...laptops, ...servers]) node.process!.net.stop();
    await this.pass(200);
    this.#look(laptops, servers);
    for (const server of servers) this.#eraseIfReleased(server, laptops);
    for (const node of [...laptops, ...servers]) await this.stop(node);
  }

  #look(laptops: readonly SimNode[], servers: readonly SimNode[]): void {
    const isUnguarded = (node: SimNode): boolean => this.unguarded.has(node);
    if (laptops.length > 1 || (laptops.some(isUnguarded) && servers.length > 0))
      this.oracle.onMet(laptops);
    for (const laptop of laptops) this.oracle.look(laptop, this.#founders);
  }

  /** It offers its leftovers again, and claims to have collected every deletion that it may. */
  #lie(server: SimNode): void {
    if (this.laptops.some((laptop) => this.unguarded.has(laptop))) return;
    const { store } = server.process!;
    const latest = latestHorizon(server.wallMs(), gracePeriodMs);
    store.transaction((tx) => tx.remove(metaKey("leftovers/1")));
    if (this.#user.chance(0.5)) moveHorizon(store, latest, latest);
  }

  async #handOver(server: SimNode, laptop: SimNode): Promise<void> {
    if (this.unguarded.has(server) && !this.#hostile.has(server)) return;
    await laptop.process!.clock.sleep(this.#user.between(0, 1_000));
    if (server.process !== undefined && (await this.handOver(server, laptop)))
      this.count("handovers");
  }

  #eraseIfReleased(server: SimNode, awake: readonly SimNode[]): void {
    if (this.unguarded.has(server) || leftoversOf(server.process!.store).stage !== "released")
      return;
    this.oracle.onErased(server, this.#shownOn(server), awake);
    this.erase(server);
    this.count("stores rebuilt");
    for (const [key, value] of server.disk.rows())
      if (`${key}${Buffer.from(value).toString("latin1")}`.includes(secret))
        this.report(`7: ${server.name} has user data after it erased that`);
  }

  #shownOn(node: SimNode): Value[] {
    return this.oracle.values.filter((value) => shows(node, value));
  }

  async #act(
    laptop: SimNode,
    awake: readonly SimNode[],
    servers: readonly SimNode[],
  ): Promise<void> {
    const [user, { node }] = [this.#user, laptop.process!];
    this.#look(awake, servers);
    const own = `members/${laptop.peer}/`;
    const shown = this.#shownOn(laptop);
    const deletable = shown.filter(
      ({ deletedAt, key, namespace }) => !deletedAt && (namespace !== "sys" || key.startsWith(own)),
    );
    const roll = user.float();
    if (roll < 0.15) {
      const events = node.durability.sync({ copies: 1, members: [], timeoutMs: 3_000, signal });
      const { outcome } = (await this.#during(Array.fromAsync(events))).at(-1)!;
      this.count(`sync: ${outcome}`);
      this.#look(awake, servers);
      const others = this.unguarded.has(laptop)
        ? undefined
        : awake.filter((each) => each !== laptop);
      if (outcome === "synced" && others) this.oracle.onSynced(laptop, shown, others);
    } else if (roll < 0.45 && deletable.length > 0) {
      const value = user.pick(deletable);
      value.deletedAt = 2n ** 63n;
      await this.#during(node.write(value.namespace, [registerEntry(value.key, undefined)]));
      value.deletedAt = laptop.process!.state.clock.last;
      laptop.note(`USER deletes ${value.key}`);
    } else {
      const name = `${secret}-${this.oracle.values.length}`;
      const namespace = user.pick(["default", "default", "default", secret, "sys"]);
      const key = namespace === "sys" ? `${own}${user.pick(["services", "new"])}/${name}` : name;
      this.oracle.add(namespace, key);
      const value = { kind: "text", bytes: encodeUtf8(name) } as const;
      await this.#during(node.write(namespace, [registerEntry(key, value)]));
      laptop.note(`USER writes ${key}`);
      this.#acknowledged++;
    }
    this.#look(awake, servers);
  }

  /** The laptops that are left meet without the servers, twice, and then hold no old deletion unless a laptop is missing. */
  async #end(laptops: readonly SimNode[]): Promise<void> {
    await this.#meet(laptops, this.servers, settleMs);
    await this.#meet(laptops, [], 3 * settleMs);
    await this.pass(3 * gracePeriodMs);
    for (const laptop of laptops) laptop.start();
    await this.pass(3 * settleMs);
    this.#look(laptops, []);
    this.oracle.checkEnd(laptops);
    const states = laptops.map(({ process }) => process!.state);
    if (new Set(states.map((state) => stateHash(state).digest)).size > 1)
      this.report("unequal: the laptops differ");
    const waiting = oldestDeletions(laptops[0]!.process!.store, 1, 2n ** 63n);
    if (laptops.length === this.laptops.length && waiting.length > 0)
      this.report("4: a deletion waits, although all trusted members have it");
    for (const laptop of laptops) await this.stop(laptop);
  }

  async #during<Result>(work: Promise<Result>): Promise<Result> {
    const ended = Promise.allSettled([work]).then(() => undefined);
    await this.runUntilDone(ended, 60_000, "stuck: a command did not end");
    return work;
  }
}
