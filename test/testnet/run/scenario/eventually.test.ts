import { expect, test } from "vitest";
import { runEventually } from "../../../../testnet/run/scenario/eventually.ts";

test("a check gets its timeout in whole milliseconds, since its failure quotes it", async () => {
  const { seen } = await runEventually(async (timeoutMs) => ({ ok: true, seen: `${timeoutMs}` }), {
    withinMs: 30_000,
    signal: new AbortController().signal,
    onNotYet: async () => undefined,
  });
  expect(seen).toMatch(/^\d+$/);
});
