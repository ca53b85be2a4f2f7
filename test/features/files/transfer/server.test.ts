import { expect, test } from "vitest";
import type { BulkChannel, Clock } from "../../../../src/core/ports.ts";
import { fileLimits } from "../../../../src/features/files/limits.ts";
import { encodeWants } from "../../../../src/features/files/transfer/frames.ts";
import { BlockServer } from "../../../../src/features/files/transfer/server.ts";
import { createMetrics } from "../../../../src/host/observability/metrics.ts";
import { systemClock } from "../../../../src/host/system.ts";
import { cidOf, MemoryBlocks } from "./memory-blocks.ts";
import { pluggedIn } from "../../../support/machine.ts";
import { silentLog } from "../../../support/silent-log.ts";

test("requests for blocks that a holder lacks are limited", async () => {
  const waits: number[] = [];
  const clock: Clock = { ...systemClock, sleep: async (ms) => void waits.push(ms) };
  const server = new BlockServer({
    blocks: new MemoryBlocks(),
    rateLimiter: { spend: async () => undefined },
    clock,
    machine: pluggedIn,
    log: silentLog,
    metrics: createMetrics(),
  });
  const wants = Array.from({ length: fileLimits.blockWantsPerFrameMax }, (_, index) =>
    cidOf(Buffer.from(`${index}`)),
  );
  const frames = (2 * fileLimits.absentWantsBurst) / fileLimits.blockWantsPerFrameMax;
  const ended = Promise.withResolvers<void>();
  server.handle({
    peer: "a",
    chunks: (async function* requests() {
      for (let frame = 0; frame < frames; frame++) yield encodeWants(wants);
    })(),
    write: async () => undefined,
    end: async () => ended.resolve(),
    abort: ended.reject,
    onClose: () => undefined,
  } as unknown as BulkChannel);
  await ended.promise;
  expect(waits.length).toBeGreaterThan(0);
});
