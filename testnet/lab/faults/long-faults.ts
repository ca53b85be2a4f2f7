/**
 * Faults that outlast a failover, each alone and after a calm period. Random faults last a few seconds, whereas real servers elect a new
 * leader after about ten, and lose writes only then.
 */
import { formatNodeSet } from "../record/node-set.ts";
import type { RandomFaultKind } from "./fault-kinds.ts";
import { type FaultCommand, leaderWord } from "./fault-generator.ts";
import { type ScheduledFault, seededRandom } from "./random-faults.ts";

type LongFaultsOptions = {
  readonly seed: number;
  readonly nodes: number;
  readonly kinds: readonly RandomFaultKind[];
  /** Of each fault, and of the time before the first, in which a cluster forms. Later calm periods last half as long. */
  readonly lastsMs: number;
  readonly aimsAtLeader: boolean;
};

type Pair = readonly [begin: FaultCommand, end: FaultCommand];

const command = (verb: FaultCommand["verb"], ...args: string[]): FaultCommand => ({
  verb,
  args,
  options: {},
});

const atLeader = {
  partition: [command("partition", leaderWord), command("heal")],
  kill: [command("kill", leaderWord), command("start", "all")],
  pause: [command("pause", leaderWord), command("resume", "all")],
} as const satisfies Record<string, Pair>;

/** The number of faults and `forMs`, which includes the last calm period, do not depend on the seed. */
export function longFaults(options: LongFaultsOptions): {
  faults: ScheduledFault[];
  forMs: number;
} {
  const { lastsMs } = options;
  const calmMs = Math.round(lastsMs / 2);
  const pairs = options.aimsAtLeader ? leaderFaults(options) : cutsInTurn(options);
  const faults = pairs.flatMap(([begin, end], turn) => {
    const atMs = lastsMs + turn * (lastsMs + calmMs);
    return [
      { atMs, command: begin },
      { atMs: atMs + lastsMs, command: end },
    ];
  });
  return { faults, forMs: faults.length === 0 ? 0 : faults.at(-1)!.atMs + calmMs };
}

/** The leader is cut off twice, since an election can stall until the cut ends, and then loses nothing. MongoDB's sometimes does. */
function leaderFaults({ kinds }: LongFaultsOptions): Pair[] {
  return (["partition", "partition", "kill", "pause"] as const)
    .filter((kind) => kinds.includes(kind))
    .map((kind) => atLeader[kind]);
}

/** Cuts off the largest minorities until every node has been in one. So the leader is hit, whichever node it is. */
function cutsInTurn({ seed, nodes, kinds }: LongFaultsOptions): Pair[] {
  if (!kinds.includes("partition")) return [];
  const random = seededRandom(~seed);
  const waiting = Array.from({ length: nodes }, (_, node) => ({ node, at: random() }))
    .toSorted((a, b) => a.at - b.at)
    .map(({ node }) => node);
  // Of two nodes, one cut isolates both.
  if (nodes === 2) waiting.pop();
  const pairs: Pair[] = [];
  while (waiting.length > 0) {
    const minority = waiting.splice(0, Math.max(1, Math.floor((nodes - 1) / 2)));
    const set = formatNodeSet(minority.toSorted((a, b) => a - b));
    pairs.push([command("partition", set), command("heal")]);
  }
  return pairs;
}
