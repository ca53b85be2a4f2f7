/** Faults in Maelstrom's rhythm: one at a time, alternating with calm periods of the same mean length. */
import { type FaultCommand, FaultGenerator } from "../../lab/faults/fault-generator.ts";
import { isOutage, type RandomFaultKind, resolveFaultKinds } from "../../lab/faults/fault-kinds.ts";
import { type ScheduledFault, seededRandom } from "../../lab/faults/random-faults.ts";
import { formatNodeSet, parseNodeSet } from "../../lab/record/node-set.ts";

type NemesisOptions = {
  readonly seed: number;
  readonly nodes: number;
  readonly kinds: readonly RandomFaultKind[];
  readonly forMs: number;
  readonly intervalMs: number;
};

const networkKinds: readonly RandomFaultKind[] = ["partition", "one-way", "bridge", "ring", "link"];
/** As in Maelstrom, this share of later partitions has overlapping majorities instead of two sides. */
const overlapShare = 0.25;

/** Leaves out the faults of the network if there is only one node. */
export function kindsFor<Kind extends RandomFaultKind>(
  nodes: number,
  kinds: readonly Kind[],
): Kind[] {
  return kinds.filter((kind) => nodes > 1 || !networkKinds.includes(kind));
}

/** The first fault begins in the first quarter of the test, so that no seed passes for lack of one. Throws `USAGE` or `REFUSED`. */
export function nemesisFaults({
  seed,
  nodes,
  kinds: wanted,
  forMs,
  intervalMs,
}: NemesisOptions): ScheduledFault[] {
  if (wanted.length === 0) return [];
  const kinds = kindsFor(nodes, resolveFaultKinds(wanted, { nodes: Math.max(2, nodes) }));
  const random = seededRandom(seed);
  const faults: ScheduledFault[] = [];
  const vary = partitionVariety(nodes, seededRandom(~seed));
  const pauseMs = (): number => Math.round((0.5 + random()) * intervalMs);
  for (
    let atMs = Math.round(random() * Math.min(intervalMs, forMs / 4));
    atMs < forMs;
    atMs += pauseMs()
  ) {
    const kind = kinds[Math.floor(random() * kinds.length)]!;
    const drawn = new FaultGenerator(nodes, random, new Set([kind]));
    const command = isOutage(kind) ? drawn.outage("random") : drawn.next();
    faults.push({ atMs, command: kind === "partition" && nodes > 2 ? vary(command) : command });
    atMs += pauseMs();
    if (atMs < forMs) for (const end of drawn.endAll()) faults.push({ atMs, command: end });
  }
  return faults;
}

/**
 * Returns a function that adjusts each random partition in turn. A test has few, and they could all miss a leader, so every node is cut off
 * from the majority once before chance takes over.
 */
function partitionVariety(
  nodes: number,
  random: () => number,
): (drawn: FaultCommand) => FaultCommand {
  const all = Array.from({ length: nodes }, (_, node) => node);
  const overlapping = new Set([nodes === 3 ? "bridge" : "ring"] as const);
  let spared: number[] | undefined;
  return (drawn) => {
    if (spared === undefined) {
      const sides = drawn.args.map((side) => parseNodeSet(side, nodes));
      spared = sides.find((side) => side.length > nodes / 2) ?? [];
      return drawn;
    }
    if (spared.length > 0) {
      const minority = spared.splice(0, Math.floor((nodes - 1) / 2));
      const majority = all.filter((node) => !minority.includes(node));
      return { ...drawn, args: [formatNodeSet(minority), formatNodeSet(majority)] };
    }
    return random() < overlapShare ? new FaultGenerator(nodes, random, overlapping).next() : drawn;
  };
}
