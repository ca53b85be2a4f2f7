/**
 * Finds the fewest faults that still make a test fail. Most failures have a single cause, and a run with one fault is short. So
 * each fault is first tried alone, the latest one first. If none is enough, parts of the schedule are left out.
 */
import { findInBatches } from "./batches.ts";
import { minimize, minimizeRunsMax } from "./minimize.ts";
import { endsFaults, type FaultCommand, type ScheduledFault } from "./random-faults.ts";

/** Faults, and how long the test lasts until all of them end. */
export type Schedule = { readonly faults: readonly ScheduledFault[]; readonly forMs: number };

export type ReductionPhase = {
  readonly what: string;
  readonly runsMax: number;
  /** How many of them at the same time. */
  readonly jobs: number;
  /** Of each run, at most. */
  readonly forMs: number;
};

export type ReductionOptions = {
  /** Runs the test with this schedule. */
  readonly fails: (schedule: Schedule) => Promise<boolean>;
  /** How long the run without faults lasts: a shorter one than the failed run proves nothing. */
  readonly controlMs: number;
  /** How many runs may go on at the same time. */
  readonly jobs: number;
  readonly onPhase: (phase: ReductionPhase) => Promise<void>;
};

/** When a fault is tried alone, the program gets this long to start, and the fault this long to show. */
const aloneAtMs = 3_000;
const aloneForMs = 6_000;
/** A fault that lasted longer keeps its length, since it may need a failover. A cluster also takes longer to be ready for one. */
const longAloneAtMs = 20_000;
const leavingOutRunsMax = 40;

/** `failed` is the schedule until the failure. */
export async function reduceFaults(failed: Schedule, options: ReductionOptions): Promise<Schedule> {
  const forMs = options.controlMs;
  const healthy = { faults: [], forMs };
  await options.onPhase({ what: "trying it without faults", runsMax: 1, jobs: 1, forMs });
  if (await options.fails(healthy)) return healthy;
  if (failed.faults.length === 1) return failed;
  return (await findSingleCause(failed, options)) ?? leaveOut(failed, options);
}

/** How many replays show a failure with a probability of 95%, if `failed` of `runs` showed it. */
export function replaysNeeded(failed: number, runs: number): number {
  const probability = (failed + 1) / (runs + 2); // Laplace's rule of succession
  return Math.ceil(Math.log(0.05) / Math.log(1 - probability));
}

async function findSingleCause(
  { faults, forMs: endMs }: Schedule,
  { fails, jobs, onPhase }: ReductionOptions,
): Promise<Schedule | undefined> {
  const candidates = faults
    .flatMap(({ atMs, command }, index): Schedule[] => {
      if (endsFaults(command)) return [];
      const end = faults.slice(index + 1).find((later) => ends(later.command, command));
      const lastedMs = (end?.atMs ?? endMs) - atMs;
      const alone = {
        atMs: Math.min(atMs, lastedMs > aloneForMs ? longAloneAtMs : aloneAtMs),
        command,
      };
      const lastsMs = Math.min(endMs - atMs, Math.max(lastedMs, aloneForMs));
      return [{ faults: [alone], forMs: alone.atMs + lastsMs }];
    })
    .toReversed();
  const forMs = Math.max(...candidates.map((candidate) => candidate.forMs));
  await onPhase({ what: "trying each fault alone", runsMax: candidates.length, jobs, forMs });
  return findInBatches(candidates, jobs, async (candidate) => {
    return (await fails(candidate)) ? candidate : undefined;
  });
}

const endingVerbs = { kill: "start", pause: "resume", link: "link", clock: "clock" } as const;

function ends(later: FaultCommand, { verb, args }: FaultCommand): boolean {
  if (!(verb in endingVerbs)) return later.verb === "heal" || later.verb === "partition";
  const isSame = later.args[0] === args[0] || later.args[0] === "all";
  return isSame && later.verb === endingVerbs[verb as keyof typeof endingVerbs];
}

async function leaveOut(
  { faults, forMs }: Schedule,
  { fails, onPhase }: ReductionOptions,
): Promise<Schedule> {
  const runsMax = Math.min(leavingOutRunsMax, minimizeRunsMax(faults.length));
  await onPhase({ what: `leaving out some of ${faults.length} faults`, runsMax, jobs: 1, forMs });
  let runs = 0;
  const fewest = await minimize(faults, async (fewer) => {
    return runs++ < leavingOutRunsMax && fails({ faults: withoutRepeats(fewer), forMs });
  });
  return { faults: withoutRepeats(fewest), forMs };
}

/** Leaves out a partition that is there already, such as `1-2 0` after `0 1-2`, and `heal` without one. */
function withoutRepeats(faults: readonly ScheduledFault[]): readonly ScheduledFault[] {
  let before = "";
  return faults.filter(({ command: { verb, args } }) => {
    if (verb !== "partition" && verb !== "heal") return true;
    const cut = args.toSorted().join(" ");
    const isNew = cut !== before;
    before = cut;
    return isNew;
  });
}
