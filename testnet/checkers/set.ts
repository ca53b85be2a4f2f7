import { escapeText } from "../../src/cli/format.ts";
import { type Citation, cite, citeImpossibleWrite, contradictionText } from "./contradiction.ts";
import { abridge, type Operation } from "./history.ts";
import { type Conflict, findConflict } from "./register-conflict.ts";

/**
 * Checks a set with `add`, `remove` and `read` (a list of all elements): each element by itself is a linearizable register that
 * says whether it is in the set.
 */
export function checkSet(operations: readonly Operation[]): string | undefined {
  const reads = operations.filter(({ name, outcome }) => name === "read" && outcome === "ok");
  const read = reads.map((operation) => {
    return { operation, elements: new Set((operation.output as unknown[]).map(nameOf)) };
  });
  const changes = Map.groupBy(
    operations.filter(({ name }) => name !== "read"),
    ({ input }) => nameOf(input),
  );
  const elements = new Set([...changes.keys(), ...read.flatMap(({ elements: all }) => [...all])]);
  for (const element of elements) {
    // Most elements of an eventually consistent set need no search: added once, and then in every read.
    const [only, another] = changes.get(element) ?? [];
    const addedAt =
      only?.name === "add" && only.outcome === "ok" && !another ? only.endedAt : Infinity;
    if (read.every((each) => each.operation.startedAt > addedAt && each.elements.has(element)))
      continue;
    const writes = (changes.get(element) ?? []).map((operation) => {
      return { ...operation, name: "write", input: operation.name === "add" ? true : null };
    });
    const lookups = read.map(({ operation, elements: all }) => {
      return { ...operation, output: all.has(element) ? true : null };
    });
    const conflict = findConflict([...writes, ...lookups]);
    if (conflict !== undefined) return conflictText(conflict, abridge(element), operations);
  }
  return undefined;
}

/** Translates the conflict of an element's register back into the operations of the set. */
function conflictText(
  conflict: Conflict,
  element: string,
  operations: readonly Operation[],
): string {
  const { reader, writer } = conflict;
  const original = (step: Operation | undefined): Operation | undefined =>
    operations.find(({ startedAt }) => startedAt === step?.startedAt);
  const citeStep = (step: Operation | undefined): Citation[] => {
    if (step?.name !== "read") return cite(original(step));
    return cite(original(step), step.output === null ? "lacks it" : "has it");
  };
  if (conflict.kind === "unwritten") {
    const headline = `element ${element} was read, but nobody had added it`;
    return contradictionText(headline, citeImpossibleWrite(original(writer)), citeStep(reader));
  }
  if (conflict.kind === "unordered") {
    const which = conflict.others === undefined ? "the many earlier" : "these";
    const headline = `no order of ${which} operations explains element ${element}`;
    return contradictionText(
      headline,
      [writer, ...(conflict.others ?? []), reader].flatMap(citeStep),
    );
  }
  const what = reader.output === null ? "is missing from" : "is back in";
  return contradictionText(
    `element ${element} ${what} what process ${escapeText(reader.process)} read`,
    [writer, conflict.witness, conflict.newer, reader].flatMap(citeStep),
  );
}

function nameOf(element: unknown): string {
  return JSON.stringify(element);
}
