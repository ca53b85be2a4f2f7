/**
 * Writes every data type on all nodes while faults happen, and checks that no acknowledged write was lost. Every 30 s it
 * begins a segment with new keys and a new history, so that histories stay small however long it runs.
 */
import type { CallOptions } from "../../src/api/client/client.ts";
import type { LiveNode, LiveTestnet } from "../processes/nodes.ts";
import { checkHistory, type Finding, parseSubject } from "./check-history.ts";
import { History } from "./history.ts";
import { type DataType, dataTypes, takeSnapshot } from "./snapshot.ts";
import { Writers } from "./writers.ts";

const namespace = "workload";
const segmentMs = 30_000;

export type WorkloadOptions = {
  readonly random: () => number;
  /** On each node. */
  readonly writesPerSecond: number;
};

type Segment = { readonly prefix: string; readonly history: History; readonly writers: Writers };

export class Workload {
  readonly #testnet: LiveTestnet;
  readonly #options: WorkloadOptions;
  readonly #segments: Segment[] = [];
  /** No other workload in the same testnet has it. */
  readonly #prefix = `${Date.now()}/`;
  #running: { readonly stop: AbortController; readonly done: Promise<void> } | undefined;

  constructor(testnet: LiveTestnet, options: WorkloadOptions) {
    this.#testnet = testnet;
    this.#options = options;
  }

  get isRunning(): boolean {
    return this.#running !== undefined;
  }

  get acknowledged(): number {
    return this.#segments.reduce((sum, { history }) => sum + history.acknowledged, 0);
  }

  /** Writes without an answer; they may have happened. */
  get unanswered(): number {
    return this.#segments.reduce((sum, { history }) => sum + history.unanswered, 0);
  }

  /** Acknowledged writes of each type. */
  get counts(): Record<DataType, number> {
    const counts = Object.fromEntries(dataTypes.map((type) => [type, 0]));
    for (const { history } of this.#segments) {
      for (const subject of history.subjects) {
        const { type } = parseSubject(subject);
        counts[type] = (counts[type] ?? 0) + history.on(subject).filter((op) => op.acked).length;
      }
    }
    return counts as Record<DataType, number>;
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

  /** One write now. Rejects when it was not acknowledged; it may still have happened. */
  write(live: LiveNode, options: CallOptions, type?: DataType): Promise<void> {
    const { writers } = this.#segments.at(-1) ?? this.#beginSegment();
    return writers.write(live, options, type);
  }

  /** What the node shows that contradicts the acknowledged writes. */
  async check({ client }: LiveNode): Promise<Finding[]> {
    const findings: Finding[] = [];
    for (const { prefix, history, writers } of this.#segments) {
      const { content } = await takeSnapshot(client, namespace, prefix);
      findings.push(...checkHistory(history, content, writers.groups));
    }
    return findings;
  }

  async #run(stopped: AbortSignal): Promise<void> {
    const count = Math.ceil((segmentMs / 1_000) * this.#options.writesPerSecond);
    while (!stopped.aborted) {
      const { writers } = this.#beginSegment();
      const signal = AbortSignal.any([stopped, AbortSignal.timeout(segmentMs)]);
      const { nodes } = this.#testnet.record();
      await Promise.all(
        nodes.map(({ index }) =>
          writers.writeMany(this.#testnet, index, { count, forMs: segmentMs, signal }),
        ),
      );
    }
  }

  #beginSegment(): Segment {
    const prefix = `${this.#prefix}${this.#segments.length}/`;
    const history = new History();
    const { random } = this.#options;
    const writers = new Writers({ history, namespace, prefix, random });
    const segment = { prefix, history, writers };
    this.#segments.push(segment);
    return segment;
  }
}
