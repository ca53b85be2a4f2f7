/** Faults in Maelstrom's rhythm: one at a time, alternating with calm periods of the same mean length. */
import { FaultGenerator } from "../faults/fault-generator.ts";
import { isOutage, type RandomFaultKind, resolveFaultKinds } from "../faults/fault-kinds.ts";
import { type ScheduledFault, seededRandom } from "../faults/random-faults.ts";

type NemesisOptions = {
  readonly seed: number;
  readonly nodes: number;
  readonly kinds: readonly RandomFaultKind[];
  readonly forMs: number;
  readonly intervalMs: number;
};

const networkKinds: readonly RandomFaultKind[] = ["partition", "one-way", "bridge", "ring", "link"];
/** As in Maelstrom, this share of the partitions has overlapping majorities instead of two sides. */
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
  const pauseMs = (): number => Math.round((0.5 + random()) * intervalMs);
  for (
    let atMs = Math.round(random() * Math.min(intervalMs, forMs / 4));
    atMs < forMs;
    atMs += pauseMs()
  ) {
    const kind = kinds[Math.floor(random() * kinds.length)]!;
    const drawn = new FaultGenerator(nodes, random, new Set([kind]));
    faults.push({ atMs, command: isOutage(kind) ? drawn.outage("random") : drawn.next() });
    atMs += pauseMs();
    if (atMs < forMs) for (const command of drawn.endAll()) faults.push({ atMs, command });
  }
  return nodes > 2 && kinds.includes("partition") ? withOverlaps(faults, nodes, seed) : faults;
}

/** The first partition keeps its two sides, since only that cuts off a node for certain. */
function withOverlaps(faults: ScheduledFault[], nodes: number, seed: number): ScheduledFault[] {
  const random = seededRandom(~seed);
  const kinds = new Set([nodes === 3 ? "bridge" : "ring"] as const);
  const later = faults.filter(({ command }) => command.verb === "partition").slice(1);
  return faults.map((fault) => {
    if (!later.includes(fault) || random() >= overlapShare) return fault;
    return { ...fault, command: new FaultGenerator(nodes, random, kinds).next() };
  });
}
