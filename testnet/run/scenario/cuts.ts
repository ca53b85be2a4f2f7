/** Says how long partitions lasted, and whom they spared: a pass proves nothing about a failover that they were too short for. */
import { formatNodeSet } from "../../lab/record/node-set.ts";
import type { FaultSpan } from "./recorder.ts";

export type CutSummary = {
  readonly longestMs: number;
  /** For each node, the longest time for which it could not reach a majority; 0 if it always could. */
  readonly isolatedMs: readonly number[];
};

export function summarizeCuts(faults: readonly FaultSpan[], nodes: number): CutSummary {
  const cuts = faults.filter(({ kind }) => kind === "partition");
  const longestOf = (some: readonly FaultSpan[]): number =>
    some.reduce((longest, { fromMs, toMs }) => Math.max(longest, toMs - fromMs), 0);
  return {
    longestMs: longestOf(cuts),
    isolatedMs: Array.from({ length: nodes }, (_, node) =>
      longestOf(cuts.filter(({ isolated }) => isolated?.includes(node))),
    ),
  };
}

/** Undefined without a partition, since the list of untried faults says that. */
export function cutsText({ longestMs, isolatedMs }: CutSummary): string | undefined {
  if (longestMs === 0) return undefined;
  const seconds = (ms: number): string => `${(ms / 1_000).toFixed(1)} s`;
  const spared = [...isolatedMs.keys()].filter((node) => isolatedMs[node] === 0);
  const reach =
    spared.length > 0
      ? `nodes never isolated: ${formatNodeSet(spared)}`
      : `every node was isolated for at least ${seconds(Math.min(...isolatedMs))}`;
  return `longest partition: ${seconds(longestMs)}; ${reach}`;
}
