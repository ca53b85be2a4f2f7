/**
 * Finds the few operations that show why a register is not linearizable. They contradict each other
 * whatever the other reads returned, and whether or not the other writes took effect.
 */
import { toCoterieError } from "../../../src/core/errors.ts";
import type { Operation } from "./history.ts";
import { findImpossible, initialValue, type Step, type Work } from "./linearize.ts";

export type Conflict = {
  /** The first `read` or `cas` that found a value which the register cannot have had. */
  readonly reader: Operation;
  /** The operation that wrote this value, or tried to. */
  readonly writer: Operation | undefined;
} & (
  | { readonly kind: "unwritten" }
  | {
      readonly kind: "stale";
      /** Saw the value while the writer had no outcome yet. */
      readonly witness: Operation | undefined;
      /** Wrote or saw another value between the writer and the reader. */
      readonly newer: Operation;
    }
  /** `others` is undefined if no small set of operations was found. */
  | { readonly kind: "unordered"; readonly others: readonly Operation[] | undefined }
);

/** How many of the most recent operations are searched. */
const windows = [8, 24, 72];

/** Throws `TOO_LARGE` if there is no verdict. */
export function findConflict(operations: readonly Operation[]): Conflict | undefined {
  const reader = findImpossible(operations);
  if (reader === undefined) return undefined;
  const value = valueFound(reader);
  const isWriter = (other: Operation): boolean => other !== reader && valueWritten(other) === value;
  const earlier = operations
    .filter(({ outcome, startedAt }) => outcome !== "fail" && startedAt < reader.endedAt)
    .toSorted((a, b) => doneAt(a) - doneAt(b) || a.startedAt - b.startedAt);
  const writers = earlier.filter(isWriter);
  if (writers.length === 0 && value !== initialValue) {
    const attempts = operations.filter(isWriter);
    const writer = attempts.findLast(({ startedAt }) => startedAt < reader.endedAt) ?? attempts[0];
    return { kind: "unwritten", reader, writer };
  }
  const stale = findStale(reader, writers, earlier);
  if (stale !== undefined) return stale;
  const writer = writers.at(-1);
  const others = findFewest(reader, earlier)?.filter((other) => other !== writer);
  return { kind: "unordered", reader, writer, others };
}

/** Both lists are in the order of `doneAt`. */
function findStale(
  reader: Operation,
  writers: readonly Operation[],
  earlier: readonly Operation[],
): Conflict | undefined {
  const value = valueFound(reader);
  const writer = writers.at(-1);
  const before = earlier.filter((other) => doneAt(other) < reader.startedAt);
  const staleAfter = (at: number, witness?: Operation): Conflict | undefined => {
    const between = before.filter((other) => {
      return other.startedAt > at && (valueWritten(other) ?? valueFound(other)) !== value;
    });
    const newer = between.findLast(({ name }) => name !== "read") ?? between.at(-1);
    return newer && { kind: "stale", reader, writer, witness, newer };
  };
  const stale = staleAfter(writer === undefined ? -Infinity : doneAt(writer));
  if (stale !== undefined || writers.length > 1 || value === initialValue) return stale;
  // The only write of a value has taken effect once somebody has seen that value.
  const witness = before.find((other) => other !== writer && valueFound(other) === value);
  return witness && staleAfter(witness.endedAt, witness);
}

/** Leaves out recent operations one by one, reads first, as long as the contradiction remains. */
function findFewest(reader: Operation, earlier: readonly Operation[]): Operation[] | undefined {
  const done = earlier.filter((other) => doneAt(other) < reader.endedAt);
  const open = earlier
    .filter((other) => other.name !== "read" && doneAt(other) > reader.endedAt)
    .map((other): Operation => ({ ...other, outcome: "unknown" }));
  const work: Work = { comparisons: 0 };
  const contradicts = (kept: readonly Operation[]): boolean =>
    findImpossible(withPossibleWrites([...kept, reader], done, open), work) !== undefined;
  try {
    const recent = windows.map((size) => done.slice(-size)).find(contradicts);
    if (recent === undefined) return undefined;
    const reads = recent.filter(({ name }) => name === "read");
    let fewest = recent;
    for (const candidate of new Set([...reads, ...recent])) {
      const fewer = fewest.filter((other) => other !== candidate);
      if (contradicts(fewer)) fewest = fewer;
    }
    return fewest;
  } catch (error) {
    // The verdict stands even if its explanation is too costly.
    if (toCoterieError(error).code === "TOO_LARGE") return undefined;
    throw error;
  }
}

/** Adds every write that could help to explain the kept operations, as one that need not happen. */
function withPossibleWrites(
  kept: readonly Operation[],
  done: readonly Operation[],
  open: readonly Operation[],
): Step[] {
  const needed = new Set([...kept, ...open].map(valueFound));
  const helps = (other: Operation): boolean =>
    other.name !== "read" && needed.has(valueWritten(other)) && !kept.includes(other);
  const optional = done.filter(helps).map((other): Step => {
    return { ...other, name: "write", input: written(other), isOptional: true };
  });
  return [...kept, ...optional, ...open.filter(helps)];
}

/** An operation without an outcome may take effect even after its client was killed. */
function doneAt({ outcome, endedAt }: Operation): number {
  return outcome === "ok" ? endedAt : Infinity;
}

/** The value that a `read` returned or a `cas` expected, as JSON. */
function valueFound({ name, input, output }: Operation): string | undefined {
  if (name === "write") return undefined;
  return JSON.stringify((name === "cas" ? (input as unknown[])[0] : output) ?? null);
}

function valueWritten(operation: Operation): string | undefined {
  return operation.name === "read" ? undefined : JSON.stringify(written(operation) ?? null);
}

export function written({ name, input }: Operation): unknown {
  return name === "cas" ? (input as unknown[])[1] : input;
}
