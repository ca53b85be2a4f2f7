/**
 * Checks the reasons that a linearizable store gave for refusing changes. A refusal has no effect, so the register model permits any. But
 * Maelstrom's errors 20 and 22 also make a claim about the key, which must have been true at some moment of the request.
 */
import { toCoterieError } from "../../../src/core/errors.ts";
import { cite, contradictionText } from "./contradiction.ts";
import type { Operation } from "./history.ts";
import { findImpossible, initialValue, type Step, type Work } from "./linearize.ts";

export const refusalCodes = { noSuchKey: 20, mismatch: 22 };

/** The operations of this one key must be linearizable. */
export function checkRefusals(operations: readonly Operation[]): string | undefined {
  const write = operations.find(
    ({ name, errorCode }) => name === "write" && errorCode === refusalCodes.noSuchKey,
  );
  const headline = "a write was refused with error 20, but it must create a missing key";
  if (write !== undefined) return contradictionText(headline, cite(write));
  const refusal = findFalseRefusal(operations);
  return refusal && refusalText(refusal, operations);
}

/** Returns the first refused `cas` that no order explains together with the earlier ones. */
function findFalseRefusal(operations: readonly Operation[]): Operation | undefined {
  const refusals = operations.filter(
    ({ name, errorCode = 0 }) => name === "cas" && Object.values(refusalCodes).includes(errorCode),
  );
  const work: Work = { comparisons: 0 };
  const explains = (count: number): boolean =>
    findImpossible([...operations, ...refusals.slice(0, count).map(asRead)], work) === undefined;
  try {
    if (refusals.length === 0 || explains(refusals.length)) return undefined;
    let explained = 0;
    let unexplained = refusals.length;
    while (unexplained - explained > 1) {
      const middle = Math.floor((explained + unexplained) / 2);
      if (explains(middle)) explained = middle;
      else unexplained = middle;
    }
    return refusals[explained];
  } catch (error) {
    // A false refusal needs proof, and the verdict on linearizability stands without it.
    if (toCoterieError(error).code === "TOO_LARGE") return undefined;
    throw error;
  }
}

function asRead(refusal: Operation): Step {
  const from = JSON.stringify((refusal.input as unknown[])[0]);
  const accepts = (value: string): boolean =>
    refusal.errorCode === refusalCodes.noSuchKey
      ? value === initialValue
      : value !== initialValue && value !== from;
  return { ...refusal, name: "read", outcome: "ok", accepts };
}

function refusalText(refusal: Operation, operations: readonly Operation[]): string {
  const changes = operations.filter(({ name, outcome, startedAt }) => {
    return name !== "read" && outcome !== "fail" && startedAt < refusal.endedAt;
  });
  let reason = "no order of the operations gives the key another value then";
  if (refusal.errorCode === refusalCodes.noSuchKey) reason = "the key existed";
  else if (changes.length === 0) reason = "the key did not exist, which is error 20";
  return contradictionText(
    `a cas was refused with error ${refusal.errorCode}, but ${reason}`,
    cite(
      changes.findLast(({ endedAt }) => endedAt < refusal.startedAt),
      "the last change before it",
    ),
    cite(refusal, "refused"),
  );
}
