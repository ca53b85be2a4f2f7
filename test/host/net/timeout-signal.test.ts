import { once } from "node:events";
import { expect, test } from "vitest";
import { timeoutSignal } from "../../../src/host/net/timeout-signal.ts";
import { exposeGarbageCollector } from "../../../src/host/platform/garbage-collector.ts";

const collect = exposeGarbageCollector();

test("it aborts with a TimeoutError, also through a combined signal", async () => {
  const signal = AbortSignal.any([timeoutSignal(1)]);
  await once(signal, "abort");
  expect(signal.reason).toMatchObject({ name: "TimeoutError" });
});

test("a signal that is combined twice is freed", async () => {
  const inner = new WeakRef(AbortSignal.any([timeoutSignal(1)]));
  await once(AbortSignal.any([inner.deref()!]), "abort");
  const remaining = () => {
    collect();
    return inner.deref();
  };
  await expect.poll(remaining, { timeout: 10_000 }).toBeUndefined();
});
