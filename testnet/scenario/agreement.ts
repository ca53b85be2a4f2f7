/** Groups nodes that had the same state, by their digests. */
import { formatNodeSet } from "../record/node-set.ts";
import type { Lane } from "./recorder.ts";

/**
 * While nodes write, each new state lives shorter than it takes to look at all of them. Then nodes agree if they, or others between
 * them, were seen in the same state within this time.
 */
const slotMs = 1_500;

type Sighting = { readonly node: number; readonly digest: string; readonly slot: number };

function slotOf(ms: number): number {
  return Math.floor(ms / slotMs);
}

/** Sets the group of each stretch with a digest. */
export function groupByDigest(lanes: readonly Lane[]): Lane[] {
  const sightings = lanes.flatMap(({ node, stretches }) =>
    stretches.flatMap(({ digest, fromMs, toMs }): Sighting[] => {
      if (digest === null) return [];
      const first = slotOf(fromMs);
      const count = slotOf(toMs) - first + 1;
      return Array.from({ length: count }, (_, at) => ({ node, digest, slot: first + at }));
    }),
  );
  const slots = Map.groupBy(sightings, ({ slot }) => slot);
  const groups = new Map([...slots].map(([slot, seen]) => [slot, groupsAmong(seen)]));
  const holders = Map.groupBy(sightings, ({ digest }) => digest);
  return lanes.map(({ node, stretches }) => ({
    node,
    stretches: stretches.map((stretch) => {
      const { digest, fromMs, toMs } = stretch;
      if (digest === null) return stretch;
      const isBrief = toMs - fromMs < slotMs;
      const group = isBrief
        ? groups.get(slotOf(fromMs))!.get(node)!
        : new Set(holders.get(digest)!.map((seen) => seen.node));
      return { ...stretch, group: formatNodeSet([...group].toSorted((a, b) => a - b)) };
    }),
  }));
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
