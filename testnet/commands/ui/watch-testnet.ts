/** Asks each node of a testnet for its own view while a page is open. */
import { setTimeout as sleep } from "node:timers/promises";
import { formatShape } from "../../lab/faults/faults.ts";
import { formatPartition, reachableNodes } from "../../lab/record/partition.ts";
import { type LiveNode, LiveTestnet, nodeState } from "../../lab/processes/nodes.ts";
import type { TestnetRecord } from "../../lab/record/schema.ts";
import { versionOf } from "../../judge/verdict/compare.ts";
import type { NodeData } from "../../judge/verdict/node-data.ts";
import { readVerdict, verdictLines } from "../../judge/verdict/verdict.ts";
import type { Link, NodeReport, TestnetView } from "./messages.ts";
import { Pace } from "./pace.ts";

const tickMs = 500;
export const answerMsMax = 2_000;

/** Yields the testnet at first, and when something has changed. */
export async function* watchTestnet(
  dir: string,
  signal: AbortSignal,
  pace = new Pace(),
): AsyncGenerator<TestnetView> {
  const testnet = new LiveTestnet(dir);
  let last = "";
  let faults = faultsOf(testnet.record());
  for (;;) {
    const view = await readTestnet(testnet);
    const askedAtMs = performance.now();
    const text = JSON.stringify(view);
    if (text !== last) yield view;
    last = text;
    do {
      await sleep(tickMs, undefined, { signal });
      const current = faultsOf(testnet.record());
      if (current !== faults) pace.hurry();
      faults = current;
    } while (!pace.isDue(askedAtMs, view.nodes.length));
  }
}

/** Changes with each fault, wherever it was injected. It takes no request to a daemon. */
function faultsOf({ nodes, partition, oneWay, links }: TestnetRecord): string {
  return JSON.stringify([nodes.map(nodeState), partition, oneWay, links]);
}

async function readTestnet(testnet: LiveTestnet): Promise<TestnetView> {
  const live = testnet.live();
  const [verdict, links] = await Promise.all([
    readVerdict(live, { timeoutMs: answerMsMax }),
    readLinks(live, testnet.record()),
  ]);
  // The record is read last, so that a link that a partition has just closed counts as cut.
  const record = testnet.record();
  const indexes = record.nodes.map(({ index }) => index);
  const nodes = record.nodes.map((node) => {
    const { index, name, peerId } = node;
    const reached = new Set(reachableNodes(record, indexes.length, index));
    const cutFrom = indexes.filter((other) => !reached.has(other));
    const report = reportOf(index, verdict.answers);
    return { index, name, peerId, state: nodeState(node), cutFrom, report };
  });
  return {
    dir: testnet.dir,
    nodes,
    links,
    comparison: verdictLines(verdict),
    isPartial: verdict.unchecked.length > 0,
    hasDaemons: record.nodes.some(({ socketPath }) => socketPath !== null),
    partition: record.partition,
    linkFaults: linkFaults(record),
  };
}

/** A node that does not answer reports no links; the comparison of the data names it. */
async function readLinks(live: readonly LiveNode[], { nodes }: TestnetRecord): Promise<Link[]> {
  const indexOf = new Map(nodes.map(({ peerId, index }) => [peerId, index]));
  const linksOf = async ({ node, client }: LiveNode): Promise<Link[]> => {
    const { peers } = await client.request("GET /v1/gossip", { timeoutMs: answerMsMax });
    return peers.flatMap(({ peerId, inMesh }) => {
      const other = indexOf.get(peerId);
      if (other === undefined) return [];
      return { a: Math.min(node.index, other), b: Math.max(node.index, other), inMesh };
    });
  };
  const results = await Promise.allSettled(live.map(linksOf));
  const ends = results.flatMap((each) => (each.status === "fulfilled" ? each.value : []));
  return [...Map.groupBy(ends, ({ a, b }) => `${a} ${b}`).values()]
    .map((both) => both.find(({ inMesh }) => inMesh) ?? both[0]!)
    .toSorted((one, other) => one.a - other.a || one.b - other.b);
}

function reportOf(index: number, answers: readonly NodeData[]): NodeReport | null {
  const data = answers.find((each) => each.index === index);
  if (data === undefined) return null;
  const { alive, entries, digest } = data;
  return { alive, entries, digest, version: versionOf(data, answers) };
}

/** Links with the same faults are in one line. */
function linkFaults({ oneWay, links }: TestnetRecord): string[] {
  const cuts = oneWay.map(
    (cut) => `${formatPartition({ partition: null, oneWay: [cut] })}: one-way partition`,
  );
  const byShape = Map.groupBy(links, ({ shape }) => formatShape(shape));
  const shaped = [...byShape].map(([shape, alike]) => {
    return `${alike.map(({ from, to }) => `${from} > ${to}`).join(", ")}: ${shape}`;
  });
  return [...cuts, ...shaped];
}
