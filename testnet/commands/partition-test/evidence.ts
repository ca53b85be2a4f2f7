/** What the rounds of a partition test have shown, and what they have not tried. */
import type { OperationCounts } from "../../judge/checkers/inconclusive.ts";
import { untriedKinds } from "../../lab/faults/random-faults.ts";
import { dataKinds, tally } from "../../judge/model/load.ts";
import type { Round } from "./rounds.ts";

type Observed = Pick<Round, "plan" | "outage" | "acknowledged" | "unanswered" | "whileCut">;

export type Evidence = {
  /** No write counts as failed: after any error, the model allows that it took effect. */
  readonly counts: OperationCounts;
  readonly untried: readonly string[];
  /** Why the rounds prove nothing; null if they do. */
  readonly inconclusive: string | null;
};

export function evidenceOf(rounds: readonly Observed[], nodes: number): Evidence {
  const { acknowledged, unanswered } = tally(rounds);
  return {
    counts: { ok: acknowledged, failed: 0, unknown: unanswered },
    untried: untriedKinds(rounds.flatMap(faultCommands), nodes),
    inconclusive: whyInconclusive(rounds),
  };
}

/** An outage hits single nodes, and which ones does not change its kind. */
function faultCommands({ plan, outage }: Observed): string[][] {
  const verbs = outage?.split(" and ") ?? [];
  return [["partition", ...plan.words], ...verbs.map((verb) => [verb, "0"])];
}

function whyInconclusive(rounds: readonly Observed[]): string | null {
  const idle = rounds.findIndex(({ whileCut }) => Object.values(whileCut).every((n) => n === 0));
  if (idle >= 0) return `no write was acknowledged during the partition of round ${idle}`;
  const kind = dataKinds.find((each) => rounds.every(({ whileCut }) => whileCut[each] === 0));
  return kind === undefined ? null : `no write to ${kind} data was acknowledged during a partition`;
}
