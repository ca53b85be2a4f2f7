/** Checks a history against a model of what was tested. */
import { escapeText } from "../../../src/cli/format.ts";
import { CoterieError } from "../../../src/core/errors.ts";
import { clientsOf, nodesNamedIn } from "./clients.ts";
import { checkCounter } from "./counter.ts";
import {
  checkEventualCounter,
  checkEventualLog,
  checkEventualRegister,
  checkEventualSet,
  type EventualHistory,
} from "./eventual.ts";
import { isAnswer, isPair, type Operation, parseHistory, withIndependentKey } from "./history.ts";
import { countOperations, type OperationCounts, whyInconclusive } from "./inconclusive.ts";
import { commitWarnings } from "./kafka-commits.ts";
import { checkKafka, whyKafkaInconclusive } from "./kafka.ts";
import { checkLeader } from "./leader.ts";
import { checkLog } from "./log.ts";
import { type Order, putInOrder } from "./order.ts";
import { checkCitedReads, checkRecords, type Signature } from "./records.ts";
import { checkRefusals } from "./refusals.ts";
import { checkRegister } from "./register.ts";
import { checkEcho, checkUniqueIds } from "./replies.ts";
import { checkSet } from "./set.ts";
import { checkSteps, type WriteName } from "./transactions/accesses.ts";
import {
  checkTransactions,
  transactionsNote,
  transactionWarnings,
  whyTransactionsProveNothing,
} from "./transactions/check.ts";
import { type ConsistencyModel, strongestOf } from "./transactions/consistency-models.ts";
import { countWrites, hasWriteCounts, type WriteCounts } from "./write-counts.ts";

type Model = {
  /** Returns what is wrong with the operations of one key, or undefined. */
  check(operations: readonly Operation[], consistency: ConsistencyModel): string | undefined;
  /** Returns what the model permits in the operations of one key, but is hardly intended. */
  warnings?(operations: readonly Operation[]): string[];
  /** Returns what is wrong with the last reads of one key, although they have passed `check`. */
  checkEventual?(history: EventualHistory): string | undefined;
  /** Returns what else is wrong with the operations of one key, if the model must hold at all times. */
  checkAlways?(operations: readonly Operation[]): string | undefined;
  readonly operations: Readonly<Record<string, Signature>>;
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
    operations: { txn: { takes: "list", returns: "list" } },
    write,
  };
}

const change: Signature = { takes: "anything" };

const models = {
  register: {
    check: checkRegister,
    checkAlways: checkRefusals,
    checkEventual: checkEventualRegister,
    empty: "null",
    operations: { read: {}, write: change, cas: { takes: "pair" } },
  },
  counter: {
    check: checkCounter,
    checkEventual: checkEventualCounter,
    empty: "0",
    operations: { read: { returns: "number" }, add: { takes: "number" } },
  },
  set: {
    check: checkSet,
    checkEventual: checkEventualSet,
    empty: "[]",
    operations: { read: { returns: "list" }, add: change, remove: change },
  },
  log: {
    check: checkLog,
    checkEventual: checkEventualLog,
    empty: "[]",
    operations: { read: { returns: "list" }, append: change },
  },
  leader: { check: checkLeader, empty: "null", operations: { lead: {} } },
  echo: {
    check: checkEcho,
    empty: "null",
    operations: { echo: { takes: "anything", returns: "anything" } },
  },
  "unique-ids": {
    check: checkUniqueIds,
    empty: "null",
    operations: { generate: { returns: "anything" } },
  },
  kafka: {
    check: checkKafka,
    warnings: commitWarnings,
    empty: "null",
    // `stepOf` checks their values.
    operations: { send: {}, poll: {}, assign: {}, crash: {} },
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
  /** What became of the writes to a set or log, if the history ends after the nodes have settled. */
  readonly writeCounts?: WriteCounts;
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
  return checkOperations(parseHistory(text), name, { ...options, countsWrites: true });
}

/**
 * As `checkHistory`, for a history that has been parsed. With `finalFrom`, the last reads are all those from this index on.
 * A run of a scenario counts the writes itself, since it knows when its faults ended.
 */
export function checkOperations(
  parsed: readonly Operation[],
  name: ModelName,
  options: CheckOptions & { readonly finalFrom?: number; readonly countsWrites?: boolean } = {},
): HistoryVerdict {
  const {
    lastReads = false,
    finalFrom,
    countsWrites = false,
    independent = false,
    order = "lines",
    consistencyModels,
  } = options;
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
  const { considered, earlierReads } = lastReads
    ? splitReads(ordering.operations, lastReadsOf(ordering.operations, finalFrom))
    : { considered: ordering.operations };
  const problems = problemsIn(considered, name, { advice, consistencyModels, earlierReads });
  const hasProblems = problems.length > 0;
  const isOrdered = ordering.doubt === undefined;
  const warnings = hasProblems || !isOrdered ? [] : warningsIn(considered, name);
  const writeCounts =
    countsWrites &&
    isOrdered &&
    hasWriteCounts(name) &&
    countWrites(ordering.operations, name, { nodes: nodesNamedIn(operations) }).counts;
  const write = transactionWriteOf(name);
  const caveat = hasProblems
    ? ordering.doubt
    : write && transactionsNote(write, strongestOf(consistencyModels));
  const note = [ordering.note, caveat].filter((part) => part !== undefined).join("; ");
  return {
    operations: operations.length,
    counts: countOperations(operations),
    problems,
    ...(writeCounts && { writeCounts }),
    inconclusive: hasProblems ? null : (ordering.doubt ?? whyInconclusiveAs(considered, name)),
    ...(warnings.length > 0 && { warnings }),
    ...(note !== "" && { note }),
  };
}

type Rules = Pick<CheckOptions, "consistencyModels"> & {
  /** If given, the reads among the operations are the last ones of an eventually consistent program, and these are its others. */
  readonly earlierReads?: readonly Operation[] | undefined;
};

/** Returns one text for each key with a contradiction. `advice` follows the headline of a history without keys. Throws `TOO_LARGE`. */
export function problemsIn(
  operations: readonly Operation[],
  name: ModelName,
  { advice = "", consistencyModels, earlierReads }: Rules & { readonly advice?: string } = {},
): string[] {
  const model: Model = models[name];
  return keysOf(operations, earlierReads).flatMap(({ key, ofKey, eventual }) => {
    const problem =
      model.check(ofKey, strongestOf(consistencyModels)) ??
      (eventual ? model.checkEventual?.(eventual) : model.checkAlways?.(ofKey));
    if (problem === undefined) return [];
    checkCitedReads(problem, ofKey);
    return [
      key === "" ? problem.replace("\n", `${advice}\n`) : `key ${escapeText(key)}: ${problem}`,
    ];
  });
}

/** The operations must have no problems. */
export function warningsIn(operations: readonly Operation[], name: ModelName): string[] {
  const model: Model = models[name];
  return keysOf(operations, undefined).flatMap(({ key, ofKey }) => {
    const warnings = model.warnings?.(ofKey) ?? [];
    return key === "" ? warnings : warnings.map((text) => `key ${escapeText(key)}: ${text}`);
  });
}

function keysOf(
  operations: readonly Operation[],
  earlierReads: Rules["earlierReads"],
): { key: string; ofKey: Operation[]; eventual: EventualHistory | undefined }[] {
  const earlier = earlierReads && Map.groupBy(earlierReads, ({ key }) => key);
  return [...Map.groupBy(operations, ({ key }) => key)].map(([key, ofKey]) => {
    const eventual = earlier && {
      changes: ofKey.filter(({ name }) => name !== "read"),
      earlierReads: earlier.get(key) ?? [],
      lastReads: ofKey.filter(isAnswer),
    };
    return { key, ofKey, eventual };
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
  checkRecords(operations, name, models[name].operations);
  const write = transactionWriteOf(name);
  if (write !== undefined) checkSteps(operations, write);
}

function lastReadsOf(operations: readonly Operation[], finalFrom: number | undefined): Operation[] {
  if (finalFrom !== undefined) return operations.slice(finalFrom).filter(isAnswer);
  const clients = clientsOf(operations, 0);
  const last = new Map<string, Operation>();
  for (const read of operations.filter(isAnswer))
    last.set(`${clients.get(read.process)} ${read.key}`, read);
  return [...last.values()];
}

/** Separates the earlier successful reads from what the model must hold for: the changes and the last reads. */
export function splitReads(
  operations: readonly Operation[],
  lastReads: Iterable<Operation>,
): { considered: Operation[]; earlierReads: Operation[] } {
  const last = new Set(lastReads);
  return {
    considered: operations.filter((each) => each.name !== "read" || last.has(each)),
    earlierReads: operations.filter((each) => isAnswer(each) && !last.has(each)),
  };
}
