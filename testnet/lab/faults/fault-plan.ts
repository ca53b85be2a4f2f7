/** The faults of `testnet test`: long ones first, while the program is still healthy, and then random ones. */
import { type RandomFaultKind, resolveFaultKinds } from "./fault-kinds.ts";
import { longFaults } from "./long-faults.ts";
import { randomFaults, type ScheduledFault } from "./random-faults.ts";

/** An election after 10 s has as long again to finish. */
const isolateUsualMs = 20_000;
const forUsualMs = 30_000;
const perMinuteUsual = 30;

/** What the user has not given is undefined. */
type PlanOptions = {
  readonly nodes: number;
  readonly kinds: readonly RandomFaultKind[];
  readonly aimsAtLeader: boolean;
  readonly forMs?: number | undefined;
  readonly perMinute?: number | undefined;
  readonly isolateMs?: number | undefined;
};

type FaultPlan = {
  readonly faultsOf: (seed: number) => ScheduledFault[];
  /** Of the whole test. */
  readonly forMs: number;
  /** False if knowing the leader changes nothing. */
  readonly canAim: boolean;
};

/** Throws as `randomFaults` does. */
export function planFaults(options: PlanOptions): FaultPlan {
  const { nodes, kinds, aimsAtLeader, isolateMs } = options;
  const { forMs = forUsualMs, perMinute = perMinuteUsual } = options;
  if (kinds.length === 0 && isolateMs === undefined)
    return { faultsOf: () => [], forMs, canAim: false };
  const resolved = resolveFaultKinds(kinds, { nodes });
  // A duration or rate describes the whole test, so only `isolateMs` adds long faults to it.
  const usualKinds = (options.forMs ?? options.perMinute) === undefined ? resolved : [];
  const long = {
    nodes,
    aimsAtLeader,
    kinds: isolateMs === undefined ? usualKinds : ["partition" as const, ...resolved],
    lastsMs: isolateMs ?? isolateUsualMs,
  };
  const longMs = longFaults({ ...long, seed: 0 }).forMs;
  const random = { nodes, forMs, perMinute, kinds, aimsAtLeader };
  return {
    faultsOf: (seed) => [
      ...longFaults({ ...long, seed }).faults,
      ...(kinds.length === 0 ? [] : randomFaults({ ...random, seed })).map(({ atMs, command }) => {
        return { atMs: longMs + atMs, command };
      }),
    ],
    forMs: longMs + (kinds.length === 0 ? (options.forMs ?? 0) : forMs),
    canAim: longMs > 0 || resolved.includes("partition"),
  };
}
