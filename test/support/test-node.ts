/** Nodes that a test connects by hand. They run in virtual time, which passes whenever the test waits. */
import { expect, onTestFinished } from "vitest";
import { Prng } from "../../sim/engine/prng.ts";
import { ProcessClock, VirtualTime } from "../../sim/engine/virtual-clock.ts";
import { type Identity, sha256 } from "../../src/core/identity.ts";
import type { Log, Metrics, Store } from "../../src/core/ports.ts";
import { StateWithHistory } from "../../src/history/state-with-history.ts";
import { createMetrics } from "../../src/host/observability/metrics.ts";
import type { MemberList } from "../../src/membership/members.ts";
import { Node } from "../../src/node.ts";
import { stateHash } from "../../src/state/storage/fingerprints.ts";
import { testWriter } from "../../harness/state.ts";
import { failingStore, type FailingStore } from "./failing-store.ts";
import { memoryScopeStores, memoryStore } from "../../harness/memory-store.ts";
import { seededRandom } from "../../harness/seeded-random.ts";
import { silentLog } from "../../harness/silent-log.ts";
import { TestNet } from "./test-net.ts";

export const network: Uint8Array = new Uint8Array(sha256(Buffer.from("network of drivers")));

const latencyMs = 1;
const testMsMax = 3_600_000;
let running: { readonly time: VirtualTime; wallMs(): number } | undefined;

/** The first call in a test starts its time. */
function timeOfTest(): NonNullable<typeof running> {
  if (running !== undefined) return running;
  const time = new VirtualTime(new Prng(1));
  const epochMs = Date.now();
  const started = (running = { time, wallMs: () => epochMs + Math.floor(time.nowMs) });
  const passed = time.runUntil(testMsMax, () => running !== started);
  onTestFinished(() => {
    running = undefined;
    return passed;
  });
  return started;
}

/** A clock whose wall can be set. */
class TestClock extends ProcessClock {
  /** The wall stands still at this time while it is set. */
  stoppedAtMs: number | undefined;
  /** By how much the wall clock is wrong. */
  wrongByMs = 0;

  constructor() {
    const { time, wallMs } = timeOfTest();
    super(time, wallMs);
  }

  override wallMs(): number {
    return this.stoppedAtMs ?? super.wallMs() + this.wrongByMs;
  }
}

/** A peer without a node. */
export function startNet(name: string): TestNet {
  return new TestNet(testWriter(name).identity.peer, { ...timeOfTest(), delayMs: latencyMs });
}

/** A store whose `flushed` can be held back. It is congested meanwhile, and counts how often writers find it so. */
export type TestStore = FailingStore & { hold(): () => void; readonly waits: number };

function holdableStore(inner: Store): TestStore {
  const failing = failingStore(inner);
  let held: Promise<void> | undefined;
  let waits = 0;
  return {
    get: (key) => failing.get(key),
    range: (options) => failing.range(options),
    transaction: (work) => failing.transaction(work),
    sizeBytes: () => failing.sizeBytes(),
    close: () => failing.close(),
    failAfter: (writes) => failing.failAfter(writes),
    get writes() {
      return failing.writes;
    },
    flushed: async () => {
      await failing.flushed();
      await held;
    },
    congestion: () => {
      if (held !== undefined) waits++;
      return held;
    },
    get waits() {
      return waits;
    },
    hold: () => {
      const { promise, resolve } = Promise.withResolvers<void>();
      held = promise;
      return () => {
        held = undefined;
        resolve();
      };
    },
  };
}

export type TestNode = {
  readonly identity: Identity;
  readonly clock: TestClock;
  readonly log: Log;
  readonly metrics: Metrics;
  readonly store: TestStore;
  readonly net: TestNet;
  readonly state: StateWithHistory;
  readonly members: MemberList;
  readonly node: Node;
};

/** A started driver that ends with the test. */
export function startNode(
  name: string,
  { wrongByMs = 0, quotaBytes = Number.POSITIVE_INFINITY, scopeStores = memoryScopeStores() } = {},
): TestNode {
  const { identity } = testWriter(name);
  const clock = new TestClock();
  clock.wrongByMs = wrongByMs;
  const metrics = createMetrics();
  const store = holdableStore(memoryStore());
  const net = startNet(name);
  const random = seededRandom(name.length);
  const state = new StateWithHistory({
    store,
    identity,
    network,
    random,
    origin: "here",
    quotaBytes: () => quotaBytes,
    nowMs: (): number => node.clocks.medianMs(),
  });
  const parts = {
    clock,
    random,
    log: silentLog,
    metrics,
    store,
    net,
    pubsub: net.pubsub,
    state,
    identity,
    network,
  };
  const node = new Node({ ...parts, scopeStores });
  onTestFinished(async () => {
    node.stop();
    await store.close();
  });
  node.start();
  return {
    identity,
    clock,
    log: silentLog,
    metrics,
    store,
    net,
    state,
    members: node.members,
    node,
  };
}

/** Waits until it holds; fails after that much virtual time. */
export async function until(condition: () => boolean, withinMs = 10_000): Promise<void> {
  const clock = new TestClock();
  while (!condition() && clock.monotonicMs() < withinMs) await clock.sleep(withinMs / 10_000);
  expect(condition()).toBe(true);
}

/** Connects two nodes and waits until they have compared their clocks; then gossip carries their writes. */
export async function meet(a: TestNode, b: TestNode): Promise<void> {
  a.net.connect(b.net);
  await until(() => a.node.clocks.neighbours > 0 && b.node.clocks.neighbours > 0);
}

export function digestOf({ state }: TestNode): string {
  return stateHash(state).digest;
}
