/** The services that Maelstrom offers to programs: three key-value stores and a source of timestamps. */
import type { Random } from "../../../src/core/ports.ts";
import { abridge } from "../../judge/checkers/history.ts";
import type { Body } from "./workloads/workload.ts";

/** Returns the body of the reply. The request must come from `parseLine`, so that equal values have the same JSON. */
export type Service = (caller: string, request: Body) => Body;

/** `written` is the key's new value. Here and below, undefined stands for no value, since null is one. */
type Outcome = { readonly reply: Body; readonly written?: unknown };

const errorCodes = { notSupported: 10, malformed: 12, noSuchKey: 20, preconditionFailed: 22 };
/** `seq-kv` answers from one of this many latest states. */
const statesMax = 32;

export function createServices(random: Pick<Random, "float">): ReadonlyMap<string, Service> {
  const storeTypes = ["read", "write", "cas"];
  return new Map([
    ["lin-kv", accepting(storeTypes, linearizableStore())],
    ["seq-kv", accepting(storeTypes, sequentialStore(random))],
    ["lww-kv", accepting(storeTypes, lastWriteWinsStore(random))],
    ["lin-tso", accepting(["ts"], timestampOracle())],
  ]);
}

function accepting(types: readonly string[], service: Service): Service {
  const advice = `this service accepts ${types.join(", ")}`;
  return (caller, request) => {
    const { type } = request;
    if (typeof type !== "string") return error("malformed", `"type" must be a string; ${advice}`);
    if (types.includes(type)) return service(caller, request);
    return error("notSupported", `unknown type ${abridge(jsonOf(type))}; ${advice}`);
  };
}

function linearizableStore(): Service {
  const values = new Map<string, unknown>();
  return (_caller, request) => {
    const key = jsonOf(request.key);
    const { reply, written } = evaluate(request, values.get(key));
    if (written !== undefined) values.set(key, written);
    return reply;
  };
}

/**
 * Tries a request on a random state that is no older than the caller's last one, and runs it on the newest only if it would change that
 * state. Reads, failing compare-and-swaps and writes of an unchanged value can therefore all be stale, however much time has passed.
 */
function sequentialStore(random: Pick<Random, "float">): Service {
  const values = new Map<string, unknown>();
  const undoLog: { version: number; key: string; previous: unknown }[] = [];
  const positions = new Map<string, number>();
  let newest = 0;
  return (caller, request) => {
    const key = jsonOf(request.key);
    const oldest = Math.max(positions.get(caller) ?? 0, newest - undoLog.length);
    const version = oldest + Math.floor(random.float() * (newest - oldest + 1));
    const nextChange = undoLog.find((change) => change.version > version && change.key === key);
    const stale = nextChange === undefined ? values.get(key) : nextChange.previous;
    const trial = evaluate(request, stale);
    if (trial.written === undefined || JSON.stringify(trial.written) === JSON.stringify(stale)) {
      positions.set(caller, version);
      return trial.reply;
    }
    const previous = values.get(key);
    const { reply, written } = evaluate(request, previous);
    if (written !== undefined) values.set(key, written);
    newest += 1;
    positions.set(caller, newest);
    undoLog.push({ version: newest, key, previous });
    if (undoLog.length === statesMax) undoLog.shift();
    return reply;
  };
}

/** Each request goes to one of two replicas. Before that, one of them may pass its writes to the other. */
function lastWriteWinsStore(random: Pick<Random, "float">): Service {
  type Entries = Map<string, { readonly timestamp: number; readonly value: unknown }>;
  type Replica = { clock: number; readonly entries: Entries; readonly unsent: Entries };
  const first: Replica = { clock: 0, entries: new Map(), unsent: new Map() };
  const second: Replica = { clock: 0, entries: new Map(), unsent: new Map() };
  const anyReplica = (): Replica => (random.float() < 0.5 ? first : second);
  const merge = (source: Replica, target: Replica): void => {
    if (source === target) return;
    target.clock = Math.max(target.clock, source.clock);
    for (const [key, entry] of source.unsent) {
      const lead = entry.timestamp - (target.entries.get(key)?.timestamp ?? -1);
      if (lead > 0 || (lead === 0 && source === first)) target.entries.set(key, entry);
    }
    source.unsent.clear();
  };
  return (_caller, request) => {
    merge(anyReplica(), anyReplica());
    const replica = anyReplica();
    const key = jsonOf(request.key);
    // In Maelstrom, a compare-and-swap never creates a key in this store.
    const plain = { ...request, create_if_not_exists: false };
    const { reply, written } = evaluate(plain, replica.entries.get(key)?.value);
    if (written === undefined) return reply;
    const entry = { timestamp: replica.clock++, value: written };
    replica.entries.set(key, entry);
    replica.unsent.set(key, entry);
    return reply;
  };
}

function timestampOracle(): Service {
  let next = 0;
  return () => ({ type: "ts_ok", ts: next++ });
}

/** A missing field counts as null, as in Maelstrom, because many serializers omit nulls. */
function evaluate(request: Body, current: unknown): Outcome {
  const { type, value = null, from, to = null } = request;
  if (type === "write") return { reply: { type: "write_ok" }, written: value };
  const swapped = { reply: { type: "cas_ok" }, written: to };
  if (current === undefined) {
    if (type === "cas" && (request.create_if_not_exists ?? false) !== false) return swapped;
    return { reply: error("noSuchKey", "key does not exist") };
  }
  if (type === "read") return { reply: { type: "read_ok", value: current } };
  if (jsonOf(current) === jsonOf(from)) return swapped;
  const text = `current value ${jsonOf(current)} is not ${jsonOf(from)}`;
  return { reply: error("preconditionFailed", text) };
}

/** The texts of codes 20 and 22 are those of the protocol, since a program may match on them. */
function error(name: keyof typeof errorCodes, text: string): Body {
  return { type: "error", code: errorCodes[name], text };
}

function jsonOf(value: unknown): string {
  return JSON.stringify(value ?? null);
}
