/** Groups nodes that had the same state, by the versions of their data. */
import { formatNodeSet } from "../../lab/record/node-set.ts";
import type { Lane, StateSpan } from "./recorder.ts";

/**
 * While nodes write, each new state lives shorter than it takes to look at all of them. Then nodes agree if they, or others between
 * them, were seen in the same state within this time.
 */
const slotMs = 1_500;

type Sighting = { readonly node: number; readonly digest: string; readonly slot: number };

function slotOf(ms: number): number {
  return Math.floor(ms / slotMs);
}

const stateOf = ({ version, digest }: StateSpan): string | null => version ?? digest;

/** Sets the group of each stretch with a digest, and splits it where the group changes. */
export function groupByDigest(lanes: readonly Lane[]): Lane[] {
  const sightings = lanes.flatMap(({ node, stretches }) =>
    stretches.flatMap((stretch): Sighting[] => {
      const { fromMs, toMs } = stretch;
      const digest = stateOf(stretch);
      if (digest === null) return [];
      const first = slotOf(fromMs);
      const count = slotOf(toMs) - first + 1;
      return Array.from({ length: count }, (_, at) => ({ node, digest, slot: first + at }));
    }),
  );
  const slots = Map.groupBy(sightings, ({ slot }) => slot);
  const groups = new Map([...slots].map(([slot, seen]) => [slot, groupsAmong(seen)]));
  const spans = lanes.flatMap(({ node, stretches }) =>
    stretches.map((each) => ({ ...each, node })),
  );
  const holders = Map.groupBy(spans, stateOf);
  return lanes.map(({ node, stretches }) => ({
    node,
    stretches: stretches.flatMap((stretch) => {
      const { digest, fromMs, toMs } = stretch;
      if (digest === null) return [stretch];
      if (toMs - fromMs >= slotMs) return splitByGroup(stretch, holders.get(stateOf(stretch))!);
      return [{ ...stretch, group: groupText(groups.get(slotOf(fromMs))!.get(node)!) }];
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

function groupText(nodes: Iterable<number>): string {
  return formatNodeSet([...new Set(nodes)].toSorted((a, b) => a - b));
}

/** A node that stays as it is no longer agrees with one that has moved on. No part is shorter than a slot. */
function splitByGroup(
  stretch: StateSpan,
  alike: readonly (StateSpan & { readonly node: number })[],
): StateSpan[] {
  const starts = [stretch.fromMs];
  for (const ms of alike.flatMap(({ fromMs, toMs }) => [fromMs, toMs]).toSorted((a, b) => a - b))
    if (ms >= starts.at(-1)! + slotMs && ms <= stretch.toMs - slotMs) starts.push(ms);
  return starts.map((fromMs, at) => {
    const toMs = starts[at + 1] ?? stretch.toMs;
    const middleMs = (fromMs + toMs) / 2;
    const present = alike.filter((each) => each.fromMs <= middleMs && middleMs < each.toMs);
    return { ...stretch, fromMs, toMs, group: groupText(present.map(({ node }) => node)) };
  });
}

/** The group of each node: all that were seen in one of its states, and those that were seen in one of theirs. */
function groupsAmong(seen: readonly Sighting[]): ReadonlyMap<number, ReadonlySet<number>> {
  const groups = new Map<number, ReadonlySet<number>>();
  for (const same of Map.groupBy(seen, ({ digest }) => digest).values()) {
    const merged = new Set(same.flatMap(({ node }) => [node, ...(groups.get(node) ?? [])]));
    for (const node of merged) groups.set(node, merged);
  }
  return groups;
}
