/** What a step of a scenario has found. */
import type { ErrorCode } from "../../../src/core/errors.ts";
import type { MemberStatusResult } from "../../judge/checkers/convergence.ts";
import type { NodeLosses } from "../../judge/model/losses.ts";
import type { Growth } from "../../judge/usage/samples.ts";
import type { ResourceUsage } from "../steps/status-report.ts";
import type { RoundWrites } from "./load.ts";

/** The figures behind `seen`. Each kind of step has fields of its own. */
export type Observed = {
  readonly writes?: RoundWrites;
  /** The times count from the start of the step. Only `allEqualMs` covers more than the first kind of data. */
  readonly healing?: {
    readonly digestsMs: number;
    readonly equalMs: number;
    readonly allEqualMs: number;
    readonly difference: string | undefined;
  };
  readonly lost?: readonly NodeLosses[];
  readonly members?: MemberStatusResult;
  readonly gossipFailures?: readonly string[];
  readonly before?: readonly ResourceUsage[];
  readonly after?: readonly ResourceUsage[];
  readonly leaked?: readonly string[];
  readonly growth?: readonly Growth[];
};

export type CheckResult = {
  readonly ok: boolean;
  readonly seen: string;
  /** The kind of failure, such as `TIMEOUT` for nodes that differ, or `PARTIAL` for a loss. */
  readonly code?: ErrorCode;
  readonly observed?: Observed;
  /** The check found nothing wrong, but saw too little to hold. */
  readonly inconclusive?: true;
  /** What is permitted, but hardly intended: each is a headline, then one operation per line. */
  readonly warnings?: readonly string[] | undefined;
  /** The command of the check does not exist, so waiting will hardly help. */
  readonly cannotRun?: true;
};

export function inconclusive(seen: string): CheckResult {
  return { ok: false, seen, inconclusive: true };
}

/** The latest value of each field. */
export function observedIn(steps: readonly Pick<CheckResult, "observed">[]): Observed {
  return Object.fromEntries(steps.flatMap(({ observed = {} }) => Object.entries(observed)));
}
