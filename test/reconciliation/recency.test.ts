import { expect, onTestFinished, test } from "vitest";
import { readHorizon } from "../../src/state/deletions.ts";
import { Recency, unknownRecency } from "../../src/reconciliation/recency.ts";
import { createFeatureContext } from "../support/feature-context.ts";

const gracePeriodMs = 1_000;
const nowMs = 1_800_000_000_000;

async function newNode() {
  const { log, node, state, store, stop } = await createFeatureContext();
  onTestFinished(stop);
  const recency = new Recency({
    log,
    store,
    state,
    replication: node,
    gracePeriodMs: () => gracePeriodMs,
    onCommitResult: (error) => expect(error).toBeUndefined(),
  });
  return { store, recency };
}

test("a new node accepts the old deletions of a network that was off for long", async () => {
  const { store, recency } = await newNode();
  expect(readHorizon(store)).toBeGreaterThan(5n);
  recency.isBehind({ ...unknownRecency, equalMs: 1, outdated: true, horizon: 5n }, nowMs);
  expect(readHorizon(store)).toBe(5n);
});

test("a member cannot make a new node believe that it will never miss deletions", async () => {
  const { recency } = await newNode();
  recency.isBehind({ ...unknownRecency, equalMs: 2 ** 48 - 1, outdated: true }, nowMs);
  expect(recency.isOutdated(nowMs)).toBe(false);
  expect(recency.isOutdated(nowMs + gracePeriodMs)).toBe(true);
});
