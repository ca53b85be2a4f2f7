/** Checks a history against a model of what was tested. */
import { escapeText } from "../../src/cli/format.ts";
import { CoterieError } from "../../src/core/errors.ts";
import { clientsOf } from "./clients.ts";
import { checkCounter } from "./counter.ts";
import {
  historyError,
  isPair,
  type Operation,
  parseHistory,
  withIndependentKey,
} from "./history.ts";
import { countOperations, type OperationCounts, whyInconclusive } from "./inconclusive.ts";
import { commitWarnings } from "./kafka-commits.ts";
import { checkKafka, whyKafkaInconclusive } from "./kafka.ts";
import { checkLeader } from "./leader.ts";
import { checkLog } from "./log.ts";
import { type Order, putInOrder } from "./order.ts";
import { checkRegister } from "./register.ts";
import { checkEcho, checkUniqueIds } from "./replies.ts";
import { checkSet } from "./set.ts";
import { checkRequests, type WriteName } from "./transactions/accesses.ts";
import {
  checkTransactions,
  transactionsNote,
  transactionWarnings,
  whyTransactionsProveNothing,
} from "./transactions/check.ts";
import { type ConsistencyModel, strongestOf } from "./transactions/consistency-models.ts";

type Shape = "anything" | "number" | "pair" | "list";

type Model = {
  /** Returns what is wrong with the operations of one key, or undefined. */
  check(operations: readonly Operation[], consistency: ConsistencyModel): string | undefined;
  /** Returns what the model permits in the operations of one key, but is hardly intended. */
  warnings?(operations: readonly Operation[], consistency: ConsistencyModel): string[];
  /** What the operations take; `read` returns that. */
  readonly operations: Readonly<Record<string, Shape>>;
  /** The state before the first change, as JSON. */
  readonly empty: string;
  /** For a model of transactions, the micro-operation that changes a key. */
  readonly write?: WriteName;
};

function transactionModel(write: WriteName): Model {
  return {
    check: (operations, consistency) => checkTransactions(operations, write, consistency),
    warnings: (operations) => transactionWarnings(operations, write),
    empty: "null",
    operations: { txn: "list" },
    write,
  };
}

const models = {
  register: {
    check: checkRegister,
    empty: "null",
    operations: { read: "anything", write: "anything", cas: "pair" },
  },
  counter: { check: checkCounter, empty: "0", operations: { read: "number", add: "number" } },
  set: {
    check: checkSet,
    empty: "[]",
    operations: { read: "list", add: "anything", remove: "anything" },
  },
  log: { check: checkLog, empty: "[]", operations: { read: "list", append: "anything" } },
  leader: { check: checkLeader, empty: "null", operations: { lead: "anything" } },
  echo: { check: checkEcho, empty: "null", operations: { echo: "anything" } },
  "unique-ids": { check: checkUniqueIds, empty: "null", operations: { generate: "anything" } },
  kafka: {
    check: checkKafka,
    warnings: commitWarnings,
    empty: "null",
    operations: { send: "anything", poll: "anything", assign: "anything", crash: "anything" },
  },
  "txn-rw-register": transactionModel("w"),
  "txn-list-append": transactionModel("append"),
} as const satisfies Record<string, Model>;

export type ModelName = keyof typeof models;
export const modelNames = Object.keys(models) as ModelName[];

/** Returns undefined unless the model is one of transactions. */
export function transactionWriteOf(name: ModelName): WriteName | undefined {
  const model: Model = models[name];
  return model.write;
}

export type HistoryVerdict = {
  readonly operations: number;
  /** A `lead` that has not failed counts as ok, even while it lasts. */
  readonly counts: OperationCounts;
  /** One for each key with a contradiction: a headline, then one operation per line. */
  readonly problems: readonly string[];
  /** What the model permits, but is hardly intended, in the form of `problems`. Absent if there is none, or if there are problems. */
  readonly warnings?: readonly string[];
  /** Why the history proves nothing; null if it does, or if it has problems. */
  readonly inconclusive: string | null;
  /** What was assumed about the order of the events, if that was not obvious, and what a check of transactions leaves open. */
  readonly note?: string;
};

export type CheckOptions = {
  /** Only the last read of each process counts, as for programs that promise to agree after a partition. */
  readonly lastReads?: boolean;
  /** Each value is `[key, value]`. */
  readonly independent?: boolean;
  /** What orders the events. The default, `lines`, is right for a file that all clients append to. */
  readonly order?: Order;
  /** What transactions must satisfy; by default `strict-serializable`. Other models ignore it. */
  readonly consistencyModels?: readonly ConsistencyModel[] | undefined;
};

/**
 * Throws `NOT_FOUND` for an empty history, `BAD_REQUEST` for one that the model does not describe, and `TOO_LARGE` if there is no
 * verdict.
 */
export function checkHistory(
  text: string,
  name: ModelName,
  options: CheckOptions = {},
): HistoryVerdict {
  return checkOperations(parseHistory(text), name, options);
}

/** As `checkHistory`, for a history that has been parsed. */
export function checkOperations(
  parsed: readonly Operation[],
  name: ModelName,
  { lastReads = false, independent = false, order = "lines", consistencyModels }: CheckOptions = {},
): HistoryVerdict {
  const operations = independent ? parsed.map(withIndependentKey) : parsed;
  if (operations.length === 0) {
    throw new CoterieError("NOT_FOUND", "the history is empty, so nothing was checked", {
      hint: "clients append their operations to the file in COTERIE_HISTORY",
    });
  }
  checkShapes(operations, name);
  const looksIndependent = operations.some((one) => one.name === "read" && isPair(one.input));
  const advice = looksIndependent ? "; if each value is [key, value], use --independent" : "";
  const ordering = putInOrder(operations, order);
  const considered = lastReads ? withoutEarlierReads(ordering.operations) : ordering.operations;
  const problems = problemsIn(considered, name, { advice, consistencyModels });
  const hasProblems = problems.length > 0;
  const warnings =
    hasProblems || ordering.doubt !== undefined
      ? []
      : warningsIn(considered, name, strongestOf(consistencyModels));
  const write = transactionWriteOf(name);
  const caveat = hasProblems
    ? ordering.doubt
    : write && transactionsNote(write, strongestOf(consistencyModels));
  const note = [ordering.note, caveat].filter((part) => part !== undefined).join("; ");
  return {
    operations: operations.length,
    counts: countOperations(operations),
    problems,
    inconclusive: hasProblems ? null : (ordering.doubt ?? whyInconclusiveAs(considered, name)),
    ...(warnings.length > 0 && { warnings }),
    ...(note !== "" && { note }),
  };
}

/** Returns one text for each key with a contradiction. `advice` follows the headline of a history without keys. Throws `TOO_LARGE`. */
export function problemsIn(
  operations: readonly Operation[],
  name: ModelName,
  {
    advice = "",
    consistencyModels,
  }: Pick<CheckOptions, "consistencyModels"> & { readonly advice?: string } = {},
): string[] {
  const model: Model = models[name];
  return [...Map.groupBy(operations, ({ key }) => key)].flatMap(([key, ofKey]) => {
    const problem = model.check(ofKey, strongestOf(consistencyModels));
    if (problem === undefined) return [];
    return [
      key === "" ? problem.replace("\n", `${advice}\n`) : `key ${escapeText(key)}: ${problem}`,
    ];
  });
}

function warningsIn(
  operations: readonly Operation[],
  name: ModelName,
  consistency: ConsistencyModel,
): string[] {
  const model: Model = models[name];
  return [...Map.groupBy(operations, ({ key }) => key)].flatMap(([key, ofKey]) => {
    const warnings = model.warnings?.(ofKey, consistency) ?? [];
    return key === "" ? warnings : warnings.map((text) => `key ${escapeText(key)}: ${text}`);
  });
}

export function whyInconclusiveAs(
  operations: readonly Operation[],
  name: ModelName,
): string | null {
  const write = transactionWriteOf(name);
  if (write !== undefined) return whyTransactionsProveNothing(operations, write);
  if (name === "kafka") return whyKafkaInconclusive(operations);
  return whyInconclusive(operations, models[name].empty);
}

/** Throws `BAD_REQUEST` for operations that the model does not describe. */
export function checkShapes(operations: readonly Operation[], name: ModelName): void {
  for (const operation of operations) checkShape(operation, name, models[name]);
  checkValuesPresent(operations);
  const write = transactionWriteOf(name);
  if (write !== undefined) checkRequests(operations, write);
}

function checkShape(operation: Operation, name: ModelName, { operations }: Model): void {
  const shape = operations[operation.name];
  if (shape === undefined) {
    const known = Object.keys(operations).join(", ");
    throw historyError(
      operation.unit,
      operation.startedAt,
      `"${operation.name}" is not an operation of the ${name} model: ${known}`,
    );
  }
  const isRead = operation.name === "read";
  if (isRead && operation.outcome !== "ok") return;
  const value = isRead ? operation.output : operation.input;
  if (hasShape(value, shape)) return;
  const line = isRead ? operation.endedAt : operation.startedAt;
  const range = shape === "number" ? " between -2^53 and 2^53" : "";
  throw historyError(
    operation.unit,
    line,
    `the "value" of "${operation.name}" must be a ${shape}${range}`,
  );
}

/** A missing value is null, so a history that has none at all could not fail. */
function checkValuesPresent(operations: readonly Operation[]): void {
  if (operations.some(({ input, output }) => input !== undefined || output !== undefined)) return;
  const change = operations.find(({ name }) => !["read", "lead", "generate"].includes(name));
  if (change === undefined) return;
  throw historyError(
    change.unit,
    change.startedAt,
    `"${change.name}" has no "value", nor has any other line`,
  );
}

function hasShape(value: unknown, shape: Shape): boolean {
  if (shape === "number") return typeof value === "number";
  if (shape === "list") return Array.isArray(value);
  return shape === "anything" || isPair(value);
}

function withoutEarlierReads(operations: readonly Operation[]): Operation[] {
  const clients = clientsOf(operations, 0);
  const last = new Map<string, Operation>();
  for (const operation of operations) {
    if (operation.name === "read" && operation.outcome === "ok") {
      last.set(`${clients.get(operation.process)} ${operation.key}`, operation);
    }
  }
  const kept = new Set(last.values());
  return operations.filter((operation) => operation.name !== "read" || kept.has(operation));
}
