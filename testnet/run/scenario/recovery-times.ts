/** Measures how long the system took to work again after each fault had ended. */
import { formatNodeSet } from "../../lab/record/node-set.ts";
import { groupByNode } from "./activity.ts";
import { healsOf } from "./heals.ts";
import type { OperationSpan } from "./operations.ts";
import type { FaultSpan, Lane, ScenarioReport } from "./recorder.ts";

export type RecoveryTime = FaultSpan & {
  /** `ongoing`: the fault lasted until the end. `not-seen`: the run ended without a recovery. */
  readonly state: "recovered" | "ongoing" | "not-seen";
  /** Counted from the end of the fault; null unless it recovered. */
  readonly recoveryMs: number | null;
  /** Other faults that were active meanwhile, and may have delayed the recovery. */
  readonly during: readonly string[];
};

/** Under a long load, the nodes may not agree until all faults have ended. */
const othersMax = 20;

type Run = Pick<ScenarioReport, "faults" | "lanes" | "operations" | "steps">;

type Criterion = {
  readonly text: string;
  /** Returns Infinity if the system did not recover. */
  readonly metAt: (fault: FaultSpan) => number;
};

/** What counts as recovered; undefined for a program that has neither a history nor daemons. */
export function recoveryCriterion({ operations, lanes }: Run): Criterion | undefined {
  if (operations.some(({ name }) => name === "lead")) {
    const terms = operations.filter(({ outcome }) => outcome === "ok");
    const metAt = (fault: FaultSpan): number =>
      terms.find(({ toMs }) => toMs > fault.toMs)?.fromMs ?? Infinity;
    return { text: "there is a leader", metAt };
  }
  if (operations.length > 0) {
    const groups = groupByNode(operations, lanes.length).map((group) => group.operations);
    const text = "the clients of every node have had a successful operation";
    return { text, metAt: (fault) => allSucceededAt(groups, fault) };
  }
  if (!lanes.some(({ stretches }) => stretches.some(({ state }) => state === "answers"))) {
    return undefined;
  }
  return { text: "all daemons agree", metAt: (fault) => allAgreedAt(lanes, fault) };
}

export function recoveryTimes(run: Run): RecoveryTime[] {
  const criterion = recoveryCriterion(run);
  if (criterion === undefined) return [];
  const endMs = run.lanes[0]?.stretches.at(-1)?.toMs ?? Infinity;
  const heals = run.operations.length === 0 ? healsOf(run.steps) : [];
  return run.faults.map((fault): RecoveryTime => {
    if (fault.toMs >= endMs) return { ...fault, state: "ongoing", recoveryMs: null, during: [] };
    const seenMs = Math.max(fault.toMs, criterion.metAt(fault));
    // A check has timed this heal more exactly than the lanes can.
    const heal = heals.find(
      ({ fromMs, tookMs }) => fault.toMs <= fromMs + tookMs && fromMs <= seenMs,
    );
    const atMs = heal === undefined ? seenMs : Math.round(heal.fromMs + heal.tookMs);
    const others = run.faults.filter(({ fromMs, toMs }) => toMs > fault.toMs && fromMs < atMs);
    const during = [...new Set(others.slice(0, othersMax).map(({ label }) => label))];
    if (atMs === Infinity) return { ...fault, state: "not-seen", recoveryMs: null, during };
    return {
      ...fault,
      state: "recovered",
      recoveryMs: atMs - Math.min(fault.toMs, heal?.fromMs ?? Infinity),
      during,
    };
  });
}

function allSucceededAt(groups: readonly (readonly OperationSpan[])[], fault: FaultSpan): number {
  const firstSuccesses = groups
    .filter((group) => isAwaited(group, fault))
    .map((group) =>
      group
        .filter(({ outcome, toMs }) => outcome === "ok" && toMs > fault.toMs)
        .reduce((first, { toMs }) => Math.min(first, toMs), Infinity),
    );
  return firstSuccesses.length === 0 ? Infinity : Math.max(...firstSuccesses);
}

/** As in recovery.ts, nobody waits for a client that has finished with a success, or that is only ever refused. */
function isAwaited(group: readonly OperationSpan[], fault: FaultSpan): boolean {
  const last = group.at(-1)!;
  if (last.outcome === "ok") return last.toMs > fault.toMs;
  return last.outcome === "unknown" || group.some(({ outcome }) => outcome === "ok");
}

function allAgreedAt(lanes: readonly Lane[], fault: FaultSpan): number {
  const all = formatNodeSet(lanes.map(({ node }) => node));
  const agreements = lanes.map(({ stretches }) =>
    stretches.find(({ group, toMs }) => group === all && toMs > fault.toMs),
  );
  return Math.max(...agreements.map((stretch) => stretch?.fromMs ?? Infinity));
}
