/** Starts real nodes on loopback for tests, and stops and cleans them up after each test. */
import { join } from "node:path";
import { expect, onTestFinished } from "vitest";
import { encodeUtf8 } from "../../src/core/codec.ts";
import { type Identity, identityFromSeed, sha256 } from "../../src/core/identity.ts";
import type { Clock, Metrics, NetworkKeys } from "../../src/core/ports.ts";
import { createMetrics } from "../../src/host/observability/metrics.ts";
import type { Libp2pNode } from "../../src/net/libp2p/libp2p.ts";
import { type NetDeps, type RunningNet, startNet } from "../../src/net/network.ts";
import { systemClock, systemRandom } from "../../src/host/system.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { silentLog } from "../../harness/silent-log.ts";

export type TestNode = RunningNet & {
  readonly metrics: Metrics;
  readonly options: NetDeps;
  /** Stops it and starts it again with the same identity and book. */
  restart(changes?: Partial<NetDeps>): Promise<TestNode>;
};

/** A network that no other test has. */
export function testNetwork(name: string, changes: Partial<NetworkKeys> = {}): NetworkKeys {
  const unique = `${name} ${process.pid} ${performance.timeOrigin}`;
  return {
    id: sha256(encodeUtf8(`id ${unique}`)),
    name,
    secret: sha256(encodeUtf8(`secret ${unique}`)),
    epoch: 1,
    ...changes,
  };
}

export function testIdentity(): Identity {
  return identityFromSeed(systemRandom.bytes(32));
}

/** Starts a node on 127.0.0.1 without rendezvous port, mDNS or bootstrap, unless told otherwise. */
export async function node(
  network: NetworkKeys,
  changes: Partial<NetDeps> = {},
  start: typeof startNet = startNet,
): Promise<TestNode> {
  const metrics = createMetrics();
  const options: NetDeps = {
    identity: testIdentity(),
    network,
    listen: ["/ip4/127.0.0.1/tcp/0"],
    rendezvousPort: false,
    bootstrap: [],
    mdns: false,
    connectionsWanted: 20,
    connectionsMax: 100,
    addressBookFile: changes.addressBookFile ?? join(temporaryFolder(), "addresses.json"),
    faults: true,
    clock: systemClock,
    random: systemRandom,
    log: silentLog,
    metrics,
    ...changes,
  };
  const net = await start(options);
  onTestFinished(() => net.stop());
  const restart = async (more: Partial<NetDeps> = {}): Promise<TestNode> => {
    await net.stop();
    return node(network, { ...options, metrics: createMetrics(), ...more }, start);
  };
  return Object.assign(net, { metrics: options.metrics, options, restart });
}

/** Starts nodes that each know only their predecessor. */
export async function chain(
  count: number,
  network: NetworkKeys,
  changes: (index: number) => Partial<NetDeps> = () => ({}),
): Promise<TestNode[]> {
  const nodes: TestNode[] = [];
  for (let index = 0; index < count; index++) {
    const bootstrap = nodes.at(-1)?.addresses() ?? [];
    nodes.push(await node(network, { bootstrap, ...changes(index) }));
  }
  return nodes;
}

/** Waits until the condition holds, and returns the time it took. */
export async function until(
  what: string,
  condition: () => boolean,
  timeoutMs = 25_000,
): Promise<number> {
  const startedAt = performance.now();
  await expect
    .poll(condition, {
      timeout: timeoutMs,
      interval: 20,
      message: `not within ${timeoutMs} ms: ${what}`,
    })
    .toBe(true);
  return performance.now() - startedAt;
}

export function connectedAll(nodes: readonly TestNode[], wanted = nodes.length - 1): boolean {
  return nodes.every((each) => each.connected().length >= wanted);
}

/** The inner libp2p node, to simulate a malicious peer. */
export function insideOf(each: TestNode): Libp2pNode {
  return (each as unknown as { readonly libp2p: Libp2pNode }).libp2p;
}

/** A clock that only `pass` advances, for code without timers. */
export function manualClock(): Clock & { pass(ms: number): void } {
  let nowMs = 1_000;
  return {
    ...systemClock,
    wallMs: () => nowMs,
    monotonicMs: () => nowMs,
    pass: (ms) => void (nowMs += ms),
  };
}

/** A clock with delays that are shorter by a factor. */
export function hastyClock(factor: number): Clock {
  return { ...systemClock, after: (delayMs, run) => systemClock.after(delayMs / factor, run) };
}

/** A clock that only `pass` advances; it runs due timers in order. */
export function virtualClock(): Clock & { pass(ms: number): Promise<void> } {
  const timers = new Set<{ atMs: number; run: () => void }>();
  let nowMs = 0;
  const after = (delayMs: number, run: () => void): (() => void) => {
    const timer = { atMs: nowMs + delayMs, run };
    timers.add(timer);
    return () => void timers.delete(timer);
  };
  const pass = async (ms: number): Promise<void> => {
    const untilMs = nowMs + ms;
    for (;;) {
      const [next] = [...timers].toSorted((a, b) => a.atMs - b.atMs);
      if (next === undefined || next.atMs > untilMs) break;
      timers.delete(next);
      nowMs = next.atMs;
      next.run();
      await new Promise((resolve) => setImmediate(resolve));
    }
    nowMs = untilMs;
  };
  const sleep = (delayMs: number): Promise<void> =>
    new Promise((resolve) => after(delayMs, resolve));
  return { wallMs: () => nowMs, monotonicMs: () => nowMs, after, sleep, pass };
}
