/** The arrivals, passed one by one while others come, make another state equal to what this one is at the end. */
import * as fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { openStore } from "../../../src/host/store/store.ts";
import { stateHash } from "../../../src/state/storage/fingerprints.ts";
import type { State } from "../../../src/state/state.ts";
import { memoryStore } from "../../../harness/memory-store.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import {
  makeBatch,
  openState,
  register,
  somePeer,
  stampOf,
  testWriter,
  wallMs,
} from "../../../harness/state.ts";
import { batchOf, plansOf, someEntry } from "../hostile-entries.ts";
import { scaled } from "../../../harness/suite.ts";

const endOfTimeMs = 2 ** 48;

/** Passes what is there after `last`, about `maxBytes` of it; returns where it is then, undefined at the end. */
function pass(
  from: State,
  last: number,
  maxBytes: number,
  taken: Uint8Array[],
): number | undefined {
  const slice = from.batchRecordsAfter(last, maxBytes);
  taken.push(...slice.map(({ bundle }) => bundle));
  return slice.at(-1)?.batchNumber;
}

function restored(bundles: readonly Uint8Array[]): State {
  const state = openState(memoryStore(), { writer: testWriter("restored") });
  for (const { refused } of state.ingestAll(bundles, somePeer, endOfTimeMs))
    expect(refused).toBe(0);
  return state;
}

test("whatever comes between the steps, of whatever class and however hostile", async () => {
  const steps = fc.array(fc.nat({ max: 3 }), { minLength: 30, maxLength: 30 });
  const anyPlans = fc.oneof(
    ...([1, 2, 3, 4] as const).map((entryClass) =>
      plansOf(someEntry(entryClass, ["k", "l"]), { plansMax: 30, entriesMax: 6 }),
    ),
  );
  await fc.assert(
    fc.property(anyPlans, steps, (plans, passes) => {
      const state = openState(memoryStore());
      const taken: Uint8Array[] = [];
      let last: number | undefined = 0;
      for (const [index, plan] of plans.entries()) {
        state.ingest(batchOf(plan).bundle(), somePeer, wallMs);
        for (let step = 0; step < passes[index % passes.length]!; step++) {
          last = pass(state, last ?? 0, 1, taken) ?? last;
        }
      }
      while (last !== undefined) last = pass(state, last, 1, taken);
      expect(stateHash(restored(taken))).toEqual(stateHash(state));
    }),
    { numRuns: scaled(300) },
  );
});

test("keys overwritten and deleted behind and ahead of it, in batches that are pruned meanwhile", () => {
  const store = openStore(temporaryFolder());
  onTestFinished(() => store.close());
  const state = openState(store);
  const write = (round: number, keys: readonly number[]): void => {
    const entries = keys.map((key) => {
      return register(`key ${key}`, (key + round) % 5 === 0 ? undefined : `at ${round}`);
    });
    state.author.write([{ namespace: "default", entries }], wallMs + round);
  };
  const all = [...Array(100).keys()];
  for (let round = 0; round < 20; round++)
    write(
      round,
      all.filter((key) => key % 4 !== round % 4),
    );
  const taken: Uint8Array[] = [];
  let last: number | undefined = 0;
  for (let round = 20; round < 40; round++) {
    last = pass(state, last ?? 0, 500, taken) ?? last;
    write(
      round,
      all.filter((key) => key % 7 === round % 7),
    );
  }
  while (last !== undefined) last = pass(state, last, 500, taken);
  expect(stateHash(state).entries).toBe(100);
  expect(stateHash(restored(taken))).toEqual(stateHash(state));
});

test("a step takes about as many bytes as it may, and one arrival at least", () => {
  const state = openState(memoryStore());
  const value = "x".repeat(1_000);
  for (let count = 0; count < 50; count++) {
    state.author.write([{ namespace: "default", entries: [register(`k${count}`, value)] }], wallMs);
  }
  expect(state.batchRecordsAfter(0, 1)).toHaveLength(1);
  const slice = state.batchRecordsAfter(0, 10_000);
  expect(slice.map(({ batchNumber }) => batchNumber)).toEqual([1, 2, 3, 4, 5, 6, 7, 8]);
  expect(slice.map(({ entries }) => entries)).toEqual(slice.map(() => 1));
  expect(state.batchRecordsAfter(50, 10_000)).toEqual([]);
});

test("what is ahead of the clock of the one who restores is not held back", () => {
  const ahead = makeBatch({
    writer: testWriter("alice"),
    stamp: stampOf(wallMs + 86_400_000),
    entries: [register("k", "from tomorrow")],
  });
  const state = restored([ahead.bundle()]);
  expect([stateHash(state).entries, state.quarantined]).toEqual([1, 0]);
  expect(state.clock.leadMs(wallMs)).toBe(86_400_000);
});
