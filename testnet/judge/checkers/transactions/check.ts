/**
 * Checks transactions on registers or lists by the method of Elle (https://github.com/jepsen-io/elle).
 *
 * Each value is written only once per key, so a read identifies its writer. That yields dependencies between transactions, and each
 * consistency model forbids certain cycles of them. An anomaly is always real, but one that the reads do not reveal is missed.
 */
import { escapeText } from "../../../../src/cli/format.ts";
import { cite, contradictionText } from "../contradiction.ts";
import type { Operation } from "../history.ts";
import { keyHistories, type KeyHistory, sightings, type WriteName } from "./accesses.ts";
import { type ConsistencyModel, impliedBy } from "./consistency-models.ts";
import { findCycle } from "./cycles.ts";
import { type Dependency, listDependencies, registerDependencies } from "./dependencies.ts";
import { type Anomaly, type Finder, finders, placeholderReads } from "./key-anomalies.ts";
import { realTimeDependencies } from "./real-time.ts";

/** Explains an anomaly of the weakest model that is violated, or returns undefined. */
export function checkTransactions(
  operations: readonly Operation[],
  write: WriteName,
  wanted: ConsistencyModel,
): string | undefined {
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
  const [impossible] = anomaliesIn(keys, write, finders[write].always);
  if (impossible !== undefined) return explain(impossible);
  if (write !== "w" || wanted !== "strict-serializable") return undefined;
  return checkRegisterOrder(operations, keys, dependencies ?? []);
}

/** A stale read implies several cycles. The clearest has it miss a write that began after the old value was in place. */
function checkRegisterOrder(
  operations: readonly Operation[],
  keys: readonly KeyHistory[],
  known: readonly Dependency[],
): string | undefined {
  const model = "strict-serializable";
  const timed = keys.flatMap((key) => [...realTimeDependencies(key)]);
  const cycle = findCycle(operations, [...known, ...timed], model);
  if (cycle === undefined) return undefined;
  const misses = timed
    .filter(({ kind }) => kind === "rw")
    .map((miss) => ({
      ...miss,
      to: miss.to.filter((write) => miss.witnesses!(write)[0].endedAt < write.by.startedAt),
    }));
  return anomalyText(findCycle(operations, [...known, ...misses], model) ?? cycle, model);
}

/** Returns an example of a register that did not begin empty. */
export function transactionWarnings(operations: readonly Operation[], write: WriteName): string[] {
  if (write !== "w") return [];
  const [found] = anomaliesIn(keyHistories(operations, write), write, [placeholderReads]);
  return found ? [explain(found)] : [];
}

function* anomaliesIn(
  keys: readonly KeyHistory[],
  write: WriteName,
  wanted: readonly Finder[] = [],
): Generator<Anomaly> {
  for (const find of wanted) for (const key of keys) yield* find(key, write);
}

function anomalyText(found: Anomaly, violated: ConsistencyModel, wanted = violated): string {
  const headline = `${found.name} violates ${violated}${wanted === violated ? "" : `, and so ${wanted}`}`;
  return explain({ ...found, name: headline });
}

export function explain({ name, reasons, transactions }: Anomaly): string {
  return contradictionText(
    [name, ...reasons.map(escapeText)].join("\n  "),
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
export function transactionsNote(write: WriteName, model: ConsistencyModel): string {
  const parts = [`checked for ${model}`];
  if (!impliedBy(model).includes("snapshot-isolation"))
    parts.push("this model allows stale reads and lost updates");
  if (write === "w") {
    const writes = model === "strict-serializable" ? "concurrent writes" : "writes";
    parts.push(
      `reads do not always reveal the order of ${writes} to a register, so anomalies can go unnoticed`,
    );
  }
  return parts.join("; ");
}
