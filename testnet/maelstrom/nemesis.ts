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

/** The first fault begins in the first quarter of the test, so that no seed passes for lack of one. Throws `USAGE` or `REFUSED`. */
export function nemesisFaults({
  seed,
  nodes,
  kinds: wanted,
  forMs,
  intervalMs,
}: NemesisOptions): ScheduledFault[] {
  if (wanted.length === 0) return [];
  const kinds = resolveFaultKinds(wanted, { nodes });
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
  return faults;
}
