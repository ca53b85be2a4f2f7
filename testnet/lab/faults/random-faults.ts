/**
 * Random faults from a seed. They depend only on the seed, the number of nodes and the rate, never on how the network
 * reacts, so that a seed can be repeated. Each fault is a `coterie testnet` command.
 */
import { quote } from "../../../src/cli/next-steps.ts";
import { type FaultCommand, FaultGenerator } from "./fault-generator.ts";
import {
  type FaultPlace,
  isOutage,
  possibleFaultKinds,
  type RandomFaultKind,
  resolveFaultKinds,
} from "./fault-kinds.ts";

export type { FaultCommand, RandomFaultKind };
export {
  faultKindsHelp,
  parseFaultKinds,
  possibleFaultKinds,
  untriedKinds,
} from "./fault-kinds.ts";

export type ScheduledFault = { readonly atMs: number; readonly command: FaultCommand };

export type RandomFaultsOptions = FaultPlace & {
  readonly seed: number;
  readonly forMs: number;
  readonly perMinute: number;
  /** `possibleFaultKinds` by default. */
  readonly kinds?: readonly RandomFaultKind[] | undefined;
  /** A partition that begins while no other fault holds then cuts off the leader. */
  readonly aimsAtLeader?: boolean;
};

export const seedMax = 999_999_999;

export function randomSeed(max = seedMax): number {
  return 1 + Math.floor(Math.random() * max);
}

/** Uniform in [0, 1), from a seed (mulberry32). */
export function seededRandom(seed: number): () => number {
  let state = seed >>> 0;
  return () => {
    state = (state + 0x6d2b79f5) >>> 0;
    let mixed = Math.imul(state ^ (state >>> 15), state | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  };
}

/** In the order of their times. Throws `USAGE` or `REFUSED` for a kind that cannot work here. */
export function randomFaults(options: RandomFaultsOptions): ScheduledFault[] {
  const { seed, nodes, forMs, perMinute } = options;
  const kinds = resolveFaultKinds(options.kinds ?? possibleFaultKinds, options);
  const random = seededRandom(seed);
  const drawn = new FaultGenerator(nodes, random, new Set(kinds), options.aimsAtLeader);
  const others = kinds.filter((kind) => !isOutage(kind));
  const hasOutages = others.length < kinds.length;
  const steps = hasOutages ? inRounds(drawn, random, others.length > 0) : steadily(drawn, random);
  const faults: ScheduledFault[] = [];
  let atMs = 0;
  for (const step of steps) {
    if (typeof step === "number") atMs += step * (60_000 / perMinute);
    else faults.push({ atMs: Math.round(atMs), command: step });
    if (atMs >= forMs) break;
  }
  return faults;
}

/** Endless commands and waits. A wait of 1 is the mean time between faults at the wanted rate. */
type Steps = Generator<FaultCommand | number>;

function* steadily(drawn: FaultGenerator, random: () => number): Steps {
  for (;;) {
    yield exponential(random);
    yield drawn.next();
  }
}

/** Rounds leave less time for partitions, which find the most bugs, so these weigh more there. */
const cutWeightInRounds = 9;

/**
 * Short outages alternate with spells of the other faults. Calm periods separate them, since a
 * program can only lose what it had time to acknowledge, and must recover to show the loss.
 */
function* inRounds(drawn: FaultGenerator, random: () => number, hasSpells: boolean): Steps {
  const between = (least: number, most: number): number => least + random() * (most - least);
  function* spell(): Steps {
    for (let left = Math.floor(between(2, 5)); left > 0; left--) {
      yield drawn.next(cutWeightInRounds);
      yield Math.min(3, 0.25 + 0.75 * exponential(random));
    }
    if (random() < 0.25) return; // the outage then strikes amid these faults
    yield* drawn.endAll();
    yield between(0.75, 1.25);
  }
  yield between(0.5, 1.25);
  if (hasSpells && random() < 0.5) yield* spell();
  for (let round = 0; ; round++) {
    // One survivor can hide what the others lost, so even a short run has a total outage.
    yield drawn.outage(round === 0 ? "total" : "random");
    yield between(0.1, 0.5);
    yield* drawn.endAll();
    yield between(1.5, 2);
    if (hasSpells) yield* spell();
  }
}

function exponential(random: () => number): number {
  return -Math.log(1 - random());
}

/** True for a command that only ends what another one has begun. */
export function endsFaults({ verb, options }: FaultCommand): boolean {
  return ["start", "resume", "heal"].includes(verb) || options["clear"] === true;
}

/** The words after `coterie testnet`. */
export function faultCommandWords({ verb, args, options }: FaultCommand): string[] {
  const flags = Object.entries(options).flatMap(([name, value]) =>
    value === true ? [`--${name}`] : [`--${name}`, value],
  );
  return [verb, ...args, ...flags];
}

/** The same as a shell takes it. */
export function faultCommandText(command: FaultCommand): string {
  return faultCommandWords(command).map(quote).join(" ");
}
