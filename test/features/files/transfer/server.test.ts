import type { CID } from "multiformats/cid";
import { expect, test, vi } from "vitest";
import type { BulkChannel, Clock } from "../../../../src/core/ports.ts";
import { type Blocks, discardingBlocks } from "../../../../src/features/files/transfer/cid.ts";
import { transferLimits } from "../../../../src/features/files/transfer/limits.ts";
import { encodeWants } from "../../../../src/features/files/transfer/frames.ts";
import { BlockServer } from "../../../../src/features/files/transfer/server.ts";
import { createMetrics } from "../../../../src/host/observability/metrics.ts";
import { systemClock } from "../../../../src/host/system.ts";
import { cidOf, MemoryBlocks } from "./memory-blocks.ts";
import { pluggedIn } from "../../../../harness/machine.ts";
import { silentLog } from "../../../../harness/silent-log.ts";

function serverOf(blocks: Blocks, clock: Clock = systemClock) {
  const server = new BlockServer({
    blocks,
    rateLimiter: { spend: async () => undefined },
    clock,
    machine: pluggedIn,
    log: silentLog,
    metrics: createMetrics(),
  });
  /** Resolves when all frames are answered. */
  return (peer: string, frames: readonly CID[][]): Promise<void> => {
    const ended = Promise.withResolvers<void>();
    server.handle({
      peer,
      chunks: (async function* requests() {
        for (const wants of frames) yield encodeWants(wants);
      })(),
      write: async () => undefined,
      end: async () => ended.resolve(),
      abort: ended.reject,
      onClose: () => undefined,
    } as unknown as BulkChannel);
    return ended.promise;
  };
}

test("requests for blocks that a holder lacks are limited", async () => {
  const waits: number[] = [];
  const clock: Clock = { ...systemClock, sleep: async (ms) => void waits.push(ms) };
  const wants = Array.from({ length: transferLimits.blockWantsPerFrameMax }, (_, index) =>
    cidOf(Buffer.from(`${index}`)),
  );
  const length = (2 * transferLimits.absentWantsBurst) / transferLimits.blockWantsPerFrameMax;
  await serverOf(new MemoryBlocks(), clock)(
    "a",
    Array.from({ length }, () => wants),
  );
  expect(waits.length).toBeGreaterThan(0);
});

test("a block is checked only when the same member asks for it again", async () => {
  const [a, b] = ["a", "b"].map((text) => cidOf(Buffer.from(text))) as [CID, CID];
  const isIntact = vi.fn<(cid: CID) => Promise<boolean>>();
  const ask = serverOf({ ...discardingBlocks, isIntact });
  await ask("ann", [[a]]);
  await ask("bob", [[a, b]]);
  await ask("ann", [[a, b]]);
  expect(isIntact.mock.calls.map(([cid]) => cid.toString())).toEqual([a.toString()]);
});
