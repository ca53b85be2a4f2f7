/** Refuses records that a client wrote incompletely or inconsistently, which a model would otherwise blame on the program. */
import { escapeText } from "../../../src/cli/format.ts";
import { citedLines } from "./contradiction.ts";
import { abridge, historyError, isAnswer, isPair, type Operation } from "./history.ts";

type Shape = "anything" | "number" | "pair" | "list";

/** The values of an operation's `invoke` and `ok`. If it only takes one, its `ok` may repeat that. */
export type Signature = { readonly takes?: Shape; readonly returns?: Shape };

/** Throws `BAD_REQUEST` with the line of the first such record. */
export function checkRecords(
  operations: readonly Operation[],
  model: string,
  signatures: Readonly<Record<string, Signature>>,
): void {
  const keyedNames = new Set(operations.filter(({ key }) => key !== "").map(({ name }) => name));
  for (const operation of operations) {
    const { name, unit, startedAt } = operation;
    if (!Object.hasOwn(signatures, name)) {
      const known = Object.keys(signatures).join(", ");
      const problem = `"${name}" is not an operation of the ${model} model: ${known}`;
      throw historyError(unit, startedAt, problem);
    }
    if (keyedNames.size > 0 && !keyedNames.has(name))
      throw historyError(unit, startedAt, `no "${name}" has a "key", but other operations do`);
    checkValues(operation, signatures[name]!);
  }
}

/** Many encoders omit null, so a read without a value counts as null, but not against the program. Throws `BAD_REQUEST`. */
export function checkCitedReads(problem: string, operations: readonly Operation[]): void {
  const cited = citedLines(problem);
  for (const read of operations.filter((each) => isAnswer(each) && each.output === undefined)) {
    const asWritten = { ...read, ...read.inFile };
    if (cited.includes(asWritten.startedAt)) checkValue(asWritten, "ok", "anything");
  }
}

function checkValues(operation: Operation, { takes, returns }: Signature): void {
  const { name, input, output, outcome, unit, startedAt, endedAt } = operation;
  if (takes !== undefined) checkValue(operation, "invoke", takes);
  if (outcome !== "ok") return;
  if (returns !== undefined) return checkValue(operation, "ok", returns);
  if (takes === undefined || (output ?? null) === null) return;
  const [taken, reported] = [JSON.stringify(input), JSON.stringify(output)];
  if (taken === reported) return;
  const problem = `"${name}" ends with the "value" ${abridge(reported)}, but began with ${abridge(taken)} in ${unit} ${startedAt}; give its argument in "invoke", and the same or none in "ok"`;
  throw historyError(unit, endedAt, escapeText(problem));
}

function checkValue(operation: Operation, type: "invoke" | "ok", shape: Shape): void {
  const { name, input, output, unit, startedAt, endedAt } = operation;
  const [value, at] = type === "invoke" ? [input, startedAt] : [output, endedAt];
  if (value === undefined) {
    const advice = shape === "anything" ? "; if it is empty, write null" : "";
    throw historyError(unit, at, `"${name}" has no "value" in its "${type}"${advice}`);
  }
  if (hasShape(value, shape)) return;
  const range = shape === "number" ? " between -2^53 and 2^53" : "";
  throw historyError(unit, at, `the "value" of "${name}" must be a ${shape}${range}`);
}

function hasShape(value: unknown, shape: Shape): boolean {
  if (shape === "number") return typeof value === "number";
  if (shape === "list") return Array.isArray(value);
  return shape === "anything" || isPair(value);
}
