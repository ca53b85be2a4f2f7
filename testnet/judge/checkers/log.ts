import { cite, citeImpossibleWrite, contradictionText } from "./contradiction.ts";
import { abridge, historyError, type Operation } from "./history.ts";

/**
 * Checks a log with `append` and `read` (a list of all items): there is one order of the items that all reads agree on, and each
 * read has everything whose append ended before it began. Throws `BAD_REQUEST` instead of a contradiction if an item was appended
 * twice, since reads cannot tell the two apart.
 */
export function checkLog(operations: readonly Operation[]): string | undefined {
  const appends = operations.filter(({ name, outcome }) => name === "append" && outcome !== "fail");
  const problem = findProblem(operations, appends);
  if (problem === undefined) return undefined;
  for (const [first, second] of Map.groupBy(appends, ({ input }) => nameOf(input)).values()) {
    if (second === undefined) continue;
    const repeat = `this item was already appended in ${second.unit} ${(first!.inFile ?? first!).startedAt}; append each item only once per key`;
    throw historyError(second.unit, (second.inFile ?? second).startedAt, repeat);
  }
  return problem;
}

function findProblem(
  operations: readonly Operation[],
  appends: readonly Operation[],
): string | undefined {
  const reads = operations.filter(({ name, outcome }) => name === "read" && outcome === "ok");
  const items = new Map(reads.map((read) => [read, (read.output as unknown[]).map(nameOf)]));
  const appendOf = new Map(appends.map((append) => [nameOf(append.input), append]));
  const longest = reads.toSorted((a, b) => items.get(b)!.length - items.get(a)!.length)[0];
  for (const read of reads) {
    const found = items.get(read)!;
    const order = items.get(longest!)!;
    const differs = found.findIndex((item, index) => item !== order[index]);
    if (differs >= 0) {
      const both = [found, order].map((list) => abridge(list[differs] ?? "")).join(" or ");
      const headline = `two reads disagree about position ${differs} of the log: ${both}`;
      return contradictionText(headline, cite(read), cite(longest));
    }
    const present = new Set(found);
    if (present.size < found.length) {
      const twice = found.toSorted().find((item, at, all) => item === all[at + 1]) ?? "";
      const headline = `item ${abridge(twice)} is in the log twice`;
      return contradictionText(headline, cite(appendOf.get(twice)), cite(read, "has it twice"));
    }
    const unknown = found.find(
      (item) => (appendOf.get(item)?.startedAt ?? Infinity) > read.endedAt,
    );
    if (unknown !== undefined) {
      const attempt = operations.find(
        ({ name, input }) => name === "append" && nameOf(input) === unknown,
      );
      const headline = `item ${abridge(unknown)} was read, but nobody had appended it`;
      return contradictionText(headline, citeImpossibleWrite(attempt), cite(read, "has it"));
    }
    const lost = appends.find(({ input, outcome, endedAt }) => {
      return outcome === "ok" && endedAt < read.startedAt && !present.has(nameOf(input));
    });
    if (lost !== undefined) {
      const headline = `item ${abridge(nameOf(lost.input))} is missing from the log`;
      return contradictionText(headline, cite(lost), cite(read, "began after that, but lacks it"));
    }
  }
  return (
    longest &&
    checkOrder(
      longest,
      items.get(longest)!.map((item) => appendOf.get(item)!),
    )
  );
}

/** An append that was acknowledged before another began comes before it. That of a killed client may have come late. */
function checkOrder(read: Operation, appends: readonly Operation[]): string | undefined {
  let latest: Operation | undefined;
  for (const append of appends) {
    const isDone = append.outcome === "ok";
    if (latest !== undefined && isDone && append.endedAt < latest.startedAt) {
      return contradictionText(
        "the log is out of order",
        cite(append),
        cite(latest, "began after the other append had ended"),
        cite(read, "has the later item first"),
      );
    }
    if (latest === undefined || append.startedAt > latest.startedAt) latest = append;
  }
  return undefined;
}

function nameOf(item: unknown): string {
  return JSON.stringify(item ?? null);
}
