/** Recognizes histories that even a program which does nothing could have produced. */
import { humanCount, plural } from "../../../src/cli/format.ts";
import { hasMicroOperation, type Operation } from "./history.ts";

export type OperationCounts = {
  readonly ok: number;
  readonly failed: number;
  readonly unknown: number;
};

type Attempt = Pick<Operation, "name" | "outcome">;

/** A leader has succeeded as soon as it leads, although its `ok` comes only when it steps down. */
export function hasSucceeded({ name, outcome }: Attempt): boolean {
  return name === "lead" ? outcome !== "fail" : outcome === "ok";
}

/** True for an answer that shows something of the program's state. */
export function isObservation({ name, outcome, output }: Operation): boolean {
  if (name === "txn") return outcome === "ok" && hasMicroOperation(output, ["r"]);
  return outcome === "ok" && ["read", "poll", "echo", "generate"].includes(name);
}

export function countOperations(operations: readonly Attempt[]): OperationCounts {
  const ok = operations.filter(hasSucceeded).length;
  const failed = operations.filter(({ outcome }) => outcome === "fail").length;
  return { ok, failed, unknown: operations.length - ok - failed };
}

/** Such as `12 operations (9 ok, 1 failed, 2 unknown)`. */
export function countsText({ ok, failed, unknown }: OperationCounts): string {
  const outcomes = `${humanCount(ok)} ok, ${humanCount(failed)} failed, ${humanCount(unknown)} unknown`;
  return `${plural(ok + failed + unknown, "operation")} (${outcomes})`;
}

export function outcomesText(operations: readonly Attempt[]): string {
  return countsText(countOperations(operations));
}

/** Says why the operations prove nothing, or returns null. `empty` is the initial value as JSON. */
export function whyInconclusive(operations: readonly Operation[], empty: string): string | null {
  const succeeded = operations.filter(hasSucceeded);
  if (succeeded.length === 0) return "no operation succeeded";
  if (succeeded.some(({ name }) => ["lead", "cas", "echo", "generate"].includes(name))) return null;
  if (!succeeded.some(({ name }) => name === "read")) {
    return "no read succeeded, so nothing shows that the writes were kept";
  }
  const byKey = [...Map.groupBy(succeeded, ({ key }) => key).values()];
  if (byKey.some((ofKey) => hasTellingRead(ofKey, empty))) return null;
  return `every read returned ${empty}, and none followed a successful write to the same key`;
}

/** A read of nothing counts too if something had been stored, as after a removal. */
function hasTellingRead(succeeded: readonly Operation[], empty: string): boolean {
  const isEmpty = (value: unknown): boolean => JSON.stringify(value ?? null) === empty;
  const storedAt = succeeded
    .filter(({ name, input }) => name !== "read" && name !== "remove" && !isEmpty(input))
    .reduce((first, { endedAt }) => Math.min(first, endedAt), Infinity);
  return succeeded.some(({ name, output, startedAt }) => {
    return name === "read" && (!isEmpty(output) || startedAt > storedAt);
  });
}
