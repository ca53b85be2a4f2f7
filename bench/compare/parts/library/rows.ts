/** The rows of the comparison. Each section runs on new nodes. */
import { keysPerWrite, smallBytes } from "./work.ts";

/** Ratios to the peer: the least for a rate, and the most for a time. */
export type Bounds = readonly [required: number, goal: number];

/** A call, and the one that first writes the items which it reads or deletes. */
export type Calls = { readonly call: string; readonly fill?: string };

export type Row = {
  readonly what: string;
  /** `write`, `delete` and `message` count until the consumer has everything. `listing` counts items instead of calls. */
  readonly kind: "write" | "delete" | "message" | "question" | "call" | "listing" | "handover";
  readonly ours: Calls;
  readonly theirs: Calls | undefined;
  readonly inFlight: number;
  readonly bytes: number;
  /** How many items the fill writes. */
  readonly items: number;
  readonly bounds: Bounds | undefined;
};

type Details = {
  readonly label?: string;
  readonly fill?: string;
  readonly theirs?: string;
  readonly items?: number;
  readonly largeKiB?: number;
  readonly inFlight?: readonly number[];
  /** By the calls in flight, with small values, or for one large value at a time. */
  readonly bounds?: Readonly<Partial<Record<number | "large", Bounds>>>;
};

export const itemsPerCall = (call: string): number => (call === "write" ? keysPerWrite : 1);

/** Returns a method's rows: with 1 and 64 calls in flight, and with small and large values. */
function rowsOf(kind: Row["kind"], call: string, details: Details = {}): Row[] {
  const { label = call, fill, theirs, largeKiB, inFlight: flights = [1, 64], bounds } = details;
  const theirFill = fill && { fill: fill === "write" ? fill : "put" };
  return [undefined, ...(largeKiB ? [largeKiB] : [])].flatMap((kib) =>
    flights.map((inFlight) => ({
      what: `${label}${kib ? ` of ${kib} KiB` : ""}${flights.length > 1 ? `, ${inFlight} in flight` : ""}`,
      kind,
      ours: { call, ...(fill && { fill }) },
      theirs: theirs === undefined ? undefined : { call: theirs, ...theirFill },
      inFlight,
      bytes: kib ? kib * 1_024 : smallBytes,
      items: details.items ?? (kib ? 16 : 100),
      bounds: kib ? (inFlight === 1 ? bounds?.large : undefined) : bounds?.[inFlight],
    })),
  );
}

const largeKiB = 64;
const concurrentPuts = { 64: [1.5, 3] } as const;
const otherTypes = { 1: [0.6, 1.5], 64: [1, 2] } as const;

const writing = (call: string, details: Details): Row[] =>
  rowsOf("write", call, { theirs: "put", ...details });
const reading = (call: string, fill: string, details?: Details): Row[] =>
  rowsOf("call", call, { fill, theirs: "get", ...details });
const listing = (call: string, fill: string, details?: Details): Row[] =>
  rowsOf("listing", call, { fill, theirs: "list", ...details });
const deleting = (call: string, fill: string): Row[] =>
  rowsOf("delete", call, { fill, theirs: "delete", items: 500 });
const longListing = (call: string, bounds: Details["bounds"] = {}): Row[] =>
  listing(call, "write", {
    label: `${call} of 100,000 keys`,
    items: 100_000,
    inFlight: [1],
    bounds,
  });

export const sections: readonly (readonly Row[])[] = [
  [
    ...rowsOf("message", "publish", {
      theirs: "publish",
      largeKiB: 30,
      bounds: { 1: [1.5, 4], 64: [4, 15] },
    }),
    ...rowsOf("question", "ask", { largeKiB: 30 }),
  ],
  [
    ...reading("get", "put", { largeKiB, bounds: { 1: [2, 5], 64: [2.5, 5], large: [1.2, 3] } }),
    ...writing("put", { largeKiB, bounds: concurrentPuts }),
    ...writing("putOnTwoDisks", { label: "put with copies: 1" }),
    ...writing("write", { label: `write of ${keysPerWrite} keys`, theirs: "write" }),
    ...listing("list", "put", { largeKiB }),
    ...deleting("delete", "put"),
  ],
  [
    ...writing("addToCounter", { bounds: concurrentPuts }),
    ...reading("getCounter", "newCounter"),
    ...listing("listCounters", "newCounter"),
    ...deleting("deleteCounter", "newCounter"),
    ...writing("addToSet", { bounds: otherTypes }),
    ...reading("isInSet", "addToSet"),
    ...listing("listElements", "addToSet"),
    ...listing("listSets", "newSet"),
    ...deleting("removeFromSet", "addToSet"),
  ],
  [
    ...writing("updateRecord", { largeKiB: 60, bounds: otherTypes }),
    ...reading("getRecord", "updateRecord", { largeKiB: 60 }),
    ...listing("listRecords", "updateRecord"),
    ...deleting("deleteRecord", "updateRecord"),
  ],
  [
    ...writing("appendToLog", { largeKiB: 60, bounds: otherTypes }),
    ...listing("readLog", "appendToLog", { largeKiB: 60 }),
    ...listing("followLog", "appendToLog"),
    ...listing("listLogs", "newLog"),
    ...deleting("deleteLog", "newLog"),
  ],
  [...longListing("list", { 1: [0.55, 2] }), ...longListing("follow")],
  [
    ...rowsOf("handover", "withLease", {
      label: "lease passes to a waiter",
      theirs: "campaign",
      inFlight: [1],
      bounds: { 1: [4, 1] },
    }),
    ...rowsOf("call", "withLease", { theirs: "lock" }),
    ...rowsOf("call", "compareAndSwap", { theirs: "txn" }),
    ...reading("getAgreed", "newRegister", { theirs: "linearizableGet" }),
    ...rowsOf("call", "createCouncil"),
    ...rowsOf("call", "members", { theirs: "memberList" }),
    ...["followMembers", "status", "sync", "invite"].flatMap((call) => rowsOf("call", call)),
  ],
];

/** These calls need the council to exist. */
export const councilCalls = new Set(["withLease", "compareAndSwap", "getAgreed"]);
