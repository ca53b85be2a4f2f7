/**
 * Honest nodes among many hostile peers, in one process: the honest ones are drivers over real stores, the others
 * speak bytes. Nothing here knows of the test runner, so that a script can run it for longer.
 */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { encodeUtf8 } from "../../src/core/codec.ts";
import { type Identity, sha256 } from "../../src/core/identity.ts";
import type { Metrics, PeerId, Store } from "../../src/core/ports.ts";
import { gossipLimits } from "../../src/gossip/limits.ts";
import { StateWithHistory } from "../../src/history/state-with-history.ts";
import { openStore } from "../../src/host/store/store.ts";
import { createMetrics } from "../../src/host/observability/metrics.ts";
import { systemClock } from "../../src/host/system.ts";
import { Node } from "../../src/node.ts";
import { stateHash } from "../../src/state/storage/fingerprints.ts";
import { State } from "../../src/state/state.ts";
import { Roster } from "../../src/trust/roster.ts";
import { waitUntil } from "../../src/host/wait.ts";
import { testWriter, type TestWriter } from "../../harness/state.ts";
import { grantTo } from "../support/feature-context.ts";
import { TestNet } from "../support/test-net.ts";
import { seededRandom } from "../../harness/seeded-random.ts";
import { silentLog } from "../../harness/silent-log.ts";
import { memoryScopeStores } from "../../harness/memory-store.ts";

export const network: Uint8Array = new Uint8Array(sha256(encodeUtf8("network under attack")));

export type Honest = {
  readonly name: string;
  readonly identity: Identity;
  readonly metrics: Metrics;
  readonly net: TestNet;
  readonly store: Store;
  readonly state: State;
  readonly node: Node;
};

export type Attacker = {
  readonly name: string;
  readonly writer: TestWriter;
  readonly net: TestNet;
  readonly victims: readonly Honest[];
  /** 0 to 1, from the seed. */
  readonly random: () => number;
};

export type Attack = {
  readonly name: string;
  /** What becomes of the attacker at some honest node at least. */
  readonly ends: "banned" | "tolerated";
  /** Prepares answers to sessions that honest nodes open; without it they are reset. */
  answer?(attacker: Attacker): void;
  /** Runs until it is done or told to stop. */
  run(attacker: Attacker, stop: AbortSignal): Promise<void>;
};

export type ArenaOptions = {
  readonly folder: string;
  readonly honest: number;
  readonly attacks: readonly Attack[];
  /** Attackers for each attack. */
  readonly each: number;
  readonly seed: number;
};

export class Arena {
  readonly honest: readonly Honest[];
  readonly attackers: readonly (Attacker & { readonly attack: Attack })[];
  readonly #stop = new AbortController();

  constructor({ folder, honest, attacks, each, seed }: ArenaOptions) {
    const roster = new Roster(network);
    this.honest = Array.from({ length: honest }, (_, index) =>
      startHonest(`honest ${index}`, join(folder, `${index}`), roster),
    );
    const random = seededRandom(seed);
    this.attackers = attacks.flatMap((attack) =>
      Array.from({ length: each }, (_, index) => {
        const name = `${attack.name} ${index}`;
        const writer = testWriter(name);
        roster.add([grantTo(writer.identity.peer)]);
        const net = new TestNet(writer.identity.peer);
        const float = (): number => random.float();
        return { name, writer, net, victims: this.honest, random: float, attack };
      }),
    );
  }

  /** Honest nodes compare their clocks first, since they ignore gossip while they hold writes back. */
  async connect(): Promise<void> {
    for (const [index, { net }] of this.honest.entries()) {
      for (const other of this.honest.slice(index + 1)) net.connect(other.net);
    }
    const haveMet = (): boolean => this.honest.every(({ node }) => node.clocks.neighbours > 0);
    if (!(await waitUntil(haveMet, { timeoutMs: 30_000 })))
      throw new Error("honest nodes have not met");
    for (const { attack, ...attacker } of this.attackers) {
      attack.answer?.(attacker);
      for (const { net } of this.honest) attacker.net.connect(net);
    }
  }

  /** Resolves when every attack has run; those who must end banned have longer to get there than the others. */
  async attack(forMs: number): Promise<void> {
    const within = (ms: number): AbortSignal =>
      AbortSignal.any([this.#stop.signal, AbortSignal.timeout(ms)]);
    const stop = within(forMs);
    // After a late answer, a victim requests nothing from that attacker until its back-off ends.
    const deadline = within(forMs + gossipLimits.bodyRequestBackoffMs + 20_000);
    await Promise.all(
      this.attackers.map(({ attack, ...attacker }) =>
        attack.run(attacker, attack.ends === "banned" ? deadline : stop),
      ),
    );
  }

  digests(): string[] {
    return this.honest.map(({ state }) => stateHash(state).digest);
  }

  isEqual(): boolean {
    return new Set(this.digests()).size === 1;
  }

  /** Throws when they are not equal in time. */
  async untilEqual(timeoutMs: number): Promise<void> {
    if (await waitUntil(() => this.isEqual(), { timeoutMs })) return;
    throw new Error(`honest nodes differ: ${this.digests().join(" ")}`);
  }

  isBannedSomewhere(peer: PeerId): boolean {
    return this.honest.some(({ net }) => net.banned.has(peer));
  }

  async end(): Promise<void> {
    this.#stop.abort();
    for (const { node: driver } of this.honest) driver.stop();
    for (const { store } of this.honest) await store.close();
  }
}

function startHonest(name: string, folder: string, roster: Roster): Honest {
  mkdirSync(folder, { recursive: true });
  const { identity } = testWriter(name);
  roster.add([grantTo(identity.peer)]);
  const clock = systemClock;
  const metrics = createMetrics();
  const store = openStore(folder);
  const net = new TestNet(identity.peer);
  const random = seededRandom(name.length);
  const state = new StateWithHistory({ store, identity, network, random, origin: "here", roster });
  const parts = { clock, random, log: silentLog, metrics, store, net, pubsub: net.pubsub, state };
  const node = new Node({
    scopeStores: memoryScopeStores(),
    ...parts,
    identity,
    network,
    syncIntervalMs: () => 1_000,
  });
  node.start();
  return { name, identity, metrics, net, store, state, node };
}
