/**
 * Checks that a register with `read`, `write` and `cas` (compare and set, `[old, new]`) is linearizable: each operation took
 * effect at one moment between its beginning and its end.
 *
 * Goes through the history once and keeps all configurations that explain it so far: a value of the register, and which of the
 * pending operations have taken effect. When an operation ends, pending ones take effect in every order that lets it have taken
 * effect too. This is "just-in-time linearization" of Lowe, "Testing for linearizability" (2017), section 4.
 *
 * Operations without an outcome stay pending for good, and there may be many. They need never take effect, so a configuration is left
 * out if another one explains as much with fewer of them; and of equal ones, the earliest takes effect first.
 */
import { CoterieError } from "../../../src/core/errors.ts";
import type { Operation } from "./history.ts";

export type Step = Operation & {
  /** An optional operation takes effect before it ends, or never. */
  readonly isOptional?: true;
  /** For a read that shows only something about the value, whether this JSON fits it. */
  readonly accepts?: (value: string) => boolean;
};

type Configuration = {
  /** As JSON. */
  readonly value: string;
  /** Pending operations that have taken effect: those that will end, and those without an outcome. A bit for each. */
  readonly done: bigint;
  readonly unknown: bigint;
};

type Pending = {
  readonly operation: Step;
  readonly bit: bigint;
  /** The bit of the equal operation without an outcome before this one, or 0. */
  readonly after: bigint;
};

const configurationsMax = 500_000;
/** Comparisons of configurations with each other: some seconds of work. */
const comparisonsMax = 30_000_000;
export const initialValue = "null";

/** Returns the first operation that no order explains. Throws `TOO_LARGE` if there is no verdict. */
export function findImpossible(
  operations: readonly Step[],
  work: Work = { comparisons: 0 },
): Operation | undefined {
  let pending: Pending[] = [];
  let configurations: Configuration[] = [{ value: initialValue, done: 0n, unknown: 0n }];
  for (const { operation, isEnd } of eventsOf(operations)) {
    if (!isEnd) {
      pending.push(toPending(operation, pending));
      continue;
    }
    const ending = pending.find((candidate) => candidate.operation === operation)!;
    const next = takeEffect(configurations, ending, pending, work);
    if (next.length === 0) return operation;
    configurations = next;
    pending = pending.filter((other) => other !== ending);
  }
  return undefined;
}

/** Operations that did not happen, and reads without a result, say nothing. */
export function eventsOf(
  operations: readonly Operation[],
): { operation: Operation; isEnd: boolean }[] {
  const relevant = operations.filter(({ name, outcome }) => {
    return outcome === "ok" || (outcome === "unknown" && name !== "read");
  });
  const events = relevant.flatMap((operation) => [
    { at: operation.startedAt, operation, isEnd: false },
    ...(operation.outcome === "ok" ? [{ at: operation.endedAt, operation, isEnd: true }] : []),
  ]);
  return events.toSorted((a, b) => a.at - b.at);
}

function toPending(operation: Operation, pending: readonly Pending[]): Pending {
  const used = pending.reduce((bits, { bit }) => bits | bit, 0n);
  let bit = 1n;
  while ((used & bit) !== 0n) bit <<= 1n;
  const isTwin = (other: Operation): boolean =>
    other.outcome === "unknown" &&
    other.name === operation.name &&
    JSON.stringify(other.input) === JSON.stringify(operation.input);
  const twin =
    operation.outcome === "unknown"
      ? pending.findLast((other) => isTwin(other.operation))
      : undefined;
  return { operation, bit, after: twin?.bit ?? 0n };
}

/** All configurations in which the ending operation has taken effect; it is no longer marked in them. */
function takeEffect(
  configurations: readonly Configuration[],
  ending: Pending,
  pending: readonly Pending[],
  work: Work,
): Configuration[] {
  const seen = new Explained(work);
  const found = new Explained(work);
  let level = [...configurations];
  while (level.length > 0) {
    const nextLevel: Configuration[] = []; // with one more operation without an outcome
    for (let next = level.pop(); next !== undefined; next = level.pop()) {
      if (!seen.add(next)) continue;
      if ((next.done & ending.bit) !== 0n) {
        found.add({ ...next, done: next.done & ~ending.bit });
        continue;
      }
      if (ending.operation.isOptional) found.add(next);
      for (const { operation, bit, after } of candidatesIn(next, pending)) {
        const { done, unknown } = next;
        if (((done | unknown) & bit) !== 0n || (unknown & after) !== after) continue;
        const value = valueAfter(next.value, operation);
        if (value === undefined) continue;
        if (operation.outcome === "ok") level.push({ value, done: done | bit, unknown });
        else if (value !== next.value) nextLevel.push({ value, done, unknown: unknown | bit });
      }
    }
    level = nextLevel;
  }
  return found.all();
}

/** A read that fits changes nothing, so it loses nothing by going first. Otherwise n concurrent reads would give 2^n configurations. */
function candidatesIn(
  { value, done }: Configuration,
  pending: readonly Pending[],
): readonly Pending[] {
  const read = pending.find(({ operation, bit }) => {
    return (
      operation.name === "read" && (done & bit) === 0n && valueAfter(value, operation) !== undefined
    );
  });
  return read === undefined ? pending : [read];
}

/** Of the whole check so far. */
export type Work = { comparisons: number };

/** Configurations without those that another one makes superfluous. */
class Explained {
  readonly #work: Work;
  readonly #groups = new Map<string, Configuration[]>();
  #added = 0;

  constructor(work: Work) {
    this.#work = work;
  }

  /** Returns false if the configuration explains nothing new. */
  add(configuration: Configuration): boolean {
    const { value, done, unknown } = configuration;
    const name = `${done} ${value}`;
    const group = this.#groups.get(name) ?? [];
    this.#work.comparisons += group.length;
    if (group.some((other) => (other.unknown & unknown) === other.unknown)) return false;
    if (++this.#added > configurationsMax || this.#work.comparisons > comparisonsMax) {
      throw new CoterieError("TOO_LARGE", "too many concurrent operations for a verdict", {
        hint: "use fewer clients, or more keys",
      });
    }
    const others = group.filter((other) => (other.unknown & unknown) !== unknown);
    this.#groups.set(name, [...others, configuration]);
    return true;
  }

  all(): Configuration[] {
    return [...this.#groups.values()].flat();
  }
}

/** The value of the register after an operation; undefined if its result does not allow it here. */
function valueAfter(
  value: string,
  { name, input, output, outcome, accepts }: Step,
): string | undefined {
  if (accepts !== undefined) return accepts(value) ? value : undefined;
  if (name === "read") return JSON.stringify(output ?? null) === value ? value : undefined;
  if (name === "write") return JSON.stringify(input ?? null);
  const [from, to] = input as [unknown, unknown];
  if (JSON.stringify(from) === value) return JSON.stringify(to);
  return outcome === "unknown" ? value : undefined;
}
