/** The checks of a Maelstrom test. */
import { setTimeout as sleep } from "node:timers/promises";
import { plural } from "../../src/cli/format.ts";
import { checkOperations } from "../checkers/check.ts";
import { cite, contradictionText } from "../checkers/contradiction.ts";
import type { Operation } from "../checkers/history.ts";
import { outcomesText } from "../checkers/inconclusive.ts";
import type { RepeatedCheck } from "../scenario/always.ts";
import { type CheckResult, inconclusive } from "../scenario/expect.ts";
import { availabilityOf } from "./figures.ts";
import { routerStatus } from "./router-control.ts";
import type { MaelstromSettings } from "./settings.ts";
import { workloads } from "./workloads/workloads.ts";

const askEveryMs = 400;
const isOk = ({ outcome }: Operation): boolean => outcome === "ok";

/** Holds while the programs run and keep to the protocol, and the router keeps up. */
export async function checkRouter(dir: string): Promise<CheckResult> {
  const { problem } = await routerStatus(dir);
  if (problem === null) return { ok: true, seen: "" };
  return problem.verdict === "failed"
    ? { ok: false, seen: problem.text }
    : inconclusive(problem.text);
}

/** The router remembers its problem, so it need not be asked often. */
export function routerCheck(dir: string): RepeatedCheck {
  return async (isLast) => {
    if (!isLast) await sleep(askEveryMs);
    return checkRouter(dir);
  };
}

type Ending = {
  /** The index of the first operation after the load had stopped. */
  readonly finalFrom: number;
  /** The nodes that did not answer their last request. */
  readonly silent: readonly string[];
};

export function checkWorkload(
  all: readonly Operation[],
  { workload, consistencyModels }: MaelstromSettings,
  { finalFrom, silent }: Ending,
): CheckResult {
  const { model, checks } = workloads[workload];
  const final = all.slice(finalFrom);
  const isEventual = checks === "last reads";
  const considered = all.filter(
    ({ name }, at) => !isEventual || name !== "read" || at >= finalFrom,
  );
  if (considered.length === 0) return inconclusive("no request was sent");
  const verdict = checkOperations(considered, model, { consistencyModels });
  if (verdict.problems.length > 0) return { ok: false, seen: verdict.problems.join("\n") };
  const unanswered = final.find((each) => !isOk(each));
  if (silent.length > 0) {
    const headline = `the program hangs: ${silent.join(", ")} did not answer although no fault was active`;
    return { ok: false, seen: contradictionText(headline, cite(unanswered)) };
  }
  // A correct program may refuse every `cas` of a short test.
  for (const [name, ofName] of Map.groupBy(all, (each) => each.name)) {
    const isAnswered = ofName.some(
      (each) => isOk(each) || (name === "cas" && each.outcome === "fail"),
    );
    if (!isAnswered) return inconclusive(`no ${name} succeeded among ${outcomesText(ofName)}`);
  }
  if (isEventual && unanswered !== undefined)
    return inconclusive(contradictionText("a final read did not succeed", cite(unanswered)));
  if (verdict.inconclusive !== null) return inconclusive(verdict.inconclusive);
  return {
    ok: true,
    seen: [plural(all.length, "operation"), verdict.note ?? []].flat().join("; "),
    warnings: verdict.warnings,
  };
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
