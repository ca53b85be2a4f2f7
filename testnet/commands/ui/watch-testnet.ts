/** Asks each node of a testnet for its own view while a page is open. */
import { setTimeout as sleep } from "node:timers/promises";
import { formatShape } from "../../lab/faults/faults.ts";
import { blockedSenders, formatPartition, partitionedFrom } from "../../lab/record/partition.ts";
import { type LiveNode, LiveTestnet, nodeState } from "../../lab/processes/nodes.ts";
import type { TestnetRecord } from "../../lab/record/schema.ts";
import { versionOf } from "../../judge/verdict/compare.ts";
import type { NodeData } from "../../judge/verdict/node-data.ts";
import { readVerdict } from "../../judge/verdict/verdict.ts";
import { answerMsMax } from "./limits.ts";
import type { Link, NodeReport, TestnetView } from "./messages.ts";
import { Pace } from "./pace.ts";
import { RecentKeys } from "./recent-keys.ts";
import { VerdictExplainer } from "./verdict-explainer.ts";

const tickMs = 500;

/** Yields the testnet at first, and when something has changed. */
export async function* watchTestnet(
  dir: string,
  signal: AbortSignal,
  pace = new Pace(),
  recent = new RecentKeys(),
): AsyncGenerator<TestnetView> {
  const testnet = new LiveTestnet(dir);
  const explainer = new VerdictExplainer();
  let last = "";
  let stamp = recent.latestStamp();
  let faults = faultsOf(testnet.record());
  for (;;) {
    recent.watch(testnet.live(), signal);
    const view = await readTestnet(testnet, recent, explainer);
    const askedAtMs = performance.now();
    const text = JSON.stringify(view);
    if (text !== last) yield view;
    last = text;
    do {
      await sleep(tickMs, undefined, { signal });
      const current = faultsOf(testnet.record());
      if (current !== faults) pace.hurry();
      faults = current;
      if (recent.latestStamp() !== stamp) pace.keepAwake();
      stamp = recent.latestStamp();
    } while (!pace.isDue(askedAtMs, view.nodes.length));
  }
}

/** Changes with each fault, wherever it was injected. It takes no request to a daemon. */
function faultsOf({ nodes, partition, oneWay, links }: TestnetRecord): string {
  return JSON.stringify([nodes.map(nodeState), partition, oneWay, links]);
}

async function readTestnet(
  testnet: LiveTestnet,
  recent: RecentKeys,
  explainer: VerdictExplainer,
): Promise<TestnetView> {
  const live = testnet.live();
  const [verdict, links] = await Promise.all([
    readVerdict(live, { timeoutMs: answerMsMax }),
    readLinks(live, testnet.record()),
  ]);
  const explanation = await explainer.explain(verdict, live);
  // The record is read last, so that a link that a partition has just closed counts as cut.
  const record = testnet.record();
  const indexes = record.nodes.map(({ index }) => index);
  const nodes = record.nodes.map((node) => {
    const { index, name, peerId } = node;
    const apart = partitionedFrom(record.partition, index);
    const blockedTo = indexes.filter(
      (other) => apart.includes(other) || blockedSenders(record.oneWay, other).includes(index),
    );
    const impairedTo = record.links.flatMap(({ from, to }) => (from === index ? to : []));
    const report = reportOf(index, verdict.answers);
    return { index, name, peerId, state: nodeState(node), blockedTo, impairedTo, report };
  });
  return {
    dir: testnet.dir,
    nodes,
    links,
    ...explanation,
    isPartial: verdict.unchecked.length > 0,
    hasDaemons: record.nodes.some(({ socketPath }) => socketPath !== null),
    partition: record.partition,
    oneWay: record.oneWay,
    recentKeys: recent.names(),
    faults: faultLines(record),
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
function faultLines({ partition, oneWay, links }: TestnetRecord): string[] {
  const groups =
    partition === null ? [] : [`${formatPartition({ partition, oneWay: [] })}: partition`];
  const cuts = oneWay.map(
    (cut) => `${formatPartition({ partition: null, oneWay: [cut] })}: one-way partition`,
  );
  const byShape = Map.groupBy(links, ({ shape }) => formatShape(shape));
  const shaped = [...byShape].map(([shape, alike]) => {
    return `${alike.map(({ from, to }) => `${from} > ${to}`).join(", ")}: ${shape}`;
  });
  return [...groups, ...cuts, ...shaped];
}
