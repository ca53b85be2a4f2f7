/** Splits transactions into their reads and writes, and groups those by key. Keys and values are compared as JSON text. */
import { escapeText } from "../../../../src/cli/format.ts";
import { abridge, historyError, type Operation } from "../history.ts";

/** The micro-operation that changes a key: `w` for registers, `append` for lists. */
export type WriteName = "w" | "append";
export type MicroOperation = readonly [f: string, key: unknown, value: unknown];

export type Write = {
  readonly by: Operation;
  readonly value: string;
  /** The transaction's next write to the same key. */
  next?: Write;
};

export type Read = {
  readonly by: Operation;
  readonly value: string;
  /** The elements of a list, or the one value of a register. The initial state has none. */
  readonly items: readonly string[];
};

export type KeyHistory = {
  /** Such as `key 3`. */
  readonly name: string;
  /** The reads and writes of each transaction, in its order. Only a successful transaction has reads. */
  readonly accesses: Map<Operation, (Read | Write)[]>;
  readonly reads: Read[];
  /** The writes by their value, including those of failed transactions. */
  readonly writes: Map<string, Write>;
};

export const isRead = (access: Read | Write): access is Read => "items" in access;
export const isWrite = (access: Read | Write): access is Write => !isRead(access);
const textOf = (value: unknown): string => JSON.stringify(value ?? null);

/** Describes a well-formed transaction for a message. */
export function transactionShape(write: WriteName): string {
  return `a list of ["r", key, ${write === "w" ? "value" : "list"}] and ["${write}", key, value]`;
}

/** A read of a list may have null for the empty list. */
export function isTransaction(value: unknown, write: WriteName): value is MicroOperation[] {
  const isStep = (step: unknown): boolean => {
    if (!Array.isArray(step) || step.length !== 3) return false;
    return step[0] === "r" ? write === "w" || Array.isArray(step[2] ?? []) : step[0] === write;
  };
  return Array.isArray(value) && value.every(isStep);
}

/** Throws `BAD_REQUEST` unless each request is a transaction whose writes can be told from all others, and each success repeats it. */
export function checkSteps(operations: readonly Operation[], write: WriteName): void {
  const writtenAt = new Map<string, number>();
  for (const operation of operations) {
    const { input, key: group, unit, startedAt, endedAt } = operation;
    if (!isTransaction(input, write))
      throw historyError(
        unit,
        startedAt,
        `the "value" of "txn" must be ${transactionShape(write)}`,
      );
    if (altersSteps(operation, write)) {
      const problem = `the "value" of "txn" must repeat the steps of ${unit} ${startedAt} with the values read, as ${transactionShape(write)}`;
      throw historyError(unit, endedAt, problem);
    }
    for (const [, key, value] of input.filter(([f]) => f === write)) {
      if (value === null)
        throw historyError(
          unit,
          startedAt,
          "null stands for a missing key, so write another value",
        );
      const id = textOf([group, key, value]);
      if (writtenAt.has(id)) {
        const problem = `${abridge(textOf(value))} was already written to key ${abridge(textOf(key))} in ${unit} ${writtenAt.get(id)}; write each value only once per key`;
        throw historyError(unit, startedAt, escapeText(problem));
      }
      writtenAt.set(id, startedAt);
    }
  }
}

/** True for a success whose steps are not those of its request, apart from the values that it read. */
export function altersSteps({ outcome, input, output }: Operation, write: WriteName): boolean {
  if (outcome !== "ok") return false;
  if (!isTransaction(input, write) || !isTransaction(output, write)) return true;
  const asRequest = (steps: readonly MicroOperation[]): string =>
    textOf(steps.map(([f, key, value]) => [f, key, f === "r" ? null : value]));
  return asRequest(input) !== asRequest(output);
}

/** Only a successful transaction has read anything. */
function stepsOf({ outcome, input, output }: Operation, write: WriteName): MicroOperation[] {
  if (outcome === "ok") return output as MicroOperation[];
  return (input as MicroOperation[]).filter(([f]) => f === write);
}

export function keyHistories(operations: readonly Operation[], write: WriteName): KeyHistory[] {
  const keys = new Map<string, KeyHistory>();
  for (const by of operations) {
    for (const [f, key, value] of stepsOf(by, write)) {
      const id = textOf([by.key, key]);
      const history = keys.getOrInsertComputed(id, () => ({
        name: `key ${abridge(textOf(key))}`,
        accesses: new Map(),
        reads: [],
        writes: new Map(),
      }));
      if (!history.accesses.has(by)) history.accesses.set(by, []);
      if (f === "r") addRead(history, readOf(by, value, write));
      else addWrite(history, { by, value: textOf(value) });
    }
  }
  return [...keys.values()];
}

function readOf(by: Operation, result: unknown, write: WriteName): Read {
  if (write === "w")
    return { by, value: textOf(result), items: result === null ? [] : [textOf(result)] };
  const list = (result ?? []) as unknown[];
  return { by, value: textOf(list), items: list.map(textOf) };
}

function addRead({ accesses, reads }: KeyHistory, read: Read): void {
  accesses.get(read.by)!.push(read);
  reads.push(read);
}

function addWrite({ accesses, writes }: KeyHistory, write: Write): void {
  const own = accesses.get(write.by)!;
  const previous = own.findLast(isWrite);
  if (previous !== undefined) previous.next = write;
  own.push(write);
  writes.set(write.value, write);
}

/** Returns the write that produced the state which the read saw. */
export function sourceOf({ writes }: KeyHistory, { items }: Read): Write | undefined {
  return items.length === 0 ? undefined : writes.get(items.at(-1)!);
}

/** What programs return for a missing register instead of null. A consistency model allows any initial value. */
const placeholders = new Set(["0", "-1", '""']);

export function sawInitialState({ writes }: KeyHistory, { items, value }: Read): boolean {
  return items.length === 0 || (placeholders.has(value) && !writes.has(value));
}

/** Returns the last write of each transaction that may have committed. */
export function installedWrites({ writes }: KeyHistory): Write[] {
  return [...writes.values()].filter(({ by, next }) => by.outcome !== "fail" && next === undefined);
}

/** Returns the reads that precede all other accesses of their transaction to the key. */
export function firstReads({ reads, accesses }: KeyHistory): Read[] {
  return reads.filter((read) => accesses.get(read.by)![0] === read);
}

export function lastWriteBy({ accesses }: KeyHistory, transaction: Operation): Write | undefined {
  return accesses.get(transaction)!.findLast(isWrite);
}

export function longestRead({ reads }: KeyHistory): Read | undefined {
  return reads.toSorted((a, b) => b.items.length - a.items.length)[0];
}

/** Yields a pair whenever a transaction saw a write of another one. */
export function* sightings(
  operations: readonly Operation[],
  write: WriteName,
): Generator<{ reader: Operation; writer: Operation }> {
  for (const { reads, writes } of keyHistories(operations, write)) {
    for (const { by: reader, items } of reads) {
      for (const item of items) {
        const writer = writes.get(item)?.by;
        if (writer !== undefined && writer !== reader) yield { reader, writer };
      }
    }
  }
}
