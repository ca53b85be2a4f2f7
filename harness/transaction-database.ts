/** Generates histories of transactions with a simulated database whose isolation can be weakened. */
import { seededRandom } from "../testnet/lab/faults/random-faults.ts";

export type Value = number | readonly number[] | null;
export type Step = readonly [f: "r" | "w" | "append", key: number, value: Value];
export type State = Map<number, Value>;

export type Run = {
  readonly process: number;
  readonly request: readonly Step[];
  readonly reply: Step[];
  readonly startedAt: number;
  endedAt: number;
  outcome: "ok" | "fail" | "info";
};

/**
 * What a transaction reads: the state at its commit (`serial`), at its beginning (`snapshot`), at an earlier time (`stale`) or at each
 * step (`committed`). With `none`, each write takes effect at once and is never undone.
 */
export const isolations = ["serial", "snapshot", "stale", "committed", "none"] as const;

type Options = {
  readonly seed: number;
  readonly write: "w" | "append";
  readonly isolation: (typeof isolations)[number];
  readonly count: number;
  readonly clients: number;
  readonly keys: number;
  /** A read of the same key precedes each write. */
  readonly readsFirst?: boolean;
  /** The last transaction runs alone, and reads the true value of each key. */
  readonly readsAll?: boolean;
};

/** Returns the step with its result. */
export function apply(state: State, [f, key, value]: Step): Step {
  if (f === "r") return [f, key, state.get(key) ?? null];
  state.set(key, f === "w" ? value : [state.get(key) ?? [], value!].flat());
  return [f, key, value];
}

export function simulate(options: Options): Run[] {
  const { write, isolation, count, keys } = options;
  const random = seededRandom(options.seed);
  const below = (end: number): number => Math.floor(random() * end);
  const runs: Run[] = [];
  const state: State = new Map();
  let earlier: State = new Map();
  let clock = 0;
  let written = 0;

  function begin(process: number, request: Step[]): Run {
    runs.push({ process, request, reply: [], startedAt: clock++, endedAt: 0, outcome: "ok" });
    return runs.at(-1)!;
  }

  function randomSteps(): Step[] {
    const key = Math.floor(written / 32) + below(keys); // Keys retire, so that lists stay short.
    const read: Step = ["r", key, null];
    if (below(2) === 0) return [read];
    const change: Step = [write, key, ++written];
    return options.readsFirst === true ? [read, change] : [change];
  }

  function* execute(run: Run): Generator<void> {
    const copy = (of: State): State => new Map(run.request.map(([, k]) => [k, of.get(k) ?? null]));
    const snapshot = copy(isolation === "stale" ? earlier : state);
    for (const step of run.request) {
      if (isolation !== "serial") yield;
      const view = isolation === "committed" ? copy(state) : new Map(snapshot);
      for (const done of run.reply) apply(view, done);
      run.reply.push(apply(isolation === "none" ? state : view, step));
    }
    const conflicts = run.request.some(
      ([f, k]) => f !== "r" && snapshot.get(k) !== (state.get(k) ?? null),
    );
    if (below(12) === 0 || (isolation === "snapshot" && conflicts)) run.outcome = "fail";
    if (isolation === "stale" && below(2) === 0) earlier = new Map(state);
    if (run.outcome === "ok" && isolation !== "none")
      for (const step of run.request) apply(state, step);
    if (below(12) === 0) run.outcome = "info";
  }

  function* client(process: number): Generator<void> {
    while (runs.length < count) {
      const run = begin(process, Array.from({ length: 1 + below(4) }, randomSteps).flat());
      yield;
      yield* execute(run);
      yield;
      run.endedAt = clock++;
    }
  }

  const clients = Array.from({ length: options.clients }, (_, process) => client(process));
  while (clients.length > 0) {
    const at = below(clients.length);
    if (clients[at]!.next().done === true) clients.splice(at, 1);
  }
  if (options.readsAll === true) {
    const run = begin(
      0,
      Array.from(state.keys(), (key) => ["r", key, null]),
    );
    run.reply.push(...run.request.map((step) => apply(state, step)));
    run.endedAt = clock;
  }
  return runs;
}

/** Lets one read return another value of its key, and makes the outcome of one transaction unknown. */
export function disturb(runs: readonly Run[], seed: number): void {
  const random = seededRandom(~seed);
  const pick = <Item>(items: readonly Item[]): Item => items[Math.floor(random() * items.length)]!;
  const { reply } = pick(runs);
  const at = pick([...reply.keys()]);
  const [f, key] = reply[at] ?? [];
  const states = runs
    .flatMap((run) => run.reply)
    .filter((step) => step[0] !== "append" && step[1] === key);
  if (f === "r") reply[at] = [f, key!, pick(states)[2]];
  pick(runs).outcome = "info";
}

export function historyText(runs: readonly Run[]): string {
  const lines: string[] = [];
  for (const { process, request, reply, startedAt, endedAt, outcome } of runs) {
    const value = outcome === "ok" ? reply : request;
    lines[startedAt] = JSON.stringify({ process, type: "invoke", f: "txn", value: request });
    lines[endedAt] = JSON.stringify({ process, type: outcome, f: "txn", value });
  }
  return lines.join("\n");
}
