import { expect, test, vi } from "vitest";
import { SendWindow } from "../../../src/net/connections/send-window.ts";
import { systemClock } from "../../../src/host/system.ts";

test("a stream of small writes on a fast link never waits for its turn to ping", async () => {
  let nowMs = 0;
  const sleep = vi.fn(async (ms: number) => void (nowMs += ms));
  const clock = { ...systemClock, monotonicMs: () => nowMs, sleep };
  const window = new SendWindow({ clock, ping: async () => 1, roundTripMs: () => 1 });
  for (; nowMs < 10_000; nowMs += 5) {
    expect(window.take(2_000, () => undefined)).toBe(2_000);
    await new Promise(setImmediate);
  }
  expect(sleep).not.toHaveBeenCalled();
});
