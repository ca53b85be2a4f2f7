/** Lists the faults that a testnet has at the moment. */
import { wrongClocks } from "../processes/clock.ts";
import { formatShape, withAppliedFaults } from "./faults.ts";
import { formatPartition, isolatedNodes } from "../record/partition.ts";
import type { NodeState } from "../processes/nodes.ts";
import type { Link, TestnetRecord } from "../record/schema.ts";

/** `ended`: by itself, which is no injected fault. */
export type FaultKind = "cut" | "link" | "clock" | "stopped" | "paused" | "ended";

/** With the node, for a fault of a single one. */
export type ActiveFault = {
  readonly kind: FaultKind;
  readonly label: string;
  readonly node: number | null;
  /** Of a cut: the nodes that it leaves without a majority. */
  readonly isolated?: readonly number[];
};

function directionsText(links: readonly Link[]): string {
  const has = (from: number, to: number): boolean =>
    links.some((link) => link.from === from && link.to === to);
  return links
    .flatMap(({ from, to }) => {
      if (!has(to, from)) return [`${from} → ${to}`];
      return from < to ? [`${from} ↔ ${to}`] : [];
    })
    .join(", ");
}

export function activeFaults(record: TestnetRecord, states: readonly NodeState[]): ActiveFault[] {
  const applied = withAppliedFaults(record);
  const { partition, oneWay, links, silent = false } = applied;
  const cuts = [
    ...(partition === null ? [] : [formatPartition({ partition, oneWay: [], silent })]),
    ...oneWay.map((each) =>
      formatPartition({ partition: null, oneWay: [each], silent }).replace(">", "→"),
    ),
  ];
  const isolated = isolatedNodes(applied, states.length);
  const shapes = Map.groupBy(links, ({ shape }) => formatShape(shape));
  return [
    ...cuts.map((text): ActiveFault => ({
      kind: "cut",
      label: `cut ${text}`,
      node: null,
      isolated,
    })),
    ...[...shapes].map(([shape, same]): ActiveFault => {
      return { kind: "link", label: `link ${directionsText(same)}: ${shape}`, node: null };
    }),
    ...wrongClocks(record).map((label): ActiveFault => ({ kind: "clock", label, node: null })),
    ...states.flatMap((state, node): ActiveFault[] => {
      return state === "running" ? [] : [{ kind: state, label: `${node}`, node }];
    }),
  ];
}

/** For people: `cut 0 | 1-2`, `node 1 stopped`. */
export function faultText({ kind, label, node }: ActiveFault): string {
  return node === null ? label : `node ${node} ${kind}`;
}
