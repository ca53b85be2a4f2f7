/** An index row whose batch is gone is reported as damage. An entry that is merely superseded, or not yet stored, is not. */
import { expect, test, vi } from "vitest";
import { LocalReplica } from "../../src/reconciliation/local-replica.ts";
import { mergeClasses } from "../../src/state/format/entry.ts";
import { liveEntries } from "../../src/state/storage/live-entries.ts";
import {
  batchRecordKey,
  endBound,
  metaKey,
  startBound,
  tables,
} from "../../src/state/storage/tables.ts";
import { memoryStore } from "../../harness/memory-store.ts";
import { openState, register } from "../../harness/state.ts";
import { logAppend, logDelete, logKeyRef } from "../../src/crdt/log.ts";
import type { Write } from "../../src/state/write.ts";

const keyRef = {
  namespace: "default",
  class: mergeClasses.lastWriterWins,
  type: "register",
  key: "a",
};
const keyRows = { from: Uint8Array.of(tables.keys), to: Uint8Array.of(tables.keys + 1) };

function written() {
  const report = vi.fn<() => never>();
  const store = Object.assign(memoryStore(), { reportInconsistency: report });
  const state = openState(store);
  // A small value would have a copy in its index row.
  state.author.write(
    [{ namespace: "default", entries: [register("a", "v".repeat(2_000))] }],
    1_000,
  );
  const remove = (key: Uint8Array): void => store.transaction((tx) => tx.remove(key));
  const read = () => [...liveEntries(store, keyRef)];
  return { store, state, report, remove, read };
}

test("a read or a transfer that misses the batch of a live entry reports it", () => {
  const { state, report, remove, read } = written();
  expect([read().length, report.mock.calls.length]).toEqual([1, 0]);
  remove(batchRecordKey(1));
  read();
  expect(report).toHaveBeenCalledOnce();
  const replica = new LocalReplica(state, () => undefined);
  replica.stream(replica.shards()[0]!, startBound, endBound, 10_000);
  expect(report).toHaveBeenCalledTimes(2);
});

test("a batch that has no number yet is not lost", () => {
  const { report, remove, read } = written();
  remove(batchRecordKey(1));
  remove(metaKey("arrival"));
  read();
  expect(report).not.toHaveBeenCalled();
});

test("an entry that was superseded after its row was read is not lost", () => {
  const { store, state, report } = written();
  const write = (entry: Write) =>
    state.author.write([{ namespace: "app", entries: [entry] }], 1_000);
  write(logAppend("log", { kind: "text", bytes: Uint8Array.of(65) }));
  const rows = [...store.range({ ...keyRows, limit: 1 })];
  const stale = { get: store.get.bind(store), range: () => rows, reportInconsistency: report };
  const read = () => [...liveEntries(stale, logKeyRef("app", "log"), { rows: "items" })];
  expect(read()).toHaveLength(1);
  write(logDelete("log"));
  expect(read()).toEqual([]);
  expect(report).not.toHaveBeenCalled();
});
