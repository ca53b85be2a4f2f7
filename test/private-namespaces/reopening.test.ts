/** A node whose stored copies fail to open at its start. */
import { expect, test, vi } from "vitest";
import { CoterieError, type ErrorCode } from "../../src/core/errors.ts";
import { memoryScopeStores } from "../../harness/memory-store.ts";
import { startNode, until } from "../support/test-node.ts";

const [small, large] = ["a".repeat(64), "b".repeat(64)];

/** Opening a copy fails with its code in `faults`, and then takes its time in `failureMs`. */
function startWith(faults: Record<string, ErrorCode>, failureMs: Record<string, number> = {}) {
  const stores = memoryScopeStores();
  const attempts: string[] = [];
  let spentMs = 0;
  const { node, clock } = startNode("ann", {
    scopeStores: {
      ...stores,
      list: () => [small, large].map((scope) => ({ scope, generation: 1 })),
      open(scope, generation) {
        attempts.push(scope);
        if (faults[scope] === undefined) return stores.open(scope, generation);
        spentMs += failureMs[scope] ?? 0;
        throw new CoterieError(faults[scope], "cannot open the store");
      },
    },
  });
  const virtualMs = clock.monotonicMs.bind(clock);
  vi.spyOn(clock, "monotonicMs").mockImplementation(() => virtualMs() + spentMs);
  const attemptsOf = (scope: string) => attempts.filter((each) => each === scope).length;
  return { scopes: node.scopes, clock, attemptsOf };
}

test("a node starts on a full disk, says to free space, and then opens the copy", async () => {
  const faults: Record<string, ErrorCode> = { [small]: "STORE_FULL" };
  const { scopes, clock } = startWith(faults);
  await clock.sleep(60_000);
  expect(scopes.held().map(({ id }) => id)).toEqual([large]);
  expect(scopes.unreadable()).toEqual([small]);
  expect(scopes.readError(small)?.hint).toMatch(/^free disk space; .* without a restart/);

  delete faults[small];
  await until(() => scopes.get(small) !== undefined, 1_100);
  expect(scopes.readError(small)).toBeUndefined();
});

test.each(["STORE_DAMAGED", "STORE_VERSION"] as const)("%s stops the start", (code) => {
  expect(() => startWith({ [small]: code })).toThrow(expect.objectContaining({ code }));
});

test.each([
  ["STORE_DAMAGED", "restart the daemon"],
  ["STORE_READ_ONLY", "make it readable again"],
] as const)("the hint follows the latest failure, such as %s", async (code, hint) => {
  const faults: Record<string, ErrorCode> = { [small]: "STORE_FULL" };
  const { scopes, clock } = startWith(faults);
  faults[small] = code;
  await clock.sleep(1_100);
  expect(scopes.readError(small)?.hint).toContain(hint);
});

test.each([
  { tookMs: 200, pauseMs: 6_000 },
  { tookMs: 5_000, pauseMs: 30_000 },
])("a copy that takes $tookMs ms to fail waits $pauseMs ms, and delays no other", async (slow) => {
  const faults: Record<string, ErrorCode> = { [small]: "STORE_FULL", [large]: "STORE_FULL" };
  const { scopes, clock, attemptsOf } = startWith(faults, { [large]: slow.tookMs });
  await until(() => attemptsOf(large) === 2, 1_100);
  const failedMs = clock.monotonicMs();

  delete faults[small];
  delete faults[large];
  await until(() => scopes.get(small) !== undefined, 1_100);
  await until(() => scopes.get(large) !== undefined, 60_000);
  const waitedMs = clock.monotonicMs() - failedMs;
  expect(waitedMs).toBeGreaterThan(slow.pauseMs - 10);
  expect(waitedMs).toBeLessThan(slow.pauseMs + 1_100);
});
