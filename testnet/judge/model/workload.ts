/**
 * Writes to one space on all nodes while faults happen, and checks that no acknowledged write was lost. Every 30 s it
 * begins a segment with new keys and a new history, so that histories stay small however long it runs.
 */
import { waitUntil } from "../../../src/host/wait.ts";
import type { LiveNode, LiveTestnet } from "../../lab/processes/nodes.ts";
import type { Finding } from "./check-history.ts";
import { type DataKind, type Load, type Space, tally } from "./load.ts";

const segmentMs = 30_000;

export type WorkloadOptions = {
  readonly random: () => number;
  /** On each node. */
  readonly writesPerSecond: number;
};

export class Workload<Segment extends Load = Load> {
  readonly segments: Segment[] = [];
  readonly #testnet: LiveTestnet;
  readonly #space: Space<Segment>;
  readonly #options: WorkloadOptions;
  /** No other workload in the same testnet has it. */
  readonly #prefix = `${Date.now()}/`;
  #running: { readonly stop: AbortController; readonly done: Promise<void> } | undefined;

  constructor(testnet: LiveTestnet, space: Space<Segment>, options: WorkloadOptions) {
    this.#testnet = testnet;
    this.#space = space;
    this.#options = options;
  }

  get kind(): DataKind {
    return this.#space.kind;
  }

  get isRunning(): boolean {
    return this.#running !== undefined;
  }

  get acknowledged(): number {
    return tally(this.segments).acknowledged;
  }

  get unanswered(): number {
    return tally(this.segments).unanswered;
  }

  /** For single writes. */
  get current(): Segment {
    return this.segments.at(-1) ?? this.#beginSegment();
  }

  /** Writes on all nodes until `stop`. */
  start(): void {
    if (this.#running !== undefined) return;
    const stop = new AbortController();
    const done = this.#run(stop.signal);
    done.catch(() => undefined); // `stop` rejects with it
    this.#running = { stop, done };
  }

  async stop(): Promise<void> {
    const running = this.#running;
    this.#running = undefined;
    running?.stop.abort();
    await running?.done;
  }

  /** Retries until the node acknowledges a write; false at the timeout. The workload must not be running. */
  async writeOne(node: number, wait: { timeoutMs: number; signal: AbortSignal }): Promise<boolean> {
    const segment = this.current;
    const before = segment.acknowledged;
    const timeout = AbortSignal.timeout(wait.timeoutMs);
    const isAcknowledged = async (): Promise<boolean> => {
      const signal = AbortSignal.any([wait.signal, timeout]);
      await segment.writeMany(this.#testnet, node, { count: 1, forMs: wait.timeoutMs, signal });
      return segment.acknowledged > before;
    };
    return waitUntil(isAcknowledged, { ...wait, everyMs: 100 });
  }

  /** What the node shows that contradicts the acknowledged writes. */
  async check(live: LiveNode): Promise<Finding[]> {
    const findings: Finding[] = [];
    for (const segment of this.segments) findings.push(...(await segment.view(live)).findings);
    return findings;
  }

  async #run(stopped: AbortSignal): Promise<void> {
    const count = Math.ceil((segmentMs / 1_000) * this.#options.writesPerSecond);
    while (!stopped.aborted) {
      const segment = this.#beginSegment();
      const signal = AbortSignal.any([stopped, AbortSignal.timeout(segmentMs)]);
      const { nodes } = this.#testnet.record();
      await Promise.all(
        nodes.map(({ index }) =>
          segment.writeMany(this.#testnet, index, { count, forMs: segmentMs, signal }),
        ),
      );
    }
  }

  #beginSegment(): Segment {
    const prefix = `${this.#prefix}${this.segments.length}/`;
    const segment = this.#space.begin({ prefix, random: this.#options.random });
    if (segment !== this.segments.at(-1)) this.segments.push(segment);
    return segment;
  }
}

/** Runs all of them during `work`. */
export async function underLoad<T>(
  workloads: readonly Workload[],
  work: () => Promise<T>,
): Promise<T> {
  for (const workload of workloads) workload.start();
  try {
    return await work();
  } finally {
    await Promise.all(workloads.map((workload) => workload.stop()));
  }
}

export async function checkAll(workloads: readonly Workload[], live: LiveNode): Promise<Finding[]> {
  return (await Promise.all(workloads.map((workload) => workload.check(live)))).flat();
}
