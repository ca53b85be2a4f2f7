/** Lists the faults that a testnet has at the moment. */
import { wrongClocks } from "../processes/clock.ts";
import { formatShape, withAppliedFaults } from "./faults.ts";
import { formatPartition, isolatedNodes } from "../record/partition.ts";
import type { NodeState } from "../processes/nodes.ts";
import type { Link, TestnetRecord } from "../record/schema.ts";

/** A fault has the name of the command that injects it. A program that has `ended` did so by itself. */
export type FaultKind = "partition" | "link" | "clock" | "kill" | "pause" | "ended";

const nodeFaults = { stopped: "kill", paused: "pause", ended: "ended" } as const;

/** With the node, for a fault of a single one. */
export type ActiveFault = {
  readonly kind: FaultKind;
  /** Such as `partition 0 | 1-2` or `kill 1`. */
  readonly label: string;
  readonly node: number | null;
  /** Of a partition: the nodes that it leaves without a majority. */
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
  const partitions = [
    ...(partition === null
      ? []
      : [`partition ${formatPartition({ partition, oneWay: [], silent })}`]),
    ...oneWay.map(
      (each) =>
        `one-way partition ${formatPartition({ partition: null, oneWay: [each], silent }).replace(">", "→")}`,
    ),
  ];
  const isolated = isolatedNodes(applied, states.length);
  const shapes = Map.groupBy(links, ({ shape }) => formatShape(shape));
  return [
    ...partitions.map((label): ActiveFault => ({ kind: "partition", label, node: null, isolated })),
    ...[...shapes].map(([shape, same]): ActiveFault => {
      return { kind: "link", label: `link ${directionsText(same)}: ${shape}`, node: null };
    }),
    ...wrongClocks(record).map((label): ActiveFault => ({ kind: "clock", label, node: null })),
    ...states.flatMap((state, node): ActiveFault[] => {
      if (state === "running") return [];
      const kind = nodeFaults[state];
      return [{ kind, label: `${kind} ${node}`, node }];
    }),
  ];
}
