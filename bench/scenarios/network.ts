/**
 * Measures what the README promises of a network of ten: `npm run bench -- network [--nodes 10] [--json]`. Nothing is
 * left out and nothing repeated. The exit code is 1 when a promise was missed.
 */
import { parseArgs } from "node:util";
import { valueBody } from "../../src/api/client/client.ts";
import { waitForConvergence, waitForFullMembership } from "../../testnet/checkers/convergence.ts";
import { formatNodeSet } from "../../testnet/record/node-set.ts";
import { percentile } from "../../src/core/percentile.ts";
import type { LiveNode } from "../../testnet/processes/nodes.ts";
import type { TemporaryTestnet } from "../../testnet/commands/temporary-testnet.ts";
import { createTestnet, type Measurement, report, requireThat, rounded } from "../measurement.ts";

const { values } = parseArgs({
  options: { json: { type: "boolean", default: false }, nodes: { type: "string", default: "10" } },
});

/** After a failure the testnet is left running. */
async function* measureNetwork(count: number): AsyncGenerator<Measurement> {
  const testnet = createTestnet();
  try {
    yield await measureStart(testnet, count);
    yield await measureLatency(testnet);
    yield await measurePartition(testnet);
    yield await measureRestart(testnet, count);
  } catch (error) {
    process.stderr.write(`failed; look at it with: coterie testnet status --dir ${testnet.dir}\n`);
    throw error;
  }
  await testnet.down();
}

/** From the command to its end, which is when every node counts all members and is connected to five or more. */
async function measureStart(testnet: TemporaryTestnet, count: number): Promise<Measurement> {
  const startedAt = performance.now();
  await testnet.runProcess("up", "-n", String(count));
  const value = rounded(performance.now() - startedAt);
  const statuses = await Promise.all(
    testnet.live().map(({ client }) => client.request("GET /v1/status")),
  );
  const members = Math.min(...statuses.map((status) => status.members.alive));
  const connections = Math.min(...statuses.map((status) => status.connections));
  requireThat(members === count, `every node counts ${count} members`);
  requireThat(connections >= Math.min(5, count - 1), "every node is connected to five others");
  const what = `testnet up -n ${count}: all members, 5 connections or more`;
  return { what, wanted: 20_000, value, unit: "ms", details: { members, connections } };
}

const latencyNamespace = "default";
const latencyPrefix = "latency/";
const latencyPuts = 100;

/** Tells when a key has been read on one node: seen in its `watch`, then got with the value that was put. */
class KeyReader {
  readonly #node: LiveNode;
  readonly #wanted = new Map<string, () => void>();
  readonly #stop = new AbortController();
  readonly #watching: Promise<void>;

  constructor(node: LiveNode) {
    this.#node = node;
    this.#watching = this.#watch();
  }

  async readAt(key: string, value: string): Promise<number> {
    await new Promise<void>((resolve) => this.#wanted.set(key, resolve));
    const { bytes } = await this.#node.client.requestBytes("GET /v1/kv/{ns}/{key}", {
      ns: latencyNamespace,
      key,
    });
    const now = performance.now();
    requireThat(
      Buffer.from(bytes).toString() === value,
      `${this.#node.node.name} read what was put`,
    );
    return now;
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await this.#watching;
  }

  async #watch(): Promise<void> {
    const { signal } = this.#stop;
    try {
      for await (const { key } of this.#node.client.stream("GET /v1/watch/{ns}", {
        ns: latencyNamespace,
        query: { prefix: latencyPrefix, cursor: "0" },
        signal,
      })) {
        this.#wanted.get(key)?.();
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }
}

/** Puts on node 0, one after the other; each counts with the last of the other nodes to have read it. */
async function measureLatency(testnet: TemporaryTestnet): Promise<Measurement> {
  const [writer, ...others] = testnet.live();
  if (writer === undefined) throw new Error("there is no node 0");
  const readers = others.map((node) => new KeyReader(node));
  const put = async (key: string): Promise<number[]> => {
    const value = `value of ${key}`;
    const reads = readers.map((reader) => reader.readAt(key, value));
    const startedAt = performance.now();
    await writer.client.request("PUT /v1/kv/{ns}/{key}", {
      ns: latencyNamespace,
      key,
      ...valueBody({ kind: "text", bytes: Buffer.from(value) }),
    });
    return (await Promise.all(reads)).map((readAt) => readAt - startedAt);
  };
  await put(`${latencyPrefix}not counted: opens the watches`);
  const each: number[] = [];
  const slowest: number[] = [];
  for (let index = 0; index < latencyPuts; index++) {
    const times = await put(`${latencyPrefix}${index}`);
    each.push(...times);
    slowest.push(Math.max(...times));
  }
  await Promise.all(readers.map((reader) => reader.stop()));
  return {
    what: `put on node 0 read on all ${others.length} others, p99 of ${latencyPuts}`,
    wanted: 300,
    value: rounded(percentile(slowest, 99)),
    unit: "ms",
    details: {
      lastReaderMedian: rounded(percentile(slowest, 50)),
      lastReaderMax: rounded(Math.max(...slowest)),
      anyReaderMedian: rounded(percentile(each, 50)),
      anyReaderP99: rounded(percentile(each, 99)),
    },
  };
}

const partitionNamespace = "default";
const partitionPuts = 1_000;
const settleMs = 60_000;

async function keysOn({ client }: LiveNode, prefix: string): Promise<number> {
  return (
    await client.request("GET /v1/kv/{ns}", {
      ns: partitionNamespace,
      query: { prefix, limit: 10_000 },
    })
  ).items.length;
}

/** Every node of the side puts its share, one after the other; resolves with the time it took all of them. */
async function putOn(side: readonly LiveNode[], prefix: string): Promise<number> {
  const startedAt = performance.now();
  await Promise.all(
    side.map(async ({ client }, own) => {
      for (let index = own; index < partitionPuts; index += side.length) {
        const bytes = Buffer.from(`value ${index}`);
        await client.request("PUT /v1/kv/{ns}/{key}", {
          ns: partitionNamespace,
          key: `${prefix}${index}`,
          ...valueBody({ kind: "text", bytes }),
        });
      }
    }),
  );
  return performance.now() - startedAt;
}

/** From the `heal` command to equal digests everywhere. */
async function measurePartition(testnet: TemporaryTestnet): Promise<Measurement> {
  const nodes = testnet.live();
  const half = Math.ceil(nodes.length / 2);
  const sides = [nodes.slice(0, half), nodes.slice(half)];
  const sets = sides.map((side) => formatNodeSet(side.map(({ node }) => node.index)));
  await testnet.runProcess("partition", ...sets);
  const putMs = await Promise.all(sides.map((side, at) => putOn(side, `cut/${at}/`)));
  for (const [at, side] of sides.entries()) {
    const { equal } = await waitForConvergence(side, { timeoutMs: settleMs });
    requireThat(equal, `side ${at} agrees within itself`);
    for (const node of side) {
      requireThat(
        (await keysOn(node, `cut/${at}/`)) === partitionPuts,
        "a side reads all of its own keys",
      );
      requireThat((await keysOn(node, `cut/${1 - at}/`)) === 0, "and none of the other's");
    }
  }
  const startedAt = performance.now();
  await testnet.runProcess("heal");
  const healedAt = performance.now();
  const { equal, tookMs } = await waitForConvergence(nodes, { timeoutMs: settleMs });
  const value = rounded(performance.now() - startedAt);
  requireThat(equal, `all digests are equal within ${settleMs / 1_000} s`);
  const keys = await Promise.all(nodes.map((node) => keysOn(node, "cut/")));
  requireThat(
    keys.every((count) => count === 2 * partitionPuts),
    `every node has ${2 * partitionPuts} keys`,
  );
  return {
    what: `partition ${sets.join(" ")}, ${partitionPuts} puts a side, heal: equal digests`,
    wanted: 5_000,
    value,
    unit: "ms",
    details: {
      keysOnEach: 2 * partitionPuts,
      healCommandMs: rounded(healedAt - startedAt),
      afterItMs: rounded(tookMs),
      putsMsSlowerSide: rounded(Math.max(...putMs)),
    },
  };
}

const timeoutMs = 120_000;

/** All nodes killed and started again; from the `start` command until they have found each other and agree. */
async function measureRestart(testnet: TemporaryTestnet, count: number): Promise<Measurement> {
  const all = `0-${count - 1}`;
  const addressOf = (): (string | undefined)[] =>
    testnet.live().map(({ node }) => node.addresses[0]);
  const before = addressOf();
  await testnet.runProcess("kill", all);
  const startedAt = performance.now();
  await testnet.runProcess("start", all);
  const readyAt = performance.now();
  const nodes = testnet.live();
  requireThat(nodes.length === count, "every node runs again");
  const { whole } = await waitForFullMembership(nodes, { timeoutMs });
  requireThat(whole, `they find each other within ${timeoutMs / 1_000} s`);
  const wholeAt = performance.now();
  const { equal } = await waitForConvergence(nodes, { timeoutMs });
  requireThat(equal, "they agree");
  const kept = addressOf().filter((address, at) => address === before[at]).length;
  requireThat(kept === 0, "every node has a new port");
  return {
    what: `all ${count} killed and started on new ports: whole again`,
    wanted: 30_000,
    value: rounded(performance.now() - startedAt),
    unit: "ms",
    details: {
      startCommandMs: rounded(readyAt - startedAt),
      foundMs: rounded(wholeAt - startedAt),
    },
  };
}

await report(measureNetwork(Number(values.nodes)), values);
