/** Documents of a node whose state is in memory and whose thread is real. */
import { onTestFinished } from "vitest";
import type { Log } from "../../../../src/core/ports.ts";
import { Documents } from "../../../../src/features/data/documents/documents.ts";
import { createDocWorker } from "../../../../src/features/data/documents/worker-client.ts";
import { createMetrics } from "../../../../src/host/observability/metrics.ts";
import { systemClock, systemRandom } from "../../../../src/host/system.ts";
import type { WorkerThread } from "../../../../src/host/process/worker-thread.ts";
import type { State } from "../../../../src/state/state.ts";
import type { Write } from "../../../../src/state/write.ts";
import { openState, somePeer, testWriter, wallMs } from "../../../../harness/state.ts";
import { memoryStore } from "../../../../harness/memory-store.ts";

const ignore = (): undefined => undefined;
export const quiet: Log = {
  error: ignore,
  warn: ignore,
  info: ignore,
  debug: ignore,
  trace: ignore,
  child: () => quiet,
};

export type DocNodeFixture = {
  readonly state: State;
  readonly documents: Documents;
  readonly thread: WorkerThread;
  readonly metrics: ReturnType<typeof createMetrics>;
  /** What it wrote since the last call, as bundles. */
  sent(): Uint8Array[];
  /** Instead of the writes of the state. */
  write: (namespace: string, writes: readonly Write[]) => Promise<bigint>;
};

export function docNode(name: string): DocNodeFixture {
  const state = openState(memoryStore(), { writer: testWriter(name) });
  const bundles: Uint8Array[] = [];
  const thread = createDocWorker();
  const metrics = createMetrics();
  const node: DocNodeFixture = {
    state,
    thread,
    metrics,
    sent: () => bundles.splice(0),
    async write(namespace, entries) {
      const [batch] = state.author.write([{ namespace, entries }], wallMs);
      for (const reason of batch!.refused.values()) throw reason;
      if (batch!.entries > 0) bundles.push(batch!.bundle);
      return batch!.stamp;
    },
    documents: new Documents({
      state,
      thread,
      metrics,
      clock: systemClock,
      random: systemRandom,
      log: quiet,
      node: {
        write: (namespace, writes) => node.write(namespace, writes),
        onChange: () => () => undefined,
      },
    }),
  };
  onTestFinished(() => thread.stop());
  return node;
}

export function deliver(from: DocNodeFixture, ...to: readonly DocNodeFixture[]): void {
  const bundles = from.sent();
  for (const node of to) node.state.ingestAll(bundles, somePeer, wallMs);
}
