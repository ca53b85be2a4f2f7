/**
 * Holders of one private namespace, in virtual time. Their copies and sessions are real. They have no public state: the test writes the
 * policy, and all of them see it at once. Node 0 is an owner, 2 an admin, and 3 the creator.
 */
import { Prng } from "../../sim/engine/prng.ts";
import { type ProcessClock, VirtualTime } from "../../sim/engine/virtual-clock.ts";
import { SimScopeStores } from "../../sim/machine/sim-scope-stores.ts";
import { foundingGrant, network, nodeIdentity } from "../../sim/trust.ts";
import { limits } from "../../src/core/limits.ts";
import type { PeerId } from "../../src/core/ports.ts";
import { listRegisters, registerKeyRef } from "../../src/crdt/register.ts";
import { createMetrics } from "../../src/host/observability/metrics.ts";
import { copyFields } from "../../src/private-namespaces/copy-announcer.ts";
import { scopeIdOf, scopeNamespace } from "../../src/private-namespaces/genesis.ts";
import { HeldScope } from "../../src/private-namespaces/held-scope.ts";
import {
  type Access,
  Policy,
  type PolicyRegister,
  rulePrefix,
} from "../../src/private-namespaces/policy.ts";
import { ScopeStreams } from "../../src/private-namespaces/scope-streams.ts";
import { entryKeyPrefix } from "../../src/state/storage/tables.ts";
import { Roster } from "../../src/trust/roster.ts";
import { register, stampOf, wallMs } from "../../harness/state.ts";
import { silentLog } from "../../harness/silent-log.ts";
import { TestNet } from "../support/test-net.ts";

export const peerOf = (node: number): PeerId => nodeIdentity(node).peer;
export const [owner, admin, creator] = [peerOf(0), peerOf(2), peerOf(3)];
export const genesis = { name: "pay", creator, nonce: "0".repeat(32) };
export const id = scopeIdOf(network, genesis);

const roster = new Roster(network);
roster.add([0, 2, 3, 4, 5, 6].map(foundingGrant));

export type Setting = Pick<PolicyRegister, "name" | "fields"> & {
  /** The owner by default. */
  readonly author?: PeerId;
  readonly atMs?: number;
};

export const rule = (who: string, access: Access): Setting => ({
  name: rulePrefix + who,
  fields: { access },
});

export const copyOn = (author: PeerId, state = "ready"): Setting => ({
  author,
  name: "copy",
  fields: { state, store: author, collects: true },
});

export const sharded = (count: number): Setting => ({ name: "copies", fields: { count } });

/** All members may write, unless a setting says otherwise. Later settings replace earlier ones. */
export function policyOf(...settings: readonly Setting[]): Policy {
  const registers = new Map<string, PolicyRegister>();
  for (const { author = owner, atMs = wallMs, ...rest } of [rule("all", "write"), ...settings])
    registers.set(author + rest.name, { ...rest, author, scope: id, position: stampOf(atMs) });
  const everAdmins = new Set([owner, admin]);
  return new Policy(id, genesis, [...registers.values()], { roster, everAdmins });
}

export class Group {
  readonly time = new VirtualTime(new Prng(1));
  policy = policyOf();
  readonly #settings: Setting[] = [];
  readonly #holders: Holder[] = [];

  constructor(...settings: Setting[]) {
    this.set(...settings);
  }

  set(...settings: Setting[]): void {
    this.#settings.push(...settings);
    this.policy = policyOf(...this.#settings);
    for (const holder of this.#holders) holder.updateSoon();
  }

  /** Adds a holder that is connected to nobody. */
  add(node: number, state: "ready" | "filling" = "ready"): Holder {
    const holder = new Holder(this, node);
    if (state === "ready") holder.held.sync.copy.markReady(genesis);
    this.#holders.push(holder);
    holder.updateSoon();
    return holder;
  }

  pass(forMs: number): Promise<void> {
    return this.time.runUntil(this.time.nowMs + forMs);
  }

  /** Lets time pass until the work has ended. Rejects after five minutes. */
  async finish<T>(work: Promise<T>): Promise<T> {
    let hasEnded = false;
    const end = (): boolean => (hasEnded = true);
    work.then(end, end);
    await this.time.runUntil(this.time.nowMs + 300_000, () => hasEnded);
    if (!hasEnded) throw new Error("the work has not ended");
    return work;
  }
}

export class Holder {
  readonly peer: PeerId;
  readonly net: TestNet;
  readonly clock: ProcessClock;
  readonly stores = new SimScopeStores(new Prng(1), { flushesEarly: false });
  readonly held: HeldScope;
  readonly penalties: PeerId[] = [];
  /** What the wall clock is off by. */
  skewMs = 0;
  /** While it is set, this node goes by it, as if it had missed later changes. */
  stalePolicy: Policy | undefined;
  readonly #group: Group;
  #announced = "";
  #updated = Promise.resolve();

  constructor(group: Group, node: number) {
    const { time } = group;
    const identity = nodeIdentity(node);
    const now = (): number => wallMs + Math.floor(time.nowMs) + this.skewMs;
    const net = new TestNet(identity.peer, { time, delayMs: 1, wallMs: now });
    [this.#group, this.peer, this.net, this.clock] = [group, identity.peer, net, net.clock];
    const penalize = (peer: PeerId): void => void this.penalties.push(peer);
    const shared = { net, clock: net.clock, log: silentLog, penalize };
    const streams = new ScopeStreams({ ...shared, endpointOf: () => this.held.sync });
    const collection = {
      members: { list: () => [], metadata: () => undefined },
      gracePeriodMs: () => limits.gracePeriodMs,
      saveDropped: async () => undefined,
    };
    this.held = new HeldScope(
      {
        ...shared,
        id,
        identity,
        streams,
        collection,
        random: new Prng(node),
        metrics: createMetrics(),
        stores: this.stores.of(net.clock),
        historyLimits: { ageMs: 86_400_000, bytes: 2 ** 20 },
        policy: () => this.stalePolicy ?? group.policy,
        clockOffsets: () => new Map(),
        idleIntervalMs: () => 86_400_000,
        onCommitResult: () => undefined,
        onProgress: () => this.updateSoon(),
      },
      [1],
    );
    streams.start();
    net.onPeer(() => this.updateSoon());
  }

  get isReady(): boolean {
    return this.held.sync.copy.isReady;
  }

  /** Of the copy that replicates. */
  get keys(): string[] {
    const page = { prefix: "", limit: 100 };
    const { items } = listRegisters(this.held.sync.copy.state, scopeNamespace, page);
    return items.map(({ key }) => key);
  }

  hasFlushed(key: string): boolean {
    const row = entryKeyPrefix(registerKeyRef(scopeNamespace, key), "items");
    return this.stores.disks.at(-1)!.disk.has(row, true);
  }

  put(key: string, value = "value"): Promise<unknown> {
    return this.#group.finish(this.held.serve().node.write(scopeNamespace, [register(key, value)]));
  }

  connect(...others: Holder[]): void {
    for (const { net } of others) this.net.connect(net);
  }

  /** As `waitUntil` of the daemon. */
  readonly wait = async (holds: () => boolean): Promise<boolean> => {
    for (let count = 0; count < 100 && !holds(); count++) await this.clock.sleep(100);
    return holds();
  };

  /** Does what `Scopes` does after a change. */
  updateSoon(): void {
    const update = async (): Promise<void> => {
      await this.held.update();
      const fields = copyFields(this.held.sync.copy);
      if (JSON.stringify(fields) === this.#announced) return;
      this.#announced = JSON.stringify(fields);
      this.#group.set({ author: this.peer, name: "copy", fields });
    };
    this.clock.after(0, () => void (this.#updated = this.#updated.then(update)));
  }
}

/** Returns a former writer whose key `unsent` the writer refuses, at the moment at which it has begun to refill. */
export async function refillingReader(group: Group, writer: Holder, node = 4): Promise<Holder> {
  const reader = group.add(node);
  await reader.put("unsent");
  group.set(rule(reader.peer, "read"));
  reader.connect(writer);
  await group.time.runUntil(group.time.nowMs + 60_000, () => !reader.isReady);
  if (reader.isReady) throw new Error("the reader does not refill");
  return reader;
}
