/**
 * Samples what the nodes use of the machine, and finds what keeps growing. Only nodes that ran all the time count, by
 * the medians of the second and the last quarter. The first quarter is for what fills once (caches, compiled code, the
 * heap itself); medians ignore what a pause or a restart of others does to a few samples. Allowed growth since the
 * second quarter:
 *
 *   memory        a quarter, 24 MiB, and 1 KiB for each new entry
 *   heap          a quarter, 16 MiB, and 1 KiB for each new entry
 *   open files    16, not counting connections
 *   stores        a quarter, and for each kind of data 4 MiB and 2 KiB for each new entry
 *   event loop    twice, and 50 ms
 *
 * With fixed data the bounds are tighter; see `fixedDataRules`.
 */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { median, percentile } from "../../../src/core/percentile.ts";
import { ifPresent } from "../../../src/host/files.ts";
import { descriptorsOf, ownBytesOf } from "../../../src/host/platform/processes/process-usage.ts";
import type { LiveNode, LiveTestnet } from "../../lab/processes/nodes.ts";

const sampleTimeoutMs = 3_000;

export type Sample = {
  readonly node: number;
  /** Since the soak began. */
  readonly atMs: number;
  readonly pid: number;
  readonly rssBytes: number;
  /** Memory of the process's own, without mapped files; null where the system does not say. */
  readonly ownBytes: number | null;
  readonly heapBytes: number;
  /** After the last full collection. */
  readonly liveHeapBytes?: number | undefined;
  /** CPU time since the process started. */
  readonly cpuMs: number;
  readonly descriptors: number | null;
  readonly connections: number;
  /** The longest since the sample before; null when the node was paused in between. */
  readonly loopDelayMs: number | null;
  readonly storeBytes: number;
  readonly entries: number;
};

export class Sampler {
  readonly samples: Sample[] = [];
  readonly #testnet: LiveTestnet;
  readonly #everyMs: number;
  /** Nodes that were paused since they were last looked at. */
  readonly #paused = new Set<number>();
  /** By node, the longest delay that it has reported to others since its last sample. */
  readonly #delaysMs = new Map<number, number>();
  #startedAt = 0;
  #running: { readonly stop: AbortController; readonly done: Promise<void> } | undefined;
  /** From `start` to `stop`. */
  lastedMs = 0;
  /** Whether a node had the same process from `start` to `stop`. */
  hasSteadyNode = true;

  constructor(testnet: LiveTestnet, everyMs: number) {
    this.#testnet = testnet;
    this.#everyMs = everyMs;
  }

  get atMs(): number {
    return performance.now() - this.#startedAt;
  }

  paused(node: number): void {
    this.#paused.add(node);
  }

  /** Reading a daemon's status resets its event loop delay, so other callers must record the value here. */
  noteDelay(node: number, ms: number): void {
    this.#delaysMs.set(node, Math.max(ms, this.#delaysMs.get(node) ?? 0));
  }

  /** Discards the samples of an earlier run. */
  start(): void {
    this.samples.length = 0;
    this.#startedAt = performance.now();
    const stop = new AbortController();
    this.#running = { stop, done: this.#run(stop.signal) };
  }

  async stop(): Promise<void> {
    this.#running?.stop.abort();
    await this.#running?.done;
  }

  async #run(signal: AbortSignal): Promise<void> {
    const pids = (): number[] =>
      this.#testnet.record().nodes.flatMap(({ process }) => process?.pid ?? []);
    const first = pids();
    for (let times = 1; !signal.aborted; times++) {
      await Promise.all(this.#testnet.live().map((live) => this.#look(live)));
      await sleep(Math.max(0, times * this.#everyMs - this.atMs), undefined, { signal }).catch(
        () => undefined, // aborted: this was the last
      );
    }
    this.lastedMs = this.atMs;
    this.hasSteadyNode = pids().some((pid) => first.includes(pid));
  }

  async #look(live: LiveNode): Promise<void> {
    const { index } = live.node;
    const wasPaused = this.#paused.delete(index);
    try {
      this.samples.push(await this.#sampleOf(live, wasPaused));
    } catch {
      this.#paused.add(index); // killed or paused meanwhile: the next look tells of more than its own time
    }
  }

  async #sampleOf({ node, client }: LiveNode, wasPaused: boolean): Promise<Sample> {
    const {
      process: used,
      connections,
      state,
    } = await client.request("GET /v1/status", { timeoutMs: sampleTimeoutMs });
    const delayMs = Math.max(used.loopDelayMaxMs, this.#delaysMs.get(node.index) ?? 0);
    this.#delaysMs.delete(node.index);
    return {
      node: node.index,
      atMs: this.atMs,
      pid: used.pid,
      rssBytes: used.rssBytes,
      ownBytes: ownBytesOf(used.pid),
      heapBytes: used.heapBytes,
      liveHeapBytes: used.liveHeapBytes,
      cpuMs: used.cpuMs,
      descriptors: descriptorsOf(used.pid),
      connections,
      loopDelayMs: wasPaused ? null : delayMs,
      storeBytes: sizeOf(join(node.dataDir, "store")) + sizeOf(join(node.dataDir, "scopes")),
      entries: state.entries,
    };
  }
}

/** Blocks on disk, since a store may have holes. */
function sizeOf(path: string): number {
  const stat = statSync(path, { throwIfNoEntry: false });
  if (stat?.isDirectory() !== true) return (stat?.blocks ?? 0) * 512;
  return ifPresent(() => readdirSync(path), []).reduce(
    (sum, name) => sum + sizeOf(join(path, name)),
    0,
  );
}

export type Growth = {
  readonly node: number;
  readonly what: string;
  readonly unit: "MiB" | "" | "ms";
  /** Medians of the second and the last quarter. */
  readonly before: number;
  readonly after: number;
  readonly most: number;
};

const kib = 1_024;
const mib = 1_024 * kib;
/** Fewer say nothing. */
const samplesMin = 4;

type GrowthRule = {
  readonly what: string;
  readonly unit: Growth["unit"];
  /** What one of the unit is. */
  readonly scale: number;
  readonly of: (sample: Sample) => number | null;
  /** Only public entries are counted; each other kind of data gets about as many, in a store of its own. */
  readonly most: (before: number, newEntries: number, kinds: number) => number;
};

const growthRules: readonly GrowthRule[] = [
  {
    what: "memory",
    unit: "MiB",
    scale: mib,
    of: ({ ownBytes, rssBytes }) => ownBytes ?? rssBytes,
    most: (before, news) => before * 1.25 + 24 * mib + news * kib,
  },
  {
    what: "heap",
    unit: "MiB",
    scale: mib,
    of: ({ heapBytes }) => heapBytes,
    most: (before, news) => before * 1.25 + 16 * mib + news * kib,
  },
  {
    what: "open files",
    unit: "",
    scale: 1,
    of: ({ descriptors, connections }) => descriptors && descriptors - connections,
    most: (before) => before + 16,
  },
  {
    what: "store",
    unit: "MiB",
    scale: mib,
    of: ({ storeBytes }) => storeBytes,
    most: (before, news, kinds) => before * 1.25 + kinds * (4 * mib + news * 2 * kib),
  },
  {
    what: "event loop delay",
    unit: "ms",
    scale: 1,
    of: ({ loopDelayMs }) => loopDelayMs,
    most: (before) => before * 2 + 50,
  },
];

const ruleOf = (what: string): GrowthRule => growthRules.find((rule) => rule.what === what)!;

/** Memory keeps its wide bound, since the allocator retains much that was freed. */
const fixedDataRules: readonly GrowthRule[] = [
  ruleOf("memory"),
  {
    ...ruleOf("heap"),
    what: "heap after GC",
    of: ({ liveHeapBytes }) => liveHeapBytes ?? null,
    most: (before) => before * 1.05 + 2 * mib,
  },
  { ...ruleOf("open files"), most: (before) => before + 8 },
  ruleOf("store"),
  { ...ruleOf("event loop delay"), most: (before) => before * 1.25 + 10 },
];

/** One row for each node that lived from the second quarter to the end, and quantity. */
export function growthOf(
  samples: readonly Sample[],
  forMs: number,
  kinds = 1,
  isFixed = false,
): Growth[] {
  const rules = isFixed ? fixedDataRules : growthRules;
  return [...Map.groupBy(samples, ({ node }) => node)].flatMap(([node, own]) => {
    const before = own.filter(({ atMs }) => atMs >= forMs / 4 && atMs < forMs / 2);
    const after = own.filter(({ atMs }) => atMs >= (forMs * 3) / 4);
    const pids = new Set([...before, ...after].map(({ pid }) => pid));
    if (before.length < samplesMin || after.length < samplesMin || pids.size > 1) return [];
    return rules.flatMap((rule) => rowOf(node, rule, { before, after, kinds }) ?? []);
  });
}

function rowOf(
  node: number,
  { what, unit, scale, of, most }: GrowthRule,
  { before, after, kinds }: { before: readonly Sample[]; after: readonly Sample[]; kinds: number },
): Growth | undefined {
  const values = [before, after].map((some) => some.flatMap((sample) => of(sample) ?? []));
  if (values.some((some) => some.length < samplesMin)) return undefined;
  const [then, now] = values.map((some) => percentile(some, 50)) as [number, number];
  const [had, has] = [before, after].map((some) => median(some.map(({ entries }) => entries)));
  const limit = most(then, Math.max(0, has! - had!), kinds);
  return {
    node,
    what,
    unit,
    before: round(then / scale),
    after: round(now / scale),
    most: round(limit / scale),
  };
}

export function hasGrown({ after, most }: Growth): boolean {
  return after > most;
}

function round(value: number): number {
  return Math.round(value * 10) / 10;
}
