/** What the simulated gossip and membership are held against: the same measures on real daemons of this machine. */
import { valueBody } from "../../../src/api/client/client.ts";
import { readFileSync } from "node:fs";
import { availableParallelism, loadavg } from "node:os";
import type { Status } from "../../../src/features/status/health/schema.ts";
import { readRecord } from "../../../testnet/lab/record/testnet.ts";
import { connect, type LiveNode } from "../../../testnet/lab/processes/nodes.ts";
import { MembershipObservers } from "./membership-observers.ts";
import type { TemporaryTestnet } from "../../../testnet/run/steps/temporary-testnet.ts";
import { percentile } from "../../../src/core/percentile.ts";
import { createTestnet, rounded } from "../../support/measurement.ts";

export type Percentiles = { readonly p50: number; readonly p99: number; readonly max: number };

export type DaemonMeasurements = {
  readonly nodes: number;
  readonly cores: number;
  /** Runnable processes of the whole machine before (one minute's mean): others' work makes all times longer. */
  readonly loadBefore: number;
  readonly connections: number;
  readonly meshPeers: number;
  /** Of the replicated state before the first write, per member. */
  readonly entriesPerMember: number;
  readonly stateBytesPerMember: number;
  readonly idleBytesPerNodeAndSecond: number | null;
  readonly idleCpuMsPerNodeAndSecond: number;
  readonly writes: number;
  readonly writesPerSecond: number;
  /** From the request of a put to its appearance in the watch of another node, over all pairs; and of the last node. */
  readonly visibleMs: Percentiles;
  readonly lastVisibleMs: Percentiles;
  /** Until the writer's client was answered. */
  readonly acknowledgedMs: Percentiles;
  /** Of a message, by a node that did not publish it. */
  readonly copies: number;
  /** Share of the received messages that were not relayed (src/gossip/relay-pruner.ts). */
  readonly prunedShare: number;
  readonly cpuMsPerWriteAndNode: number;
  /** The measuring process's own, which shares the cores. */
  readonly observerCpuMsPerWriteAndNode: number;
  readonly busyBytesPerNodeAndSecond: number | null;
  readonly kills: number;
  /** From kill -9 to `failed`, over all pairs of victim and survivor; and of the last survivor. */
  readonly failedMs: Percentiles;
  readonly lastFailedMs: Percentiles;
  readonly falseFailed: number;
};

export type CalibrationOptions = {
  readonly nodes: number;
  readonly writes: number;
  readonly writesPerSecond: number;
  readonly kills: number;
  readonly idleMs: number;
  /** The loopback interface is this run's alone. */
  readonly ownLoopback: boolean;
};

const namespace = "default";
const prefix = "scale/";
const appearanceTimeoutMs = 90_000;
/** Until the meshes and the walks of the DHT have settled. */
const settleMs = 20_000;
/** Not measured: the first writes of a process run code that V8 has not compiled yet. */
const warmUpWrites = 200;

function percentilesOf(sample: readonly number[]): Percentiles {
  const [p50, p99] = [percentile(sample, 50), percentile(sample, 99)];
  return { p50: rounded(p50), p99: rounded(p99), max: rounded(Math.max(...sample)) };
}

function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length;
}

/** Bytes that the loopback interface carried so far, all headers included; undefined where the system does not say. */
function loopbackBytes(): number | undefined {
  try {
    const line = /^\s*lo:\s*(\d+)/m.exec(readFileSync("/proc/net/dev", "utf8"));
    return line?.[1] === undefined ? undefined : Number(line[1]);
  } catch {
    return undefined; // not Linux
  }
}

type ResourceTotals = {
  readonly atMs: number;
  readonly bytes: number | undefined;
  readonly ownMs: number;
};

function totals(): ResourceTotals {
  const { user, system } = process.cpuUsage();
  return { atMs: performance.now(), bytes: loopbackBytes(), ownMs: (user + system) / 1_000 };
}

function bytesRate(
  from: ResourceTotals,
  to: ResourceTotals,
  options: CalibrationOptions,
): number | null {
  if (!options.ownLoopback || from.bytes === undefined || to.bytes === undefined) return null;
  return Math.round((to.bytes - from.bytes) / ((to.atMs - from.atMs) / 1_000) / options.nodes);
}

function statuses(nodes: readonly LiveNode[]): Promise<Status[]> {
  return Promise.all(nodes.map(({ client }) => client.request("GET /v1/status")));
}

function cpuMs(all: readonly Status[]): number {
  return all.reduce((sum, { process: { cpuMs: ms } }) => sum + ms, 0);
}

function metricSum(all: readonly Status[], name: string): number {
  return all.reduce((sum, { counters }) => sum + (counters[name] ?? 0), 0);
}

/** The times at which keys appear in the watches of some nodes. */
class KeyArrivals {
  readonly #seen = new Map<string, number[]>();
  readonly #wanted: number;
  readonly #end = new AbortController();
  #wake = Promise.withResolvers<void>();

  constructor(nodes: readonly LiveNode[]) {
    this.#wanted = nodes.length;
    for (const node of nodes) void this.#watch(node);
  }

  /** When each of them had the key. */
  async of(key: string): Promise<readonly number[]> {
    const deadline = performance.now() + appearanceTimeoutMs;
    for (;;) {
      const times = this.#seen.get(key) ?? [];
      if (times.length >= this.#wanted) return times;
      if (performance.now() > deadline) throw new Error(`${key} did not reach all`);
      await Promise.race([this.#wake.promise, sleep(1_000)]);
    }
  }

  close(): void {
    this.#end.abort();
  }

  async #watch({ node, client }: LiveNode): Promise<void> {
    const { signal } = this.#end;
    try {
      for await (const { key } of client.stream("GET /v1/watch/{ns}", {
        ns: namespace,
        query: { prefix, cursor: "0" },
        signal,
      })) {
        const times = this.#seen.get(key) ?? [];
        times.push(performance.now());
        this.#seen.set(key, times);
        this.#wake.resolve();
        this.#wake = Promise.withResolvers();
      }
    } catch (error) {
      if (!signal.aborted) process.stderr.write(`${node.name}: ${String(error)}\n`);
    }
  }
}

async function put({ client }: LiveNode, key: string): Promise<number> {
  const startedAt = performance.now();
  await client.request("PUT /v1/kv/{ns}/{key}", {
    ns: namespace,
    key,
    ...valueBody({ kind: "text", bytes: Buffer.from(`value of ${key}`) }),
  });
  return performance.now() - startedAt;
}

async function measureIdle(
  nodes: readonly LiveNode[],
  options: CalibrationOptions,
): Promise<Pick<DaemonMeasurements, "idleBytesPerNodeAndSecond" | "idleCpuMsPerNodeAndSecond">> {
  const [before, from] = [await statuses(nodes), totals()];
  await sleep(options.idleMs);
  const [to, after] = [totals(), await statuses(nodes)];
  const seconds = (to.atMs - from.atMs) / 1_000;
  return {
    idleBytesPerNodeAndSecond: bytesRate(from, to, options),
    idleCpuMsPerNodeAndSecond: rounded((cpuMs(after) - cpuMs(before)) / seconds / nodes.length),
  };
}

type WritesMeasured = Pick<
  DaemonMeasurements,
  | "writes"
  | "writesPerSecond"
  | "visibleMs"
  | "lastVisibleMs"
  | "acknowledgedMs"
  | "copies"
  | "prunedShare"
  | "cpuMsPerWriteAndNode"
  | "observerCpuMsPerWriteAndNode"
  | "busyBytesPerNodeAndSecond"
>;

async function measureWrites(
  nodes: readonly LiveNode[],
  idleCpuMs: number,
  options: CalibrationOptions,
): Promise<WritesMeasured> {
  const [writer, ...others] = nodes;
  if (writer === undefined) throw new Error("there is no node 0");
  const appearances = new KeyArrivals(others);
  for (let index = 0; index < warmUpWrites; index++) {
    await put(writer, `${prefix}warm-up/${index}`);
    await appearances.of(`${prefix}warm-up/${index}`);
  }
  await sleep(settleMs / 4);
  const [before, from] = [await statuses(nodes), totals()];
  const [visible, last, acknowledged]: number[][] = [[], [], []];
  for (let index = 0; index < options.writes; index++) {
    const key = `${prefix}${index}`;
    const startedAt = performance.now();
    acknowledged!.push(await put(writer, key));
    const times = (await appearances.of(key)).map((atMs) => atMs - startedAt);
    visible!.push(...times);
    last!.push(Math.max(...times));
    const nextAt = startedAt + 1_000 / options.writesPerSecond;
    await sleep(Math.max(0, nextAt - performance.now()));
  }
  const [to, after] = [totals(), await statuses(nodes)];
  appearances.close();
  const seconds = (to.atMs - from.atMs) / 1_000;
  const grown = (name: string): number => metricSum(after, name) - metricSum(before, name);
  const spentMs = cpuMs(after) - cpuMs(before) - idleCpuMs * seconds * nodes.length;
  const heard = grown("gossip.received");
  return {
    writes: options.writes,
    writesPerSecond: rounded(options.writes / seconds),
    visibleMs: percentilesOf(visible!),
    lastVisibleMs: percentilesOf(last!),
    acknowledgedMs: percentilesOf(acknowledged!),
    copies: rounded((heard + grown("gossip.duplicates")) / heard),
    prunedShare: Math.round((100 * grown("gossip.relays_pruned")) / heard) / 100,
    cpuMsPerWriteAndNode: rounded(spentMs / options.writes / nodes.length),
    observerCpuMsPerWriteAndNode: rounded((to.ownMs - from.ownMs) / options.writes / others.length),
    busyBytesPerNodeAndSecond: bytesRate(from, to, options),
  };
}

async function measureKills(
  testnet: TemporaryTestnet,
  witnesses: MembershipObservers,
  options: CalibrationOptions,
): Promise<Pick<DaemonMeasurements, "kills" | "failedMs" | "lastFailedMs" | "falseFailed">> {
  const rows = readRecord(testnet.dir).record.nodes;
  const dead = new Set<string>();
  const [each, last]: number[][] = [[], []];
  const since = performance.now();
  for (let at = 0; at < options.kills; at++) {
    const victim = rows[(at * 7 + 3) % rows.length];
    if (victim?.process === undefined || victim.process === null) throw new Error("no victim");
    dead.add(victim.name);
    const startedAt = performance.now();
    process.kill(victim.process.pid, "SIGKILL");
    const survivors = rows.filter(({ name }) => !dead.has(name));
    await witnesses.until(`${victim.name} is failed`, appearanceTimeoutMs, () =>
      survivors.every(({ name }) => witnesses.says(name, victim.name) === "failed"),
    );
    const times = witnesses
      .since(startedAt)
      .filter(({ of, status, by }) => of === victim.name && status === "failed" && !dead.has(by))
      .map(({ atMs }) => atMs - startedAt);
    each!.push(...times);
    last!.push(Math.max(...times));
    await sleep(4_000);
  }
  const wrong = witnesses
    .since(since)
    .filter(({ status, of }) => status === "failed" && !dead.has(of));
  return {
    kills: options.kills,
    failedMs: percentilesOf(each!),
    lastFailedMs: percentilesOf(last!),
    falseFailed: wrong.length,
  };
}

/** Starts that many daemons, measures them at rest, while one of them writes, and while some are killed. */
export async function measureDaemons(options: CalibrationOptions): Promise<DaemonMeasurements> {
  const loadBefore = rounded(loadavg()[0] ?? 0);
  const testnet = createTestnet();
  const witnesses = new MembershipObservers();
  try {
    await testnet.up(options.nodes);
    const nodes = readRecord(testnet.dir).record.nodes.map((row) => connect(row));
    const names = nodes.map(({ node }) => node.name);
    witnesses.listen(nodes);
    await witnesses.until("all say that all are alive", appearanceTimeoutMs, () =>
      names.every((name) => names.every((of) => witnesses.says(name, of) === "alive")),
    );
    await sleep(settleMs);
    const { state } = await nodes[0]!.client.request("GET /v1/status");
    const idle = await measureIdle(nodes, options);
    const writes = await measureWrites(nodes, idle.idleCpuMsPerNodeAndSecond, options);
    const all = await statuses(nodes);
    const kills = await measureKills(testnet, witnesses, options);
    return {
      nodes: options.nodes,
      cores: availableParallelism(),
      loadBefore,
      connections: rounded(mean(all.map(({ connections }) => connections))),
      meshPeers: rounded(mean(all.map((status) => meshPeersOf(status)))),
      entriesPerMember: rounded(state.entries / options.nodes),
      stateBytesPerMember: Math.round(state.bytes / options.nodes),
      ...idle,
      ...writes,
      ...kills,
    };
  } finally {
    witnesses.close();
    await testnet.down();
  }
}

function meshPeersOf({ gossip }: Status): number {
  const topic = gossip.topics.find((one) => one.topic.endsWith("/state"));
  return topic?.meshPeers ?? 0;
}
