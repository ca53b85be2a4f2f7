/**
 * Writes to one space on all nodes while faults happen, and checks that no acknowledged write was lost. Every 30 s it
 * begins a segment with new keys and a new history, so that histories stay small however long it runs.
 */
import { createHash } from "node:crypto";
import { waitUntil } from "../../../src/host/wait.ts";
import type { LiveNode, LiveTestnet } from "../../lab/processes/nodes.ts";
import type { OperationCounts } from "../checkers/inconclusive.ts";
import type { Finding } from "./check-history.ts";
import { type DataKind, type Load, type Space, tally, type View } from "./load.ts";
import type { Sides } from "./sides.ts";
import { waitForAgreement } from "./spaces.ts";

const segmentMs = 30_000;
/** The writes of a burst wait this long for a node that is down, beyond four times their planned time. */
const burstMarginMs = 60_000;
const sideAgreementMs = 5_000;

/** `count` writes on each side of a partition, evenly over `forMs`. */
export type Burst = Sides & {
  readonly count: number;
  readonly forMs: number;
  /** True once the partition has changed during the burst. Any write may then have seen any other. */
  readonly hasChanged: () => boolean;
};

export type WorkloadOptions = {
  readonly random: () => number;
  /** On each node. */
  readonly writesPerSecond: number;
  /** See Writers. */
  readonly plain?: boolean;
};

export class Workload<Segment extends Load = Load> {
  readonly segments: Segment[] = [];
  readonly space: Space<Segment>;
  readonly #testnet: LiveTestnet;
  readonly #options: WorkloadOptions;
  /** No other workload in the same testnet has it. */
  readonly #prefix = `${Date.now()}/`;
  /** The index of the segment with which the latest round began. */
  #roundAt = 0;
  #running: { readonly stop: AbortController; readonly done: Promise<void> } | undefined;

  constructor(testnet: LiveTestnet, space: Space<Segment>, options: WorkloadOptions) {
    this.#testnet = testnet;
    this.space = space;
    this.#options = options;
  }

  get kind(): DataKind {
    return this.space.kind;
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

  /** Begins a segment, and makes `viewRound` ignore the earlier ones. */
  beginRound(): Segment {
    const segment = this.#beginSegment();
    this.#roundAt = this.segments.length - 1;
    return segment;
  }

  /** Writes on all nodes until `stop`. */
  start(): void {
    this.#start((stopped) => this.#run(stopped));
  }

  /** Writes to the current segment until it is `done`, or until `stop`. */
  startBurst(burst: Burst): void {
    this.#start((stopped) => this.#burst(burst, stopped));
  }

  get done(): Promise<void> {
    return this.#running?.done ?? Promise.resolve();
  }

  #start(write: (stopped: AbortSignal) => Promise<void>): void {
    if (this.#running !== undefined) return;
    const stop = new AbortController();
    const done = write(stop.signal);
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

  /** The text is a digest, since all nodes' texts of a long run would not fit in memory. */
  async viewRound(live: LiveNode): Promise<View> {
    const digest = createHash("sha256");
    const findings: Finding[] = [];
    for (const segment of this.segments.slice(this.#roundAt)) {
      const view = await segment.view(live);
      digest.update(view.text);
      findings.push(...view.findings);
    }
    return { text: digest.digest("hex"), findings };
  }

  /** Writes in two halves. Between them each side agrees, if it can, so that what it had seen by then is certain. */
  async #burst(burst: Burst, stopped: AbortSignal): Promise<void> {
    const { sides, hears, hasChanged, count, forMs } = burst;
    const segment = this.current;
    const signal = AbortSignal.any([stopped, AbortSignal.timeout(4 * forMs + burstMarginMs)]);
    const writeHalf = (side: readonly number[]): Promise<void>[] => {
      const pace = { count: count / side.length / 2, forMs: forMs / 2, signal };
      return side.map((node) => segment.writeMany(this.#testnet, node, pace));
    };
    const agree = async (side: readonly number[]): Promise<void> => {
      const nodes = this.#testnet.live().filter(({ node }) => side.includes(node.index));
      if (nodes.length === 0) return;
      const wait = { timeoutMs: sideAgreementMs, everyMs: 100 };
      const { agreedMs } = await waitForAgreement([this.space], nodes, wait);
      if (agreedMs !== null) segment.agreed(nodes.map(({ node }) => node.index));
    };
    segment.cut((to, from) => hasChanged() || hears(to, from));
    await Promise.all(sides.flatMap(writeHalf));
    const hasCopyOnEachNode = this.kind === "public" || this.kind === "private";
    if (hasCopyOnEachNode && !hasChanged() && !signal.aborted) await Promise.all(sides.map(agree));
    await Promise.all(sides.flatMap(writeHalf));
    segment.cut(() => true);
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
    const { random, plain = false } = this.#options;
    const segment = this.space.begin({ prefix, random, plain });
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

/** Only a refused change of a file has surely failed. A daemon may apply what it did not acknowledge. */
export function countWrites(loads: readonly Workload[]): OperationCounts {
  const { acknowledged, unanswered } = tally(loads);
  const failed = tally(loads.filter(({ kind }) => kind === "folder")).unanswered;
  return { ok: acknowledged, failed, unknown: unanswered - failed };
}
