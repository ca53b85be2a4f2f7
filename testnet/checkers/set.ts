import { type Operation, operationText, spanText } from "./history.ts";
import { checkRegister } from "./register.ts";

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
    const writes = (changes.get(element) ?? []).map((operation) => {
      return { ...operation, name: "write", input: operation.name === "add" ? true : null };
    });
    const lookups = read.map(({ operation, elements: all }) => {
      return { ...operation, output: all.has(element) ? true : null };
    });
    const problem = checkRegister([...writes, ...lookups]);
    if (problem === undefined) continue;
    const lost = findLoss(changes.get(element) ?? [], lookups);
    if (lost !== undefined) return lost;
    return `element ${element}, as true or null: ${problem}`;
  }
  return undefined;
}

/** The usual contradiction in plain words: the element was added once, never removed, and is missing later. */
function findLoss(
  [added, ...others]: readonly Operation[],
  lookups: readonly Operation[],
): string | undefined {
  if (added?.name !== "add" || added.outcome !== "ok" || others.length > 0) return undefined;
  const loss = lookups.find(({ startedAt, output }) => {
    return output === null && added.endedAt < startedAt;
  });
  if (loss === undefined) return undefined;
  return `${operationText(added)} is missing from what process ${loss.process} read (${spanText(loss)})`;
}

function nameOf(element: unknown): string {
  return JSON.stringify(element);
}
