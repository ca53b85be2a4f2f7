/** Reads the operations of the model `kafka`, whose values are those of Jepsen's workload of that name. */
import { historyError, isPair, type Operation } from "./history.ts";

/** `message` is JSON. */
export type Entry = { readonly offset: bigint; readonly message: string };

export type Offsets = Map<string, bigint>;

/** The offsets that a node listed as committed, and the highest that any client had asked to commit by then. */
type Listing = { readonly committed: Offsets; readonly requested: Offsets };

/** Only an operation that succeeded has an `offset`, or anything in `entries`. */
export type Step = { readonly operation: Operation } & (
  | { readonly f: "send"; readonly key: string; readonly message: string; readonly offset?: bigint }
  | { readonly f: "poll"; readonly entries: ReadonlyMap<string, readonly Entry[]> }
  | {
      readonly f: "assign";
      readonly keys: ReadonlySet<string>;
      readonly listing: Listing | undefined;
    }
  | { readonly f: "crash" }
);

/** Throws `BAD_REQUEST` for a value of the wrong shape. */
export function stepOf(operation: Operation): Step {
  const { name: f, input, output, outcome, unit, startedAt, endedAt } = operation;
  const refuse = (at: number, shape: string): never => {
    throw historyError(unit, at, `the "value" of "${f}" must be ${shape}`);
  };
  if (f === "assign") {
    if (!Array.isArray(input)) return refuse(startedAt, "a list of keys");
    return {
      operation,
      f,
      keys: new Set(input.map(keyOf)),
      listing: outcome === "ok" ? listingOf(output) : undefined,
    };
  }
  if (f === "poll") {
    const entries = entriesOf(outcome === "ok" ? argumentsOf(f, output)[0] : {});
    if (entries === undefined) return refuse(endedAt, '[["poll", {KEY: [[OFFSET, MESSAGE], …]}]]');
    return { operation, f, entries };
  }
  if (f !== "send") return { operation, f: "crash" };
  const sent = argumentsOf(f, input);
  if (!isPair(sent)) return refuse(startedAt, '[["send", KEY, MESSAGE]]');
  const send = { operation, f, key: keyOf(sent[0]), message: JSON.stringify(sent[1]) } as const;
  if (outcome !== "ok") return send;
  const [key, result] = argumentsOf(f, output);
  const entry = entryOf(result);
  if (entry?.message !== send.message || keyOf(key) !== send.key) {
    const shape = '[["send", KEY, [OFFSET, MESSAGE]]]';
    return refuse(endedAt, `${shape}, with the key and message of ${unit} ${startedAt}`);
  }
  return { ...send, offset: entry.offset };
}

/** Reads the result of a poll, in which null is an empty list. Returns undefined if it is malformed. */
export function entriesOf(value: unknown): Map<string, Entry[]> | undefined {
  if (!isObject(value)) return undefined;
  const result = new Map<string, Entry[]>();
  for (const [key, pairs] of Object.entries(value)) {
    if (pairs !== null && !Array.isArray(pairs)) return undefined;
    const entries = (pairs ?? []).map(entryOf);
    if (!entries.every((entry) => entry !== undefined)) return undefined;
    result.set(key, entries);
  }
  return result;
}

/** Jepsen's histories have no listings. */
function listingOf(value: unknown): Listing | undefined {
  if (!isObject(value)) return undefined;
  const committed = offsetsOf(value.committed);
  const requested = offsetsOf(value.requested);
  return committed && requested && { committed, requested };
}

/** Returns undefined unless the value maps keys to integers. */
export function offsetsOf(value: unknown): Offsets | undefined {
  if (!isObject(value)) return undefined;
  const offsets: Offsets = new Map();
  for (const [key, given] of Object.entries(value)) {
    const offset = offsetOf(given);
    if (offset === undefined) return undefined;
    offsets.set(key, offset);
  }
  return offsets;
}

/** Accepts an integer of any size from `parseLine`. */
export function offsetOf(value: unknown): bigint | undefined {
  const json = JSON.stringify(value ?? null);
  return /^-?\d+$/.test(json) ? BigInt(json) : undefined;
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function entryOf(pair: unknown): Entry | undefined {
  if (!isPair(pair)) return undefined;
  const offset = offsetOf(pair[0]);
  return offset === undefined ? undefined : { offset, message: JSON.stringify(pair[1]) };
}

function argumentsOf(f: string, value: unknown): unknown[] {
  const call: unknown = Array.isArray(value) && value.length === 1 ? value[0] : undefined;
  return Array.isArray(call) && call[0] === f ? call.slice(1) : [];
}

function keyOf(key: unknown): string {
  return typeof key === "string" ? key : JSON.stringify(key);
}
