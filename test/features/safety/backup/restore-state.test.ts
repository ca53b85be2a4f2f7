import { expect, test } from "vitest";
import { StateRestorer } from "../../../../src/features/safety/backup/restore-state.ts";
import { readRecency } from "../../../../src/reconciliation/last-sync.ts";
import { oldestDeletions } from "../../../../src/state/storage/deletions.ts";
import { stateHash } from "../../../../src/state/storage/fingerprints.ts";
import {
  makeBatch,
  openState,
  register,
  somePeer,
  testWriter,
  wallMs,
} from "../../../../harness/state.ts";
import { memoryStore } from "../../../../harness/memory-store.ts";

const createdAt = wallMs + 100 * 86_400_000;
const batch = makeBatch({
  writer: testWriter("bob"),
  entries: ["a", "b", "c", "d"].map((key) => register(key, "v")),
}).bundle();

/** One value of a batch was deleted, and the deletion collected. */
function backedUpState() {
  const state = openState(memoryStore(), { writer: testWriter("ann") });
  state.ingest(batch, somePeer, wallMs);
  state.author.write([{ namespace: "default", entries: [register("a")] }], wallMs + 1);
  state.remove(oldestDeletions(state.signed, 1));
  return state;
}

function restore(bundles: readonly Uint8Array[], info: { equalMs?: number }) {
  const store = memoryStore();
  const state = openState(store, { writer: testWriter("ann") });
  const peerId = testWriter("ann").identity.peer;
  const restorer = new StateRestorer(store, state, { createdAt, peerId, ...info });
  restorer.add(bundles);
  const result = restorer.finish(stateHash(backedUpState()));
  return { ...result, values: state.valueCount("default"), ...readRecency(store) };
}

const bundles = () =>
  backedUpState()
    .batchRecordsAfter(0, 2 ** 20)
    .map(({ bundle }) => bundle);

test("a backup leaves out values whose deletions were collected, and keeps the time of the last sync", () => {
  expect(restore(bundles(), { equalMs: 7 })).toEqual({ notes: [], values: 3, lastSync: 7 });
});

test("a backup of 0.4.0 is as old as the latest entry of another member", () => {
  expect(restore(bundles(), {})).toEqual({ notes: [], values: 3, lastSync: wallMs });
});

test("a backup of 0.4.0 that has such values is restored as outdated, with a note", () => {
  const notes = [expect.stringContaining("up to 1 deleted value")];
  expect(restore([batch], {})).toEqual({ notes, values: 4, lastSync: "unknown" });
  expect(restore([batch], { equalMs: 7 }).problem).toContain("do not match its digest");
});
