import { once } from "node:events";
import { expect, test } from "vitest";
import { timeoutSignal } from "../../src/net/timeout-signal.ts";
import { exposeGarbageCollector } from "../../src/host/platform/garbage-collector.ts";

const collect = exposeGarbageCollector();

test("it aborts with a TimeoutError, also through a combined signal", async () => {
  const signal = AbortSignal.any([timeoutSignal(1)]);
  await once(signal, "abort");
  expect(signal.reason).toMatchObject({ name: "TimeoutError" });
});

test("a signal that is combined twice is freed", async () => {
  const inner = new WeakRef(AbortSignal.any([timeoutSignal(1)]));
  await once(AbortSignal.any([inner.deref()!]), "abort");
  // A failed poll would keep the signal alive if it were the polled value.
  const isFreed = () => {
    collect();
    return inner.deref() === undefined;
  };
  await expect.poll(isFreed, { timeout: 10_000 }).toBe(true);
});
