/**
 * Histories of a program under test: what its clients asked for, and what they were told.
 *
 * A history is a file of JSON or EDN lines in the format of Jepsen (https://github.com/jepsen-io/history): one event when a client begins
 * an operation, and one when it has the outcome.
 *
 *     {"process": 0, "type": "invoke", "f": "write", "key": "x", "value": 3}
 *     {"process": 0, "type": "ok", "f": "write", "key": "x", "value": 3}
 *
 * The outcome is `ok`, `fail` (it did certainly not happen) or `info` (it may have happened, or may still happen, as after a
 * timeout). `{"process": 0, "type": "info", "f": "killed"}` says that client 0 was killed, and all whose names begin with `0-`.
 * Lines are in the order of the events, so no clock is needed: clients append to one file.
 */
import { CoterieError } from "../../src/core/errors.ts";
import { type LargeInteger, parseLine } from "./history-line.ts";

export type Operation = {
  readonly process: string;
  /** Such as `read`. */
  readonly name: string;
  readonly key: string;
  /** What the client passed. */
  readonly input: unknown;
  /** What an `ok` returned. */
  output: unknown;
  outcome: "ok" | "fail" | "unknown";
  /** Numbers of the lines, from 1. Without an outcome, the end is Infinity, unless the client was killed. */
  readonly startedAt: number;
  endedAt: number;
};

type HistoryEvent = {
  readonly process: string;
  readonly type: "invoke" | "ok" | "fail" | "info";
  readonly f: string;
  readonly key: string;
  readonly value?: unknown;
};

/** Operations in the order of their beginnings. Throws `BAD_REQUEST` with the number of a line that is not an event. */
export function parseHistory(text: string): Operation[] {
  const operations: Operation[] = [];
  const open = new Map<string, Operation>();
  for (const [index, written] of text.split("\n").entries()) {
    // the lines may be the elements of an array
    const line = written
      .trim()
      .replaceAll(/^\[|[,\]]$/g, "")
      .trim();
    if (line === "") continue;
    const { process: client, type, f: name, key, value } = parseEvent(line, index + 1);
    if (client === "nemesis") continue; // Jepsen's fault injector
    if (type === "invoke") {
      const last = open.get(client); // left open by a client that was killed and started again
      if (last !== undefined) last.endedAt = index + 1;
      const begun = { process: client, name, key, input: value, output: undefined };
      const operation: Operation = { ...begun, outcome: "unknown", ...span(index + 1) };
      open.set(client, operation);
      operations.push(operation);
      continue;
    }
    if (name === "killed") {
      for (const [other, operation] of open) {
        if (other !== client && !other.startsWith(`${client}-`)) continue;
        operation.endedAt = index + 1;
        open.delete(other);
      }
      continue;
    }
    const operation = open.get(client);
    if (operation?.name !== name) {
      throw lineError(index + 1, `process ${client} ends "${name}", which it has not begun`);
    }
    open.delete(client);
    if (type === "info") continue;
    operation.outcome = type;
    operation.output = value;
    operation.endedAt = index + 1;
  }
  return operations;
}

function span(startedAt: number): Pick<Operation, "startedAt" | "endedAt"> {
  return { startedAt, endedAt: Number.POSITIVE_INFINITY };
}

function parseEvent(line: string, number: number): HistoryEvent {
  let event: Partial<HistoryEvent> | null;
  try {
    event = parseLine(line) as Partial<HistoryEvent> | null;
  } catch {
    throw lineError(number, "this is not JSON or EDN with one event per line");
  }
  const { type, f, value, key: givenKey = "" } = event ?? {};
  const process = nameOf(event?.process);
  if (process === undefined) throw lineError(number, '"process" must be a number or a string');
  if (type === undefined || !["invoke", "ok", "fail", "info"].includes(type)) {
    throw lineError(number, '"type" must be invoke, ok, fail or info');
  }
  if (typeof f !== "string") throw lineError(number, '"f" must name the operation');
  const key = nameOf(givenKey);
  if (key === undefined) throw lineError(number, '"key" must be a number or a string');
  const misspelt = Object.keys(event ?? {}).find((field) => /^v[alues]*$/i.test(field));
  if (value === undefined && misspelt !== undefined) {
    throw lineError(number, `"${f}" has no "value"; rename "${misspelt}"`);
  }
  return { process, type, f, key, value };
}

function nameOf(value: unknown): string | undefined {
  if (typeof value === "string" || typeof value === "number") return String(value);
  return (value as Partial<LargeInteger> | null | undefined)?.rawJSON;
}

export function isPair(value: unknown): value is [unknown, unknown] {
  return Array.isArray(value) && value.length === 2;
}

/** Unpacks values of the form `[key, value]`, as `jepsen.independent` writes them. Throws `BAD_REQUEST` for others. */
export function withIndependentKey(operation: Operation): Operation {
  const { input, output, name, outcome, startedAt, endedAt } = operation;
  const problem = 'with --independent, "value" must be [key, value]';
  if (!isPair(input)) throw lineError(startedAt, problem);
  if (name === "read" && outcome === "ok" && !isPair(output)) throw lineError(endedAt, problem);
  const key = nameOf(input[0]) ?? JSON.stringify(input[0]);
  return { ...operation, key, input: input[1], output: isPair(output) ? output[1] : undefined };
}

export function lineError(line: number, problem: string): CoterieError {
  return new CoterieError("BAD_REQUEST", `line ${line} of the history: ${problem}`);
}

/** Such as `process 3 read 5 (lines 17-20)`. */
export function operationText(operation: Operation): string {
  const { process, name, input, output, outcome, startedAt, endedAt } = operation;
  const value = outcome === "ok" && name === "read" ? output : input;
  const text = value === undefined ? "" : ` ${JSON.stringify(value)}`;
  const lines = Number.isFinite(endedAt) ? `lines ${startedAt}-${endedAt}` : `line ${startedAt}`;
  const end = outcome === "unknown" ? ", outcome unknown" : "";
  return `process ${process} ${name}${text} (${lines}${end})`;
}
