/** Draws the rounds of a partition test, and writes them as steps: the nodes agree, the network is cut, all sides write, and it heals. */
import { hasSignals } from "../../../src/host/process/process-tree.ts";
import {
  type FaultCommand,
  faultCommandText,
  type ScheduledFault,
  seededRandom,
} from "../../lab/faults/random-faults.ts";
import { faultSteps } from "../../run/scenario/daemon-test.ts";
import { type PartitionKind, randomPartition } from "./partitions.ts";

/** Share of the rounds in which nodes are also killed or paused during the partition. */
const outageShare = 0.5;
/** A flapping partition heals this often, and is away for this share of the time. */
const flapCount = 4;
const flapAway = 0.3;
const within = "60s";

type Outage = "kill" | "pause" | "kill and pause";
const outageKinds: readonly Outage[] = hasSignals ? ["kill", "pause", "kill and pause"] : ["kill"];

export type RoundsOptions = {
  readonly seed: number;
  readonly nodes: number;
  readonly rounds: number;
  readonly kinds: readonly PartitionKind[];
  readonly split?: readonly number[] | undefined;
  readonly silent?: boolean | undefined;
  readonly forMs: number;
  /** On each side, to each kind of data. */
  readonly writes: number;
};

export type RoundPlan = {
  readonly kind: PartitionKind;
  /** After `partition`. */
  readonly words: readonly string[];
  readonly outage: Outage | undefined;
  /** The command that begins each fault, the partition first, and those that belong to it during the writes. */
  readonly faults: readonly {
    readonly command: FaultCommand;
    readonly timed: readonly ScheduledFault[];
  }[];
};

export function drawRounds(options: RoundsOptions): RoundPlan[] {
  const { seed, nodes, kinds, split, forMs } = options;
  // The victims have numbers of their own, so that a seed keeps the partitions that it always had.
  const [random, victims] = [seededRandom(seed), seededRandom(seed + 1)];
  return Array.from({ length: options.rounds }, (_, at) => {
    const kind = split === undefined ? kinds[at % kinds.length]! : "full";
    const sets = split === undefined ? randomPartition(kind, nodes, random) : splitBySizes(split);
    const hasOutage = split === undefined && random() < outageShare;
    const outage = hasOutage ? outageKinds[Math.floor(random() * outageKinds.length)] : undefined;
    const words = options.silent ? [...sets, "--silent"] : sets;
    const command = commandOf("partition", ...words);
    const cut = { command, timed: kind === "flapping" ? flaps(command, forMs) : [] };
    return {
      kind,
      words,
      outage,
      faults: [cut, ...(outage ? hits(outage, options, victims) : [])],
    };
  });
}

function commandOf(verb: FaultCommand["verb"], ...args: string[]): FaultCommand {
  return { verb, args, options: {} };
}

function splitBySizes(sizes: readonly number[]): string[] {
  let first = 0;
  return sizes.map((size) => `${first}-${(first += size) - 1}`);
}

function flaps(command: FaultCommand, forMs: number): ScheduledFault[] {
  return Array.from({ length: flapCount }, (_, at) => [
    { atMs: (forMs / flapCount) * (at + 1 - flapAway), command: commandOf("heal") },
    { atMs: (forMs / flapCount) * (at + 1), command },
  ]).flat();
}

/** Each affects one node for two fifths of the time. With `kill and pause` the two overlap. */
function hits(
  outage: Outage,
  { nodes, forMs }: RoundsOptions,
  random: () => number,
): RoundPlan["faults"] {
  const first = Math.floor(random() * nodes);
  const second = (first + 1 + Math.floor(random() * (nodes - 1))) % nodes;
  const hit = (verb: "kill" | "pause", node: number): RoundPlan["faults"][number] => {
    const atMs = forMs * (0.1 + random() * 0.2);
    const command = commandOf(verb, String(node));
    const end = commandOf(verb === "kill" ? "start" : "resume", String(node));
    return {
      command,
      timed: [
        { atMs, command },
        { atMs: atMs + forMs * 0.4, command: end },
      ],
    };
  };
  return [
    ...(outage === "pause" ? [] : [hit("kill", first)]),
    ...(outage === "kill" ? [] : [hit("pause", second)]),
  ];
}

/** The steps of the rounds that have any of these faults, or else of one round without faults. */
export function roundSteps(
  plans: readonly RoundPlan[],
  wanted: readonly ScheduledFault[],
  { writes, forMs }: RoundsOptions,
): object[] {
  const commands = new Set(wanted.map(({ command }) => command));
  const rounds = plans
    .map(({ faults }) => faults.filter(({ command }) => commands.has(command)))
    .filter((faults) => faults.length > 0);
  const steps = (rounds.length === 0 ? [[]] : rounds).flatMap((faults) => [
    { load: "prepare" },
    ...faults
      .filter(({ command }) => command.verb === "partition")
      .map(({ command }) => ({ testnet: faultCommandText(command) })),
    { load: "start", count: writes, for: `${forMs / 1_000}s` },
    ...faultSteps(faults.flatMap(({ timed }) => timed).toSorted((a, b) => a.atMs - b.atMs)),
    { load: "stop", "on-failure": "continue" },
    { testnet: "heal" },
    { expect: "healed", within },
    { expect: "converged", within },
  ]);
  // Later rounds must not have changed what was right after each round.
  const lookAgain = { expect: "nothing lost", within: "1ms", "on-failure": "continue" };
  return [...steps, lookAgain, { expect: "gossip", within }];
}
