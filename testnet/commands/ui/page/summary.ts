/** What the nodes say, compared. */
import { plural } from "../../../../src/cli/format.ts";
import type { NodeView, TestnetView } from "../messages.ts";

/** The testnet in one sentence. */
export function summarize({ nodes, partition, isPartial }: Omit<TestnetView, "links">): {
  readonly tone: "good" | "warn";
  readonly text: string;
} {
  const running = nodes.filter(({ state }) => state === "running").length;
  const versions = new Set(dataVersions(nodes).values()).size;
  const all =
    running === nodes.length
      ? `All ${running} nodes are running`
      : `${running} of ${nodes.length} nodes are running`;
  const cut = partition === null ? "" : `, partitioned into ${plural(partition.length, "group")}`;
  const isKnown = versions > 0 && dataVersions(nodes).size === running;
  const equal = isPartial ? "the data that was compared is equal" : "their data is equal";
  const otherwise = isKnown ? equal : "their data could not be compared";
  const data = versions > 1 ? `their data differs (${versions} versions)` : otherwise;
  const isGood = running === nodes.length && partition === null && versions === 1 && isKnown;
  return { tone: isGood ? "good" : "warn", text: `${all}${cut}; ${data}.` };
}

/** A letter for each version of the data, by the index of the node. A is the version that most nodes have. */
export function dataVersions(nodes: readonly NodeView[]): ReadonlyMap<number, string> {
  const answering = nodes.filter(({ report }) => report !== null);
  const byVersion = Map.groupBy(answering, ({ report }) => report!.version);
  const versions = [...byVersion.values()].toSorted((a, b) => b.length - a.length);
  return new Map(
    versions.flatMap((alike, at) => alike.map(({ index }) => [index, versionName(at)] as const)),
  );
}

function versionName(at: number): string {
  return at < 26 ? String.fromCharCode(65 + at) : `${at + 1}`;
}
