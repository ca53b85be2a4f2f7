/** What happens in one run, drawn from its seed: as data, so that it can be printed, cut down and run again. */
import { Prng } from "./engine/prng.ts";

/** What a node is told to write. `key` is one of a few, so that nodes meet. */
export type Operation = {
  readonly atMs: number;
  readonly node: number;
  readonly kind: OperationKind;
  readonly key: number;
  /** Different for each: what is written. */
  readonly value: number;
};

export const operationKinds = [
  "put",
  "delete",
  "multi",
  "multi delete",
  "add",
  "remove",
  "count",
  "uncount",
  "append",
  "compact",
  "log delete",
  "edit",
  "doc delete",
  "set field",
  "remove field",
  "record delete",
  "atomic",
  "large",
  "future",
] as const;
/** `namespaces` writes a key in each of `namespacesPerOperation` new namespaces; `keys` writes `keysPerOperation` keys in one. */
type BulkKind = "namespaces" | "keys";
export type OperationKind = (typeof operationKinds)[number] | BulkKind | "stream";

/** `stream` makes so many puts, each after the reply to the last. */
export const putsPerStream = 24;

/** Two such operations make more than the 256 that each node once accepted. */
export const namespacesPerOperation = 140;
/** Two such operations make more than 512 entries, from which reconciliation takes a second round. */
export const keysPerOperation = 280;

export type Pair = readonly [from: number, to: number];

export type Fault = { readonly atMs: number; readonly forMs: number } & (
  | { readonly kind: "cut"; readonly shape: string; readonly pairs: readonly Pair[] }
  | {
      readonly kind: "link";
      readonly pairs: readonly Pair[];
      readonly delayMs: number;
      readonly jitterMs: number;
      readonly resets: number;
      readonly drops: number;
      readonly duplicates: number;
    }
  | { readonly kind: "crash"; readonly node: number; readonly how: "kill" | "power cut" }
  | { readonly kind: "leave"; readonly node: number }
  | { readonly kind: "stalled disk"; readonly node: number }
  | { readonly kind: "pause"; readonly node: number }
  | { readonly kind: "clock"; readonly node: number; readonly byMs: number }
  | {
      readonly kind: "disk";
      readonly node: number;
      readonly full: boolean;
      readonly writeErrors: number;
      readonly flushErrors: number;
      readonly readErrors: number;
    }
  | { readonly kind: "attack"; readonly attack: AttackKind; readonly target: number }
);

export const attackKinds = [
  "garbage frames",
  "broken bundles",
  "equivocation",
  "contexts",
  "future",
  "lying sessions",
  "false suspicions",
  "forged lives",
  "another version",
] as const;
export type AttackKind = (typeof attackKinds)[number];

export type Plan = {
  readonly seed: number;
  readonly nodes: number;
  readonly delayMs: number;
  readonly connectionsWanted: number;
  /** Nodes that write entries of types and with fields that others do not know. */
  readonly newer: readonly number[];
  /** When all faults end. */
  readonly healMs: number;
  /** Nodes that are down then come back only once the others have agreed on that. */
  readonly returnsLate?: boolean;
  readonly operations: readonly Operation[];
  readonly faults: readonly Fault[];
  /** What owners and admins decide about other nodes. */
  readonly decisions?: readonly Decision[];
  readonly absence?: Absence;
};

/** `void`: a removal that also voids what the subject signed. */
export type Decision = {
  readonly atMs: number;
  readonly node: number;
  readonly kind: "remove" | "void" | "readmit" | "promote" | "tag";
  readonly subject: number;
};

/**
 * After all agreed: some nodes are away, each by itself, for longer than deletions are kept. Times count from the beginning
 * of the absence.
 */
export type Absence = Pick<Plan, "healMs" | "operations" | "faults"> & {
  readonly gracePeriodMs: number;
  readonly away: readonly number[];
};

/** With `absence`, every plan has one. */
export type PlanOptions = { readonly nodesMax: number; readonly absence?: boolean };

const nodesMin = 3;
const keysMax = 4;

export function drawPlan(seed: number, { nodesMax, absence = false }: PlanOptions): Plan {
  const prng = new Prng(seed).fork("plan");
  const span = Math.max(0, nodesMax - nodesMin);
  // mostly few nodes: as much goes wrong among them, and in less time
  const nodes = Math.min(nodesMax, nodesMin + Math.floor(span * prng.float() ** 2 + 0.5));
  const healMs = Math.round(prng.between(8_000, prng.chance(0.1) ? 120_000 : 40_000));
  const bulks = (["namespaces", "keys"] as const).map((kind) =>
    drawBulk(prng.fork(kind), kind, nodes, healMs),
  );
  const streams = drawStreams(prng.fork("streams"), nodes, healMs);
  const operations = [
    ...drawOperations(prng.fork("operations"), nodes, healMs),
    ...bulks.flatMap((bulk) => bulk.operations),
    ...streams.operations,
    ...drawTie(prng.fork("tie"), nodes, healMs),
  ].toSorted((a, b) => a.atMs - b.atMs);
  const faults = [
    ...bulks.flatMap((bulk) => bulk.faults),
    ...drawFaults(prng.fork("faults"), nodes, healMs),
    ...drawPowerCuts(prng.fork("power cuts"), nodes, operations),
    ...streams.faults,
    ...drawWrongStart(prng.fork("wrong start"), nodes, healMs),
  ];
  const absences = prng.fork("absence");
  const hasAbsence = absences.chance(0.1) || absence;
  return {
    seed,
    nodes,
    delayMs: prng.pick([0.2, 2, 10, 10, 40, 120]),
    connectionsWanted: prng.pick([20, 20, 2]),
    newer: Array.from({ length: nodes }, (_, node) => node).filter(() => prng.chance(0.2)),
    healMs,
    returnsLate: prng.fork("return").chance(0.5),
    operations,
    faults: faults.toSorted((a, b) => a.atMs - b.atMs),
    ...drawDecisions(prng.fork("decisions"), nodes, healMs),
    ...(hasAbsence && nodes >= 3 ? { absence: drawAbsence(absences, nodes) } : {}),
  };
}

function drawDecisions(prng: Prng, nodes: number, healMs: number): Pick<Plan, "decisions"> {
  if (!prng.chance(0.3)) return {};
  const decisions = Array.from({ length: 1 + prng.below(5) }, (): Decision => {
    return {
      atMs: Math.round(prng.between(1_000, healMs)),
      node: prng.below(Math.min(nodes, 3)),
      kind: prng.pick(["remove", "remove", "void", "readmit", "promote", "tag"]),
      subject: prng.below(nodes),
    };
  });
  return { decisions: decisions.toSorted((a, b) => a.atMs - b.atMs) };
}

function drawAbsence(prng: Prng, nodes: number): Absence {
  const gracePeriodMs = 120_000;
  const away = prng.some(indexes(nodes), 1 + prng.below(nodes - 2));
  const healMs = Math.round(gracePeriodMs * prng.between(1.8, 2.5));
  const faults = away.map((node): Fault => {
    const atMs = Math.round(prng.between(1_000, 20_000));
    const when = { atMs, forMs: healMs };
    if (prng.chance(0.4)) return { ...when, kind: "leave", node };
    if (prng.chance(0.4)) return { ...when, kind: "crash", node, how: "kill" };
    const others = indexes(nodes).filter((other) => other !== node);
    const pairs = [...across([node], others), ...across(others, [node])];
    return { ...when, kind: "cut", shape: "away", pairs };
  });
  // most of them early, so that deletions are collected before the nodes are back
  const early = drawOperations(prng, nodes, gracePeriodMs / 3);
  const late = drawOperations(prng, nodes, healMs).map((operation) => {
    return { ...operation, value: operation.value + 200 };
  });
  const operations = [...early.map((one) => ({ ...one, value: one.value + 100 })), ...late];
  return { gracePeriodMs, away, healMs, operations, faults };
}

function drawOperations(prng: Prng, nodes: number, healMs: number): Operation[] {
  const count = 10 + prng.below(50);
  const keys = 1 + prng.below(keysMax);
  // each run has its own favourites
  const kinds = prng.some(operationKinds, 3 + prng.below(operationKinds.length - 3));
  // some of them come in bursts, which share batches and moments
  const atOf = (): number => prng.between(500, healMs);
  let burstMs = atOf();
  return Array.from({ length: count }, (_, value): Operation => {
    const inBurst = prng.chance(0.4);
    if (!inBurst) burstMs = atOf();
    const atMs = Math.round(inBurst ? burstMs + prng.below(3) : burstMs);
    return { atMs, node: prng.below(nodes), kind: prng.pick(kinds), key: prng.below(keys), value };
  }).toSorted((a, b) => a.atMs - b.atMs);
}

/** Two nodes write a register in the same millisecond. Nothing else writes its key, so the tie-break decides its final value. */
function drawTie(prng: Prng, nodes: number, healMs: number): Operation[] {
  if (!prng.chance(0.15)) return [];
  const atMs = Math.round(prng.between(500, healMs));
  return prng.some(indexes(nodes), 2).map((node, side) => {
    return { atMs, node, kind: "put", key: keysMax, value: 2_000 + side };
  });
}

/** Streams of puts, which other writes or a fault of their node often interrupt. */
function drawStreams(
  prng: Prng,
  nodes: number,
  healMs: number,
): Pick<Plan, "operations" | "faults"> {
  const [operations, faults]: [Operation[], Fault[]] = [[], []];
  for (let left = prng.chance(0.5) ? 1 + prng.below(3) : 0; left > 0; left--) {
    const [atMs, node] = [Math.round(prng.between(500, healMs - 500)), prng.below(nodes)];
    const stream = { atMs, node, key: prng.below(keysMax), value: 3_000 + 2 * left };
    const meanwhile = (): number => atMs + prng.between(5, 40);
    operations.push({ ...stream, kind: "stream" });
    if (prng.chance(0.5)) {
      const kind = prng.pick(["stream", "put", "delete", "count"] as const);
      const other = { atMs: meanwhile(), node: prng.below(nodes), value: stream.value + 1 };
      operations.push({ ...stream, ...other, kind });
    }
    const when = { atMs: meanwhile(), forMs: 1_000 };
    if (prng.chance(0.4)) {
      // long enough for a batch to be sealed, and to reach others if it were sent
      const stallMs = left % 2 === 0 ? 0 : 300;
      if (stallMs > 0) faults.push({ ...when, kind: "stalled disk", node });
      faults.push({ ...when, atMs: when.atMs + stallMs, kind: "crash", node, how: "power cut" });
    } else if (prng.chance(0.7)) {
      const drawn = prng.pick(faultDraws)(prng, nodes, when);
      faults.push(...drawn.map((fault) => ("node" in fault ? { ...fault, node } : fault)));
    }
  }
  return { operations, faults };
}

/** Rarely, because it takes long: many namespaces or keys are created on both sides of a partition. */
function drawBulk(
  prng: Prng,
  kind: BulkKind,
  nodes: number,
  healMs: number,
): Pick<Plan, "operations" | "faults"> {
  if (!prng.chance(0.03)) return { operations: [], faults: [] };
  const order = prng.some(indexes(nodes), nodes);
  const half = order.slice(0, 1 + prng.below(nodes - 1));
  const rest = order.slice(half.length);
  const pairs = [...across(half, rest), ...across(rest, half)];
  const atMs = Math.round(prng.between(1_000, healMs / 2));
  const operations = [half[0]!, rest[0]!].map((node, side): Operation => {
    return { atMs: atMs + 100, node, kind, key: side, value: 1_000 + side };
  });
  return { operations, faults: [{ atMs, forMs: 3_000, kind: "cut", shape: "full", pairs }] };
}

function drawFaults(prng: Prng, nodes: number, healMs: number): Fault[] {
  const count = prng.below(9);
  const kinds = prng.some(faultDraws, 1 + prng.below(faultDraws.length));
  const faults = Array.from({ length: count }, (): Fault[] => {
    const atMs = Math.round(prng.between(1_000, healMs));
    const forMs = Math.round(prng.between(200, Math.max(1_000, (healMs - atMs) * 1.2)));
    return prng.pick(kinds)(prng, nodes, { atMs, forMs });
  });
  return faults.flat();
}

/** The moment that is worst for a disk: right after a write, on a node that could tell nobody of it. */
function drawPowerCuts(prng: Prng, nodes: number, operations: readonly Operation[]): Fault[] {
  if (!prng.chance(0.25)) return [];
  return prng.some(operations, 1 + prng.below(2)).flatMap(({ atMs, node }): Fault[] => {
    const others = indexes(nodes).filter((other) => other !== node);
    const pairs = [...across([node], others), ...across(others, [node])];
    const when = { atMs: Math.max(0, atMs - prng.between(0, 3_000)), forMs: 8_000 };
    const crashMs = atMs + prng.between(4, 20);
    return [
      { ...when, kind: "cut", shape: "alone", pairs },
      { atMs: crashMs, forMs: 1_000, kind: "crash", node, how: "power cut" },
    ];
  });
}

/**
 * A node starts with a wrong clock, which is corrected later, as on machines without a battery-backed clock. Often it first
 * meets nobody, or the clock is corrected while it is down.
 */
function drawWrongStart(prng: Prng, nodes: number, healMs: number): Fault[] {
  if (!prng.chance(0.3)) return [];
  const node = prng.below(nodes);
  const others = indexes(nodes).filter((other) => other !== node);
  const pairs = [...across([node], others), ...across(others, [node])];
  const byMs = prng.pick([-7_200_000, -90_000, 30_000, 100_000, 100_000, 7_200_000, 7_200_000]);
  const forMs = Math.round(prng.between(2_000, healMs * 1.3));
  const faults: Fault[] = [{ atMs: 0, forMs, kind: "clock", node, byMs }];
  if (prng.chance(0.6)) {
    const aloneMs = Math.round(prng.between(1_000, healMs));
    faults.push({ atMs: 0, forMs: aloneMs, kind: "cut", shape: "alone", pairs });
  }
  if (prng.chance(0.3)) {
    faults.push({ atMs: forMs - 1_000, forMs: 2_000, kind: "crash", node, how: "kill" });
  }
  return faults;
}

type When = { readonly atMs: number; readonly forMs: number };
type Draw = (prng: Prng, nodes: number, when: When) => Fault[];

const faultDraws: readonly Draw[] = [
  drawCut,
  drawCut,
  drawFlapping,
  drawLink,
  (prng, nodes, when) => {
    const how = prng.pick(["kill", "power cut"] as const);
    return [{ ...when, kind: "crash", node: prng.below(nodes), how }];
  },
  (prng, nodes, when) => [{ ...when, kind: "leave", node: prng.below(nodes) }],
  (prng, nodes, when) => [{ ...when, kind: "pause", node: prng.below(nodes) }],
  (prng, nodes, when) => {
    const byMs = Math.round(prng.pick([-1, 1]) * prng.pick([500, 30_000, 90_000, 3_600_000]));
    return [{ ...when, kind: "clock", node: prng.below(nodes), byMs }];
  },
  drawDisk,
  (prng, nodes, when) => {
    const target = prng.below(nodes);
    return [{ ...when, kind: "attack", attack: prng.pick(attackKinds), target }];
  },
];

/** Full, one way, with a bridge, as a ring, or one node alone. */
function drawCut(prng: Prng, nodes: number, when: When): Fault[] {
  const order = prng.some(indexes(nodes), nodes);
  const half = order.slice(0, 1 + prng.below(nodes - 1));
  const rest = order.slice(half.length);
  const both = [...across(half, rest), ...across(rest, half)];
  const shapes: Readonly<Record<string, () => Pair[]>> = {
    full: () => both,
    "one way": () => across(half, rest),
    alone: () => [...across([order[0]!], order.slice(1)), ...across(order.slice(1), [order[0]!])],
    bridge: () => both.filter((pair) => !pair.includes(order[0]!)),
    ring: () => {
      const isNext = ([from, to]: Pair): boolean => {
        const apart = Math.abs(order.indexOf(from) - order.indexOf(to));
        return apart === 1 || apart === nodes - 1;
      };
      return across(order, order).filter((pair) => pair[0] !== pair[1] && !isNext(pair));
    },
  };
  const shape = prng.pick(Object.keys(shapes));
  const pairs = shapes[shape]!();
  return pairs.length === 0 ? [] : [{ ...when, kind: "cut", shape, pairs }];
}

function drawFlapping(prng: Prng, nodes: number, { atMs, forMs }: When): Fault[] {
  const [cut] = drawCut(prng, nodes, { atMs, forMs });
  if (cut === undefined) return [];
  const periodMs = prng.between(300, 10_000);
  const times = Math.min(6, Math.ceil(forMs / periodMs));
  return indexes(times).map((time) => {
    return { ...cut, atMs: Math.round(atMs + time * periodMs), forMs: Math.round(periodMs / 2) };
  });
}

function drawLink(prng: Prng, nodes: number, when: When): Fault[] {
  const ends = prng.some(indexes(nodes), 2);
  const all = indexes(nodes).flatMap((node) => across([node], indexes(nodes)));
  const isAll = prng.chance(0.3);
  const pairs = isAll ? all.filter(([a, b]) => a !== b) : [[ends[0]!, ends[1]!] as const];
  const delayMs = prng.pick([0, 50, 400, 2_000]);
  const jitterMs = prng.pick([0, 20, 500]);
  const upTo = (most: number): number => (prng.chance(0.5) ? prng.float() * most : 0);
  const [resets, drops, duplicates] = [upTo(0.02), upTo(0.4), upTo(0.3)];
  return [{ ...when, kind: "link", pairs, delayMs, jitterMs, resets, drops, duplicates }];
}

function drawDisk(prng: Prng, nodes: number, when: When): Fault[] {
  const node = prng.below(nodes);
  const disk = { ...when, kind: "disk", node, full: false } as const;
  const none = { writeErrors: 0, flushErrors: 0, readErrors: 0 };
  const sort = prng.below(4);
  if (sort === 0) return [{ ...disk, ...none, full: true }];
  if (sort === 1) return [{ ...disk, ...none, writeErrors: prng.float() }];
  if (sort === 2) return [{ ...disk, ...none, flushErrors: prng.float() }];
  return [{ ...disk, ...none, readErrors: prng.float() * 0.01 }];
}

function indexes(count: number): number[] {
  return Array.from({ length: count }, (_, index) => index);
}

function across(from: readonly number[], to: readonly number[]): Pair[] {
  return from.flatMap((a) => to.map((b): Pair => [a, b]));
}

/** One line for a person. */
export function faultText(fault: Fault): string {
  const { atMs, forMs, kind, ...rest } = fault;
  const facts = Object.entries(rest)
    .filter(([, value]) => value !== 0 && value !== false)
    .map(([name, value]) => `${name}=${Array.isArray(value) ? pairsText(value as Pair[]) : value}`);
  return `at ${atMs} ms for ${forMs} ms: ${kind} ${facts.join(" ")}`;
}

function pairsText(pairs: readonly Pair[]): string {
  return pairs.map(([from, to]) => `${from}>${to}`).join(",");
}
