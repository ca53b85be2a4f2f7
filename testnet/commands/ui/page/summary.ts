/** What the nodes say, compared. */
import { plural } from "../../../../src/cli/format.ts";
import { formatNodeSet } from "../../../lab/record/node-set.ts";
import type { NodeView, TestnetView } from "../messages.ts";
import { hasSides } from "./sides.ts";

type View = Pick<
  TestnetView,
  "nodes" | "partition" | "oneWay" | "isPartial" | "onlyMetadataDiffers"
>;

/** The testnet in one sentence. */
export function summarize(view: View): {
  readonly tone: "good" | "warn";
  readonly text: string;
} {
  const { nodes, partition, isPartial, onlyMetadataDiffers } = view;
  const running = nodes.filter(({ state }) => state === "running").length;
  const versions = new Set(dataVersions(nodes).values()).size;
  const all =
    running === nodes.length
      ? `All ${running} nodes are running`
      : `${running} of ${nodes.length} nodes are running`;
  const cut = hasSides(partition) ? `, partitioned into ${plural(partition.length, "group")}` : "";
  const faults = faultClauses(view);
  const isKnown = versions > 0 && dataVersions(nodes).size === running;
  const equal = isPartial ? "the data that was compared is equal" : "their data is equal";
  const otherwise = isKnown ? equal : "their data could not be compared";
  const differs = onlyMetadataDiffers
    ? "only Coterie's own metadata differs"
    : "their data differs";
  const isGood =
    running === nodes.length && cut === "" && faults.length === 0 && versions === 1 && isKnown;
  const state = faults.length === 0 ? `${all}${cut}` : `${all}${cut}, but ${faults.join(", and ")}`;
  return {
    tone: isGood ? "good" : "warn",
    text: `${state}; ${versions > 1 ? differs : otherwise}.`,
  };
}

function faultClauses({ nodes, partition, oneWay }: View): string[] {
  const clauses: string[] = [];
  if (partition !== null && !hasSides(partition)) {
    const pairs = nodes.flatMap(({ index, blockedTo }) =>
      blockedTo.filter((other) => other > index && nodes[other]!.blockedTo.includes(index)),
    );
    clauses.push(`${plural(pairs.length, "pair")} cannot reach each other`);
  }
  for (const { from, to } of oneWay)
    clauses.push(`${nodesText(from)} cannot send to ${nodesText(to)}`);
  const impaired = nodes.flatMap(({ index, impairedTo }) =>
    impairedTo.filter((other) => other > index || !nodes[other]!.impairedTo.includes(index)),
  ).length;
  if (impaired > 0)
    clauses.push(impaired === 1 ? "1 link has a fault" : `${impaired} links have faults`);
  return clauses;
}

function nodesText(indexes: readonly number[]): string {
  return `${indexes.length === 1 ? "node" : "nodes"} ${formatNodeSet(indexes)}`;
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
