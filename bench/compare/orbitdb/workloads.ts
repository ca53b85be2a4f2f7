/** The work that Coterie and OrbitDB both do. Each workload ends by reading all data back. */
import { setTimeout as sleep } from "node:timers/promises";
import { median } from "../../../src/core/percentile.ts";
import type { Row } from "../../support/comparison.ts";
import { value } from "../../support/http.ts";
import { requireThat } from "../../support/measurement.ts";
import { runIn } from "../../support/namespaces.ts";
import { hasOwnLoopback } from "../../support/own-loopback.ts";
import { rssMiBOf } from "../../support/process-usage.ts";
import { number } from "../../support/report.ts";
import { timed } from "../../support/runs.ts";
import { spreadMs } from "../parts/groups.ts";
import { randomKey } from "../parts/writes.ts";
import type { Replica } from "./replicas.ts";

export type Workload = {
  readonly name: string;
  readonly rows: readonly Row[];
  measure(start: () => Promise<Replica>): Promise<number[]>;
};

const writesApart = 100;

const randomKeys = (length: number): string[] => Array.from({ length }, randomKey);

/** Drops all packets during the work, and closes no connection. Requests still reach the nodes, since they do not use IP. */
async function whileCut(work: () => Promise<unknown>): Promise<void> {
  requireThat(hasOwnLoopback, "the benchmark has a network namespace of its own");
  runIn(
    process.pid,
    "nft 'add table inet cut; add chain inet cut in { type filter hook input priority 0; policy drop; }'",
  );
  try {
    await work();
  } finally {
    runIn(process.pid, "nft delete table inet cut");
  }
}

async function requireOnly(node: Replica, keys: readonly string[]): Promise<void> {
  const held = new Map((await node.list()).map((entry) => [entry.key, entry.value]));
  requireThat(
    held.size === keys.length && keys.every((key) => held.get(key) === value),
    `a node with ${held.size} keys has exactly the ${keys.length} expected keys and their values`,
  );
}

/** The network is cut meanwhile, since a read in OrbitDB would fetch missing blocks. */
function requireKeys(nodes: readonly Replica[], keys: readonly string[]): Promise<void> {
  return whileCut(() => Promise.all(nodes.map((node) => requireOnly(node, keys))));
}

/** Starts two nodes, and resolves when a write of each has reached the other. `startMs` is the second one's start. */
async function startPair(
  start: () => Promise<Replica>,
): Promise<{ one: Replica; other: Replica; keys: string[]; startMs: number }> {
  const one = await start();
  const keys = randomKeys(2);
  await one.putEach(keys.slice(0, 1));
  const { node: other, ms: startMs } = await catchUp(start, keys.slice(0, 1));
  await sleep(3_000); // The gossip meshes form.
  await Promise.all([other.putEach(keys.slice(1)), one.untilHas(keys)]);
  return { one, other, keys, startMs };
}

async function catchUp(
  start: () => Promise<Replica>,
  keys: readonly string[],
): Promise<{ node: Replica; ms: number }> {
  const beganMs = performance.now();
  const node = await start();
  await node.untilHas(keys);
  return { node, ms: performance.now() - beganMs };
}

export function writes(count: number): Workload {
  return {
    name: "writes",
    rows: [
      { what: `${number(count)} single writes, until the writer has them`, unit: "s" },
      { what: "The same, until a peer has them", unit: "s" },
      { what: "A newcomer's start, until it has them", unit: "s" },
      { what: "A newcomer's start, until it has a single key", unit: "s" },
      { what: "RSS of the writer after the writes", unit: "MiB" },
      { what: "RSS of the newcomer after its catch-up", unit: "MiB" },
    ],
    async measure(start) {
      const { one, other, keys: first, startMs } = await startPair(start);
      const added = randomKeys(count);
      const keys = [...first, ...added];
      const writeMs = await timed(() => one.putEach(added));
      const arriveMs = writeMs + (await timed(() => other.untilHas(keys)));
      const writerMiB = rssMiBOf(one.pid);
      await requireKeys([other], keys);
      const newcomer = await catchUp(start, keys);
      const newcomerMiB = rssMiBOf(newcomer.node.pid);
      await requireKeys([newcomer.node], keys);
      const seconds = [writeMs, arriveMs, newcomer.ms, startMs].map((ms) => ms / 1_000);
      return [...seconds, writerMiB, newcomerMiB];
    },
  };
}

export function spread(size: number): Workload {
  return {
    name: "spread",
    rows: [
      { what: `One write to all of ${size} nodes`, unit: "ms" },
      { what: "RSS of the median node after 100 such writes", unit: "MiB" },
    ],
    async measure(start) {
      const nodes: Replica[] = [];
      while (nodes.length < size) nodes.push(await start());
      const keys: string[] = [];
      const write = (key: string): Promise<unknown> => {
        keys.push(key);
        return nodes[0]!.putEach([key]);
      };
      const latencyMs = await spreadMs(
        write,
        nodes.map((node) => () => node.untilHas(keys)),
      );
      const rssMiB = median(nodes.map(({ pid }) => rssMiBOf(pid)));
      await requireKeys(nodes, keys);
      return [...latencyMs, rssMiB];
    },
  };
}

export function healing(cutSeconds: number): Workload {
  const what = `Healing after a cut of ${cutSeconds} s, with ${writesApart} writes on each side`;
  return {
    name: "healing",
    rows: [{ what, unit: "s" }],
    async measure(start) {
      const { one, other, keys } = await startPair(start);
      const [left, right] = [randomKeys(writesApart), randomKeys(writesApart)];
      const writeApart = async (node: Replica, own: readonly string[]): Promise<void> => {
        await node.putEach(own);
        await requireOnly(node, [...keys, ...own]);
      };
      await whileCut(() =>
        Promise.all([writeApart(one, left), writeApart(other, right), sleep(cutSeconds * 1_000)]),
      );
      const all = [...keys, ...left, ...right];
      const ms = await timed(() =>
        Promise.all([one.untilHas(all), other.untilHas([...keys, ...right, ...left])]),
      );
      await requireKeys([one, other], all);
      return [ms / 1_000];
    },
  };
}
