/** The checks of the history of a Maelstrom test. */
import { escapeText, plural } from "../../../src/cli/format.ts";
import { checkOperations, transactionWriteOf } from "../../judge/checkers/check.ts";
import { cite, contradictionText } from "../../judge/checkers/contradiction.ts";
import { abridge, type Operation } from "../../judge/checkers/history.ts";
import { outcomesText } from "../../judge/checkers/inconclusive.ts";
import { checkRecovery } from "../../judge/checkers/recovery.ts";
import { altersSteps } from "../../judge/checkers/transactions/accesses.ts";
import { strongestOf } from "../../judge/checkers/transactions/consistency-models.ts";
import { type CheckResult, inconclusive } from "./check-result.ts";
import { availabilityOf } from "../maelstrom/figures.ts";
import type { MaelstromSettings } from "../maelstrom/settings.ts";
import { workloads } from "../maelstrom/workloads/workloads.ts";

/** A correct store may refuse every `cas` of a test that has no more than these. */
const excusedCasMax = 5;
const notSupported = 10;
const isOk = ({ outcome }: Operation): boolean => outcome === "ok";

type Ending = {
  /** The index of the first operation after the load had stopped. */
  readonly finalFrom: number;
  /** The nodes that did not answer their last request. */
  readonly silent: readonly string[];
};

export function checkWorkload(
  all: readonly Operation[],
  { workload, consistencyModels, rate }: MaelstromSettings,
  { finalFrom, silent }: Ending,
): CheckResult {
  if (rate === 0) return { ok: true, seen: "with --rate 0, the nodes ran without requests" };
  const { model, checks } = workloads[workload];
  const final = all.slice(finalFrom);
  const isEventual = checks === "last reads";
  if (all.length === 0) return inconclusive("no request was sent");
  // The tester recorded this history itself, so an outcome that does not fit its request is the program's fault.
  const write = transactionWriteOf(model);
  const altered = write && all.find((each) => altersSteps(each, write));
  if (altered !== undefined) {
    const headline = `a reply does not repeat the steps of its request, ${abridge(JSON.stringify(altered.input))}`;
    return { ok: false, seen: contradictionText(escapeText(headline), cite(altered)) };
  }
  const options = { consistencyModels, lastReads: isEventual, finalFrom };
  const verdict = checkOperations(all, model, options);
  if (verdict.problems.length > 0) return { ok: false, seen: verdict.problems.join("\n") };
  const { warnings } = verdict;
  const unanswered = final.findLast((each) => !isOk(each));
  if (silent.length > 0) {
    const headline = `the program hangs: ${silent.join(", ")} did not answer although no fault was active`;
    return { ok: false, seen: contradictionText(headline, cite(unanswered)) };
  }
  const recovery = checkRecovery(all, model, strongestOf(consistencyModels), finalFrom);
  if (recovery.problems.length > 0) return { ok: false, seen: recovery.problems.join("\n") };
  const unread =
    isEventual && unanswered !== undefined
      ? contradictionText("a final read did not succeed", cite(unanswered))
      : undefined;
  const doubt = whyUntested(all) ?? unread ?? recovery.doubt ?? verdict.inconclusive;
  if (doubt !== null) return { ...inconclusive(doubt), warnings };
  return {
    ok: true,
    seen: [plural(all.length, "operation"), verdict.note ?? []].flat().join("; "),
    warnings,
  };
}

/** Names a kind of operation that never succeeded. */
function whyUntested(all: readonly Operation[]): string | undefined {
  for (const [name, attempts] of Map.groupBy(all, (each) => each.name)) {
    const isExcused =
      name === "cas" &&
      attempts.length <= excusedCasMax &&
      attempts.some(({ outcome, errorCode }) => outcome === "fail" && errorCode !== notSupported);
    if (!isExcused && !attempts.some(isOk))
      return `no ${name} succeeded among ${outcomesText(attempts)}`;
  }
  return undefined;
}

export function checkAvailability(all: readonly Operation[], wanted: number): CheckResult {
  if (all.length === 0) return inconclusive("no request was sent");
  const seen = outcomesText(all);
  if (availabilityOf(all) >= wanted) return { ok: true, seen };
  const first = all.find((each) => !isOk(each));
  return {
    ok: false,
    seen: contradictionText(
      `too few succeeded of ${seen}`,
      cite(first, "the first without success"),
    ),
  };
}
