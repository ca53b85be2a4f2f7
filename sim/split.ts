/** Splits a sparsely connected group in two, heals it, and then cuts the power of one member. */
import { testWriter } from "../harness/state.ts";
import type { Pair, Plan } from "./plan.ts";
import { simulate } from "./simulation.ts";

type SplitOptions = Pick<Plan, "seed" | "nodes"> & {
  /** Added to every link while the split heals, as on overloaded machines. */
  readonly slowdownMs: number;
};

export type SplitOutcome = {
  readonly violations: readonly string[];
  /** How often a node listed a member of its own side so while the split healed. */
  readonly falseSuspicions: number;
  readonly falseFailures: number;
  /** Gossip messages about members meanwhile. */
  readonly messages: number;
  /** Until all nodes list all others as alive. */
  readonly healingMs: number;
  /** Until all others list the member without power as failed. */
  readonly detectionMs: number;
};

type Change = { atMs: number; by: number; of: number; status: string };

const splitAtMs = 5_000;
const healAtMs = 45_000;
const slowForMs = 25_000;
const crashAtMs = 80_000;
const downForMs = 15_000;
const victim = 3;

const isSameSide = (one: number, other: number): boolean => one % 2 === other % 2;
const isHealing = (atMs: number): boolean => atMs >= healAtMs && atMs < crashAtMs;

export async function simulateSplit(options: SplitOptions): Promise<SplitOutcome> {
  const { nodes } = options;
  const peers = Array.from(
    { length: nodes },
    (_, node) => testWriter(`node ${node}`).identity.peer,
  );
  const changes: Change[] = [];
  let messages = 0;
  const print = (line: string): void => {
    const atMs = Number.parseFloat(line);
    if (isHealing(atMs) && line.includes("gossip members")) messages++;
    const [, by, fields] = / n(\d+) info: member status changed (.*)/.exec(line) ?? [];
    if (fields === undefined) return;
    const { peer, status } = JSON.parse(fields) as { peer: string; status: string };
    changes.push({ atMs, by: Number(by), of: peers.indexOf(peer), status });
  };
  const { violations } = await simulate(planOf(options), { print });

  const healing = changes.filter(({ atMs }) => isHealing(atMs));
  const ownSide = healing.filter(({ by, of }) => isSameSide(by, of));
  const beforeCrash = changes.filter(({ atMs }) => atMs < crashAtMs);
  const ofVictim = changes.filter(({ atMs, of }) => of === victim && atMs < crashAtMs + downForMs);
  return {
    violations,
    falseSuspicions: ownSide.filter(({ status }) => status === "suspect").length,
    falseFailures: ownSide.filter(({ status }) => status === "failed").length,
    messages,
    healingMs: settledAtMs(beforeCrash, "alive") - healAtMs,
    detectionMs: settledAtMs(ofVictim, "failed") - crashAtMs,
  };
}

/** The time of the last change, or infinity if some node ends up listing another status. */
function settledAtMs(changes: readonly Change[], wanted: string): number {
  const latest = new Map(changes.map(({ by, of, status }) => [`${by} ${of}`, status]));
  const isSettled = latest.values().every((status) => status === wanted);
  return isSettled ? (changes.at(-1)?.atMs ?? Infinity) : Infinity;
}

function planOf({ seed, nodes, slowdownMs }: SplitOptions): Plan {
  const all = Array.from({ length: nodes }, (_, node) => node);
  const pairs = all.flatMap((from) => all.map((to): Pair => [from, to]));
  const across = pairs.filter(([from, to]) => !isSameSide(from, to));
  const slow = { delayMs: slowdownMs, jitterMs: slowdownMs, resets: 0, drops: 0, duplicates: 0 };
  return {
    seed,
    nodes,
    delayMs: 10,
    connectionsWanted: 4,
    newer: [],
    healMs: crashAtMs + downForMs,
    operations: [],
    faults: [
      { kind: "cut", atMs: splitAtMs, forMs: healAtMs - splitAtMs, shape: "halves", pairs: across },
      { kind: "link", atMs: healAtMs, forMs: slowForMs, pairs, ...slow },
      { kind: "crash", atMs: crashAtMs, forMs: downForMs, node: victim, how: "power cut" },
    ],
  };
}
