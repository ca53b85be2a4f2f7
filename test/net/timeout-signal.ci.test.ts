import { once } from "node:events";
import { setImmediate } from "node:timers/promises";
import { describe, expect, test } from "vitest";
import { timeoutSignal } from "../../src/net/timeout-signal.ts";
import { systemClock } from "../../src/host/system.ts";
import { exposeGarbageCollector } from "../../src/host/platform/garbage-collector.ts";

const collect = exposeGarbageCollector();

// Node 26.0 never frees a signal of its own that was combined twice.
describe.each([
  ["Node's timeout", (delayMs: number) => AbortSignal.timeout(delayMs)],
  ["a clock's timeout", (delayMs: number) => timeoutSignal(delayMs, systemClock)],
])("%s", (_name, timeout) => {
  test("it aborts with a TimeoutError, also through a combined signal", async () => {
    const signal = AbortSignal.any([timeout(100)]);
    await setImmediate();
    collect();
    await once(signal, "abort");
    expect(signal.reason).toMatchObject({ name: "TimeoutError" });
  });

  test("a signal that is combined twice is freed", async () => {
    const inner = new WeakRef(AbortSignal.any([timeout(1)]));
    await once(AbortSignal.any([inner.deref()!]), "abort");
    // A failed poll would keep the signal alive if it were the polled value.
    const isFreed = () => {
      collect();
      return inner.deref() === undefined;
    };
    await expect.poll(isFreed, { timeout: 10_000 }).toBe(true);
  });
});
