import { expect, test, vi } from "vitest";
import { eitherSignal } from "../../src/api/client/either-signal.ts";
import { exposeGarbageCollector } from "../../src/host/platform/garbage-collector.ts";

const collectGarbage = exposeGarbageCollector();

test("without AbortSignal.any, a lasting signal keeps only the followers in use", async () => {
  const lasting = new AbortController();
  vi.stubGlobal("AbortSignal", {});
  const used = eitherSignal(new AbortController().signal, lasting.signal);
  const dropped = new WeakRef(eitherSignal(new AbortController().signal, lasting.signal));
  vi.unstubAllGlobals();
  await vi.waitFor(() => {
    collectGarbage();
    expect(dropped.deref() === undefined).toBe(true);
  }, 25_000);
  lasting.abort("stop");
  expect(used.reason).toBe("stop");
});
