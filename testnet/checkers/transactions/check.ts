/**
 * Checks transactions on registers or lists by the method of Elle (https://github.com/jepsen-io/elle), with Maelstrom's options.
 *
 * Each value is written only once per key, so a read identifies its writer. That yields dependencies between transactions, and each
 * consistency model forbids certain cycles of them. An anomaly is always real, but one that the reads do not reveal is missed.
 */
import { escapeText } from "../../../src/cli/format.ts";
import { cite, contradictionText } from "../contradiction.ts";
import { type Operation, operationText } from "../history.ts";
import {
  isTransaction,
  keyHistories,
  type KeyHistory,
  sightings,
  transactionShape,
  type WriteName,
} from "./accesses.ts";
import { type ConsistencyModel, impliedBy } from "./consistency-models.ts";
import { findCycle } from "./cycles.ts";
import { type Dependency, listDependencies, registerDependencies } from "./dependencies.ts";
import { type Anomaly, anomaly, type Finder, finders } from "./key-anomalies.ts";

/** Explains an anomaly of the weakest model that is violated, or returns undefined. */
export function checkTransactions(
  operations: readonly Operation[],
  write: WriteName,
  wanted: ConsistencyModel,
): string | undefined {
  const malformed = operations.find(
    ({ outcome, output }) => outcome === "ok" && !isTransaction(output ?? [], write),
  );
  if (malformed !== undefined) {
    const reason = `T1 did not return ${transactionShape(write)}`;
    return anomalyText(anomaly("a malformed result", reason, malformed), wanted);
  }
  const keys = keyHistories(operations, write);
  const infer = write === "w" ? registerDependencies : listDependencies;
  let dependencies: Dependency[] | undefined;
  for (const model of impliedBy(wanted)) {
    const [found] = anomaliesIn(keys, write, finders[write][model]);
    if (found !== undefined) return anomalyText(found, model, wanted);
    // The inference relies on the first finders, which prove that each element of a list has one writer.
    dependencies ??= keys.flatMap((key) => [...infer(key)]);
    const cycle = findCycle(operations, dependencies, model);
    if (cycle !== undefined) return anomalyText(cycle, model, wanted);
  }
  return undefined;
}

function* anomaliesIn(
  keys: readonly KeyHistory[],
  write: WriteName,
  wanted: readonly Finder[] = [],
): Generator<Anomaly> {
  for (const find of wanted) for (const key of keys) yield* find(key, write);
}

function anomalyText(
  { name, reasons, transactions }: Anomaly,
  violated: ConsistencyModel,
  wanted = violated,
): string {
  const headline = `${name} violates ${violated}${wanted === violated ? "" : `, and so ${wanted}`}`;
  return contradictionText(
    [headline, ...reasons.map(escapeText)].join("\n  "),
    ...transactions.map((operation, at) => cite(operation, `T${at + 1}`)),
  );
}

export function whyTransactionsProveNothing(
  operations: readonly Operation[],
  write: WriteName,
): string | null {
  if (!operations.some(({ outcome }) => outcome === "ok")) return "no operation succeeded";
  const [sighting] = sightings(operations, write);
  return sighting
    ? null
    : "no transaction read another's write, so nothing shows that the writes were kept";
}

/** Says what a verdict without anomalies does not prove. */
export function transactionsNote(
  operations: readonly Operation[],
  write: WriteName,
  model: ConsistencyModel,
): string {
  const parts = [`checked for ${model}`];
  if (!impliedBy(model).includes("snapshot-isolation"))
    parts.push("this model allows stale reads and lost updates");
  if (write === "w")
    parts.push(
      "two writes to a register have a known order only if the second transaction read the first one's value, so anomalies can go unnoticed",
    );
  const [odd] = anomaliesIn(keyHistories(operations, write), write, finders[write].tolerated);
  if (odd !== undefined)
    parts.push(
      `as in Maelstrom, ${odd.name} was tolerated: ${operationText(odd.transactions[0]!)}`,
    );
  return parts.join("; ");
}
