/** Asks each node of a testnet for its own view, once a second while a page is open. */
import { setTimeout as sleep } from "node:timers/promises";
import { formatShape } from "../../lab/faults/faults.ts";
import { formatPartition } from "../../lab/record/partition.ts";
import { LiveTestnet, nodeState } from "../../lab/processes/nodes.ts";
import type { TestnetRecord } from "../../lab/record/schema.ts";
import { versionOf } from "../../judge/verdict/compare.ts";
import type { NodeData } from "../../judge/verdict/node-data.ts";
import { readVerdict, verdictLines } from "../../judge/verdict/verdict.ts";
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
  const verdict = await readVerdict(testnet.live(), { timeoutMs: answerMsMax });
  const nodes = record.nodes.map((node) => {
    const { index, name } = node;
    return { index, name, state: nodeState(node), report: reportOf(index, verdict.answers) };
  });
  return {
    dir: testnet.dir,
    nodes,
    comparison: verdictLines(verdict),
    isPartial: verdict.unchecked.length > 0,
    hasDaemons: record.nodes.some(({ socketPath }) => socketPath !== null),
    partition: record.partition,
    linkFaults: linkFaults(record),
  };
}

function reportOf(index: number, answers: readonly NodeData[]): NodeReport | null {
  const data = answers.find((each) => each.index === index);
  if (data === undefined) return null;
  const { alive, entries, digest } = data;
  return { alive, entries, digest, version: versionOf(data, answers) };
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
