/** Groups nodes that had the same state, by the versions of their data. */
import { formatNodeSet } from "../../lab/record/node-set.ts";
import type { Lane, StateSpan } from "./recorder.ts";

/** The nodes are asked within this time of each other, which is less than the time between two questions. */
const togetherMs = 100;

type NodeSpan = StateSpan & { readonly node: number };

const stateOf = ({ version, digest }: StateSpan): string | null => version ?? digest;

/** Sets the group of each stretch with a digest, and splits it where the group changes. */
export function groupByDigest(lanes: readonly Lane[]): Lane[] {
  const spans = lanes.flatMap(({ node, stretches }) =>
    stretches.map((each) => ({ ...each, node })),
  );
  const holders = Map.groupBy(spans, stateOf);
  return lanes.map(({ node, stretches }) => ({
    node,
    stretches: stretches.flatMap((stretch) => {
      if (stretch.digest === null) return [stretch];
      const alike = holders.get(stateOf(stretch))!;
      return splitAtChanges(stretch, alike).map((part) => {
        const group = groupAt((part.fromMs + part.toMs) / 2, node, alike, lanes.length);
        return { ...part, group: formatNodeSet(group.toSorted((a, b) => a - b)) };
      });
    }),
  }));
}

/** Divides the time into `count` parts, and keeps the longest of the stretches that begin in each. */
export function coarsen({ node, stretches }: Lane, count: number): Lane {
  const partMs = (stretches.at(-1)?.toMs ?? 0) / count;
  const lengthOf = ({ fromMs, toMs }: StateSpan): number => toMs - fromMs;
  const parts = Map.groupBy(stretches, ({ fromMs }) => Math.floor(fromMs / partMs));
  const kept = Array.from(parts.values(), (part) => {
    const longest = part.reduce((a, b) => (lengthOf(b) > lengthOf(a) ? b : a));
    return { ...longest, fromMs: part[0]!.fromMs, toMs: part.at(-1)!.toMs };
  });
  return { node, stretches: kept };
}

/** A node that stays as it is no longer agrees with one that has moved on. */
function splitAtChanges(stretch: StateSpan, alike: readonly NodeSpan[]): StateSpan[] {
  const starts = [stretch.fromMs];
  const changes = alike.flatMap(({ fromMs, toMs, seenMs = toMs }) => [fromMs, seenMs, toMs]);
  for (const ms of changes.toSorted((a, b) => a - b))
    if (ms >= starts.at(-1)! + togetherMs && ms <= stretch.toMs - togetherMs) starts.push(ms);
  return starts.map((fromMs, at) => ({ ...stretch, fromMs, toMs: starts[at + 1] ?? stretch.toMs }));
}

/**
 * Some of the nodes are a group only if each showed the state both before and after that time. A single answer may be outdated, and would
 * put the slower nodes of two sides of a partition into one group.
 */
function groupAt(ms: number, node: number, alike: readonly NodeSpan[], count: number): number[] {
  const present = alike.filter(({ fromMs, toMs }) => fromMs <= ms && ms < toMs);
  const certain = present.filter(({ toMs, seenMs = toMs }) => ms <= seenMs);
  const group = (present.length === count ? present : certain).map((each) => each.node);
  return group.includes(node) ? group : [node];
}
