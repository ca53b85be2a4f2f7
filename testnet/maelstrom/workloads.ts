/** The workloads of Maelstrom (https://github.com/jepsen-io/maelstrom, doc/workloads.md): what clients ask, and how the history records it. */
import { CoterieError } from "../../src/core/errors.ts";
import type { ModelName } from "../checkers/check.ts";

export type Body = Readonly<Record<string, unknown>>;

export type Request = {
  readonly body: Body & { readonly type: string };
  /** How the history calls it, with its key and value. */
  readonly event: { readonly f: string; readonly key?: number; readonly value?: unknown };
  /** The field of the reply that has the result, and its type if that is fixed. */
  readonly result?: { readonly field: string; readonly type?: "list" | "number" };
};

/** `unique` differs for each request of a run. `seen` has the client's last value of each key. */
type Turn = { readonly unique: number; readonly seen: ReadonlyMap<number, unknown> };

export type Workload = {
  readonly model: ModelName;
  /** True if only the last reads must be right. */
  readonly isEventual: boolean;
  readonly write: (turn: Turn) => Request;
  readonly read?: () => Request;
};

const below = (limit: number): number => Math.floor(Math.random() * limit);
/** With several keys, a lost write is likely to be read before the next write hides the loss. */
const keys = 5;

function eventual(model: "set" | "counter", field: string, write: Workload["write"]): Workload {
  const result = { field, type: model === "set" ? "list" : "number" } as const;
  return {
    model,
    isEventual: true,
    write,
    read: () => ({ body: { type: "read" }, event: { f: "read" }, result }),
  };
}

function addition(type: string, field: string, value: number): Request {
  return { body: { type, [field]: value }, event: { f: "add", value } };
}

export const workloads = {
  echo: {
    model: "echo",
    isEventual: false,
    write: ({ unique }) => {
      const value = `Please echo ${unique}`;
      return {
        body: { type: "echo", echo: value },
        event: { f: "echo", value },
        result: { field: "echo" },
      };
    },
  },
  "unique-ids": {
    model: "unique-ids",
    isEventual: false,
    write: () => ({
      body: { type: "generate" },
      event: { f: "generate" },
      result: { field: "id" },
    }),
  },
  broadcast: eventual("set", "messages", ({ unique }) => addition("broadcast", "message", unique)),
  "g-set": eventual("set", "value", ({ unique }) => addition("add", "element", unique)),
  "g-counter": eventual("counter", "value", () => addition("add", "delta", 1 + below(5))),
  // Large amounts make it unlikely that two lost ones cancel out.
  "pn-counter": eventual("counter", "value", () => addition("add", "delta", below(2_000) - 1_000)),
  "lin-kv": {
    model: "register",
    isEventual: false,
    write: ({ unique: value, seen }) => {
      const key = below(keys);
      const from = seen.get(key) ?? null;
      if (from === null || below(2) === 0)
        return { body: { type: "write", key, value }, event: { f: "write", key, value } };
      return {
        body: { type: "cas", key, from, to: value },
        event: { f: "cas", key, value: [from, value] },
      };
    },
    read: () => {
      const key = below(keys);
      return { body: { type: "read", key }, event: { f: "read", key }, result: { field: "value" } };
    },
  },
} as const satisfies Record<string, Workload>;

export type WorkloadName = keyof typeof workloads;
export const workloadNames = Object.keys(workloads) as WorkloadName[];
const unsupported = ["kafka", "txn-list-append", "txn-rw-register"];

/** Throws `USAGE`. */
export function parseWorkload(text: string): WorkloadName {
  const name = workloadNames.find((each) => each === text);
  if (name !== undefined) return name;
  const problem = unsupported.includes(text)
    ? `Maelstrom's workload ${text} is not supported`
    : `"${text}" is not a workload of Maelstrom`;
  throw new CoterieError("USAGE", `${problem}: choose from ${workloadNames.join(", ")}`);
}

/** Each node's neighbours in a square grid, which is Maelstrom's default. */
export function gridTopology(nodes: readonly string[]): Record<string, string[]> {
  const side = Math.ceil(Math.sqrt(nodes.length));
  const around = (at: number): string[] => {
    const inRow = [at + 1, at - 1].filter(
      (other) => Math.floor(other / side) === Math.floor(at / side),
    );
    return [at + side, at - side, ...inRow].flatMap((other) => nodes[other] ?? []);
  };
  return Object.fromEntries(nodes.map((node, at) => [node, around(at)]));
}
