/** Asks each node of a testnet for its own view, once a second while a page is open. */
import { setTimeout as sleep } from "node:timers/promises";
import { CoterieError } from "../../src/core/errors.ts";
import { formatShape } from "../faults/faults.ts";
import { formatPartition } from "../faults/partition.ts";
import { type LiveNode, LiveTestnet, nodeState } from "../processes/nodes.ts";
import type { TestnetRecord } from "../record/schema.ts";
import type { NodeReport, TestnetView } from "./messages.ts";

const intervalMs = 1_000;
export const answerMsMax = 2_000;

/** Yields the testnet at first, and when something has changed. */
export async function* watchTestnet(dir: string, signal: AbortSignal): AsyncGenerator<TestnetView> {
  const testnet = new LiveTestnet(dir);
  let last = "";
  for (;;) {
    const view = await readTestnet(testnet);
    const text = JSON.stringify(view);
    if (text !== last) yield view;
    last = text;
    await sleep(intervalMs, undefined, { signal });
  }
}

async function readTestnet(testnet: LiveTestnet): Promise<TestnetView> {
  const record = testnet.record();
  const live = new Map(testnet.live().map((each) => [each.node.index, each]));
  const nodes = record.nodes.map(async (node) => {
    const { index, name } = node;
    return { index, name, state: nodeState(node), report: await reportOf(live.get(index)) };
  });
  return {
    dir: testnet.dir,
    nodes: await Promise.all(nodes),
    hasDaemons: record.nodes.some(({ socketPath }) => socketPath !== null),
    partition: record.partition,
    linkFaults: linkFaults(record),
  };
}

async function reportOf(live: LiveNode | undefined): Promise<NodeReport | null> {
  if (live === undefined) return null;
  try {
    const { members, state } = await live.client.request("GET /v1/status", {
      timeoutMs: answerMsMax,
    });
    return { alive: members.alive, entries: state.entries, digest: state.digest };
  } catch (error) {
    if (error instanceof CoterieError) return null; // it is starting, stopping or busy
    throw error;
  }
}

/** Links with the same faults are in one line. */
function linkFaults({ oneWay, links }: TestnetRecord): string[] {
  const cuts = oneWay.map((cut) => `${formatPartition({ partition: null, oneWay: [cut] })}: cut`);
  const byShape = Map.groupBy(links, ({ shape }) => formatShape(shape));
  const shaped = [...byShape].map(([shape, alike]) => {
    return `${alike.map(({ from, to }) => `${from} > ${to}`).join(", ")}: ${shape}`;
  });
  return [...cuts, ...shaped];
}
