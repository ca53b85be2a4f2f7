/**
 * Histories of a program under test: what its clients asked for, and what they were told.
 *
 * A history is a file of JSON or EDN events in the format of Jepsen (https://github.com/jepsen-io/history): one event when a client begins
 * an operation, and one when it has the outcome.
 *
 *     {"process": 0, "type": "invoke", "f": "write", "key": "x", "value": 3}
 *     {"process": 0, "type": "ok", "f": "write", "key": "x", "value": 3}
 *
 * The outcome is `ok`, `fail` (it did certainly not happen) or `info` (it may have happened, or may still happen, as after a
 * timeout). `{"process": 0, "type": "info", "f": "killed"}` says that client 0 was killed, and all whose names begin with `0-`.
 * Lines are in the order of the events, so no clock is needed: clients append to one file. For files that were
 * joined afterwards, see `order.ts`.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import { escapeText } from "../../../src/cli/format.ts";
import { CoterieError } from "../../../src/core/errors.ts";
import { type LargeInteger, parseLine } from "./history-line.ts";
import { splitEvents } from "./split-events.ts";

/** What positions in a history count: lines, unless a line has several events. */
type Unit = "line" | "event";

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
  /** The code of the error with which a Maelstrom program refused it. */
  errorCode?: number;
  readonly unit: Unit;
  /** Positions of its events, from 1. Without an outcome, the end is Infinity, unless the client was killed. */
  readonly startedAt: number;
  endedAt: number;
  /** The position of its `info`. */
  gaveUpAt?: number;
  /** The `time` of its events, in the client's unit. */
  readonly startTime?: number | undefined;
  endTime?: number | undefined;
  /** Its positions in the file, if the events were reordered. */
  readonly inFile?: Pick<Operation, "startedAt" | "endedAt">;
};

type HistoryEvent = {
  readonly line: number;
  readonly process: string;
  readonly type: "invoke" | "ok" | "fail" | "info";
  readonly f: string;
  readonly key: string;
  readonly value?: unknown;
  readonly code?: unknown;
  readonly time: number | undefined;
};

/** Operations in the order of their beginnings. Throws `BAD_REQUEST` with the number of a line that is not an event. */
export function parseHistory(text: string): Operation[] {
  return pairEvents([...parseEvents(text)]);
}

const sliceMs = 20;

/** As `parseHistory`, but lets the process handle signals meanwhile. */
export async function parseHistoryGradually(
  text: string,
  signal?: AbortSignal,
): Promise<Operation[]> {
  const events: PlacedEvent[] = [];
  let resumedAt = performance.now();
  for (const event of parseEvents(text)) {
    events.push(event);
    if (performance.now() - resumedAt < sliceMs) continue;
    await nextTurn(undefined, { signal });
    resumedAt = performance.now();
  }
  return pairEvents(events);
}

function pairEvents(events: readonly PlacedEvent[]): Operation[] {
  const operations: Operation[] = [];
  const open = new Map<string, Operation>();
  const unit = events.at(-1)?.unit ?? "line";
  for (const [index, event] of events.entries()) {
    const { line, process: client, type, f: name, key, value, time } = event;
    const at = unit === "line" ? line : index + 1;
    if (client === "nemesis") continue; // Jepsen's fault injector
    if (type === "invoke") {
      const last = open.get(client); // left open by a client that was killed and started again
      if (last !== undefined) endAt(last, at, time);
      const begun = { process: client, name, key, input: value, output: undefined, unit };
      const operation: Operation = { ...begun, outcome: "unknown", ...span(at), startTime: time };
      open.set(client, operation);
      operations.push(operation);
      continue;
    }
    if (name === "killed") {
      for (const [other, operation] of open) {
        if (other !== client && !other.startsWith(`${client}-`)) continue;
        endAt(operation, at, time);
        open.delete(other);
      }
      continue;
    }
    const operation = open.get(client);
    if (operation?.name !== name) {
      throw historyError(unit, at, `process ${client} ends "${name}", which it has not begun`);
    }
    if (key !== "" && key !== operation.key) {
      const problem = `"${name}" ends with another "key" than it began with in ${unit} ${operation.startedAt}`;
      throw historyError(unit, at, problem);
    }
    open.delete(client);
    if (type === "info") {
      operation.gaveUpAt = at;
      continue;
    }
    operation.outcome = type;
    operation.output = value;
    if (type === "fail" && typeof event.code === "number") operation.errorCode = event.code;
    endAt(operation, at, time);
  }
  return operations;
}

function endAt(operation: Operation, at: number, time: number | undefined): void {
  operation.endedAt = at;
  operation.endTime = time;
}

function span(startedAt: number): Pick<Operation, "startedAt" | "endedAt"> {
  return { startedAt, endedAt: Number.POSITIVE_INFINITY };
}

/** The unit is `event` once two events have shared a line. */
type PlacedEvent = HistoryEvent & { readonly unit: Unit };

function* parseEvents(history: string): Generator<PlacedEvent> {
  let unit: Unit = "line";
  let lastLine = 0;
  let count = 0;
  for (const { text, line } of splitEvents(history)) {
    if (line === lastLine) unit = "event";
    lastLine = line;
    count++;
    yield { line, unit, ...parseEvent(text, unit, unit === "line" ? line : count) };
  }
}

const optionalFields = [
  ["value", /^v[alues]*$/i],
  ["key", /^k[ey]*$/i],
] as const;

function parseEvent(text: string, unit: Unit, at: number): Omit<HistoryEvent, "line"> {
  let event: Partial<HistoryEvent> | null;
  try {
    event = parseLine(text) as Partial<HistoryEvent> | null;
  } catch {
    throw historyError(unit, at, "this is not JSON or EDN");
  }
  const { type, value, key: givenKey = "" } = event ?? {};
  // Elle's histories of transactions may omit "f".
  const f = event?.f ?? (hasMicroOperation(value, ["r", "w", "append"]) ? "txn" : undefined);
  const process = nameOf(event?.process);
  if (process === undefined) throw historyError(unit, at, '"process" must be a number or a string');
  if (type === undefined || !["invoke", "ok", "fail", "info"].includes(type)) {
    throw historyError(unit, at, '"type" must be invoke, ok, fail or info');
  }
  if (typeof f !== "string") throw historyError(unit, at, '"f" must name the operation');
  const key = nameOf(givenKey);
  if (key === undefined) throw historyError(unit, at, '"key" must be a number or a string');
  for (const [field, spellings] of optionalFields) {
    if (event?.[field] !== undefined) continue;
    const misspelt = Object.keys(event ?? {}).find((name) => spellings.test(name));
    if (misspelt !== undefined)
      throw historyError(unit, at, `"${f}" has no "${field}"; rename "${misspelt}"`);
  }
  return { process, type, f, key, value, code: event?.code, time: timeOf(event?.time) };
}

/** Accepts numbers, also in quotes, and ISO 8601 dates. Rounding can only make two times equal. */
function timeOf(value: unknown): number | undefined {
  const text = nameOf(value)?.trim() ?? "";
  if (text === "") return undefined;
  const date = /^(\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d)(?:[.,](\d+))?(.*)$/.exec(text);
  const [, whole, fraction = "0", zone] = date ?? [];
  const time =
    date === null ? Number(text) : Date.parse(`${whole}${zone}`) / 1_000 + Number(`0.${fraction}`);
  return Number.isFinite(time) ? time : undefined;
}

function nameOf(value: unknown): string | undefined {
  if (typeof value === "string" || typeof value === "number") return String(value);
  return (value as Partial<LargeInteger> | null | undefined)?.rawJSON;
}

/** True for a read that succeeded. */
export function isAnswer({ name, outcome }: Operation): boolean {
  return name === "read" && outcome === "ok";
}

export function isPair(value: unknown): value is [unknown, unknown] {
  return Array.isArray(value) && value.length === 2;
}

/** True for a transaction that has a step with one of these names. */
export function hasMicroOperation(value: unknown, names: readonly unknown[]): boolean {
  return (
    Array.isArray(value) && value.some((step) => Array.isArray(step) && names.includes(step[0]))
  );
}

/** Unpacks values of the form `[key, value]`, as `jepsen.independent` writes them. Throws `BAD_REQUEST` for others. */
export function withIndependentKey(operation: Operation): Operation {
  const { input, output, name, outcome, unit, startedAt, endedAt } = operation;
  const problem = 'with --independent, "value" must be [key, value]';
  if (!isPair(input)) throw historyError(unit, startedAt, problem);
  if (name === "read" && outcome === "ok" && !isPair(output))
    throw historyError(unit, endedAt, problem);
  const keyOf = ([key]: [unknown, unknown]): string => nameOf(key) ?? JSON.stringify(key);
  const key = keyOf(input);
  if (outcome === "ok" && isPair(output) && keyOf(output) !== key)
    throw historyError(unit, endedAt, `${problem}, with the key of ${unit} ${startedAt}`);
  return { ...operation, key, input: input[1], output: isPair(output) ? output[1] : undefined };
}

export function historyError(unit: Unit, at: number, problem: string): CoterieError {
  return new CoterieError("BAD_REQUEST", `${unit} ${at} of the history: ${problem}`);
}

/** True for the message of a `historyError`, which is all that a report keeps of it. */
export function isHistoryError(message: string): boolean {
  return /^(?:line|event) \d+ of the history: /.test(message);
}

const valueCharsMax = 48;
const transactionCharsMax = 160;

/** Shortens long JSON in the middle, since lists and generated values tend to differ at the end. */
export function abridge(json: string, charsMax = valueCharsMax): string {
  if (json.length <= charsMax) return json;
  return `${json.slice(0, charsMax / 2)}…${json.slice(-charsMax / 2)}`.toWellFormed();
}

/** Such as `read 5`. */
export function operationLabel({ name, input, output, outcome }: Operation): string {
  if (name === "txn") {
    const steps = outcome === "ok" ? output : input;
    return `txn ${abridge(JSON.stringify(steps ?? null), transactionCharsMax)}`;
  }
  const isRead = name === "read" || name === "poll";
  if (isRead && outcome !== "ok") return name;
  const value = isRead ? (output ?? null) : input;
  return value === undefined ? name : `${name} ${abridge(JSON.stringify(value))}`;
}

/** Such as `process 3 read 5 (lines 17-20)`. */
export function operationText(operation: Operation): string {
  const { process, name, outcome, unit } = operation;
  const { startedAt, endedAt } = operation.inFile ?? operation;
  const place = endedAt === Infinity ? `${unit} ${startedAt}` : `${unit}s ${startedAt}-${endedAt}`;
  const end = outcome === "unknown" && name !== "lead" ? ", outcome unknown" : "";
  return escapeText(`process ${process} ${operationLabel(operation)} (${place}${end})`);
}
