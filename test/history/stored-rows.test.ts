/** Rows as docs/reference/formats/storage.md lays them out. Later releases must read them, so no code may generate these bytes. */
import { expect, test, vi } from "vitest";
import type { Store } from "../../src/core/ports.ts";
import { logAppend, logKeyRef } from "../../src/crdt/log.ts";
import { erasureIdOf, erasureIdsOf } from "../../src/history/erasure-rows.ts";
import { HistoryRoom } from "../../src/history/history-room.ts";
import { RetentionClock } from "../../src/history/retention-clock.ts";
import { keepSwept } from "../../src/history/sliced-erasure.ts";
import { ClosedCopies } from "../../src/private-namespaces/closed-copies.ts";
import { Node, ns, text } from "../crdt/writing-node.ts";
import { memoryStore } from "../../harness/memory-store.ts";
import { stampOf } from "../../harness/state.ts";

/** This is 01a3185c5000 as a u48. */
const startMs = 1_800_000_000_000;
const hourMs = 3_600_000;

/** Takes rows of the table `meta` by their names. */
function withRows(rows: Record<string, string>): Store {
  const store = memoryStore();
  store.transaction((tx) => {
    for (const [name, hex] of Object.entries(rows))
      tx.put(Buffer.from(`\x08${name}`, "latin1"), Uint8Array.fromHex(hex.replaceAll(" ", "")));
  });
  return store;
}

/** Returns the retention clock of a node without neighbours, and the clocks that it reads. */
function loneClock(store: Store, wallMs: number) {
  const now = { wallMs, monotonicMs: 0 };
  const clock = { wallMs: () => now.wallMs, monotonicMs: () => now.monotonicMs };
  const retention = new RetentionClock({ clock, store, offsets: () => new Map(), writtenMs: 0 });
  return { now, retention };
}

test("retention/1 has the time, a gap of 10 hours, and a wait that is 1 s short of a day", () => {
  const store = withRows({ "retention/1": "01a3185c5000 000002255100 05265818" });
  const { now, retention } = loneClock(store, startMs + 50 * hourMs);
  now.monotonicMs = 999;
  expect(retention.nowMs()).toBe(startMs + 999);
  now.monotonicMs = 1_000;
  expect(retention.nowMs()).toBe(startMs + 1_000 + 10 * hourMs);
});

test("set-back/1 has when the clock was set back, its latest date, and its last correction", () => {
  const store = withRows({ "set-back/1": "01a3185c5000 0000000003e8 000000001388" });
  const { retention } = loneClock(store, startMs);
  expect([1_000, 1_001].map((ms) => retention.startOf(ms))).toEqual([5_000, 1_001]);
  const corrected = (wallMs: number): number => {
    const rows = { "retention/1": "01a3185c5000 000000000000 00000000" };
    const again = withRows({ ...rows, "set-back/1": "01a3185c5000 01a3185c5000 000000001388" });
    const clock = loneClock(again, wallMs).retention;
    clock.nowMs();
    return clock.startOf(1_000);
  };
  // The clock counts as corrected once it is less than 12 hours before the first time.
  const limitMs = startMs - 12 * hourMs;
  expect([corrected(limitMs), corrected(limitMs + 1)]).toEqual([5_000, limitMs + 1]);
});

test("closed/1 has the removal's position, when the days began, the generation and the values", () => {
  const id = "a".repeat(64);
  const row = "01a3185c50000007 01a3185c53e8 00000002 000100000003";
  const copies = new ClosedCopies(withRows({ [`closed/1/${id}`]: row }));
  expect([copies.load(id, 1), copies.load(id, 2)]).toEqual([false, true]);
  expect(copies.all.get(id)).toEqual({
    position: stampOf(startMs, 7),
    sinceMs: startMs + 1_000,
    generation: 2,
    values: 2 ** 32 + 3,
  });
});

test("history/1/last is charged, history/1/large is not, and an undated version does not expire", () => {
  const store = withRows({
    "history/1/last/\0\0\0\0\x01\0": "000000c8 01a3185c5000 14aa",
    "history/1/last/\0\0\0\0\x01\xc8": "00000064 81a3185c5000 14bb",
    "history/1/large/\0\0\0\0\0\0": "00010000 01a3185c53e8 14cc",
  });
  const room = new HistoryRoom({ store, isLastCopy: () => true });
  const rows = () =>
    Array.from(room.rows(0), (row) => [row.key.toHex(), row.bytes, row.replacedMs]);
  const [large, undated] = [
    ["14cc", 65_536, startMs + 1_000],
    ["14bb", 100, startMs],
  ];
  room.start({ ageMs: hourMs, bytes: 300 });
  expect([room.bytes, rows()]).toEqual([65_836, [large, ["14aa", 200, startMs], undated]]);
  room.start({ ageMs: hourMs, bytes: 299 });
  room.prune(startMs - 1);
  expect(rows()).toEqual([large, undated]);
  room.prune(startMs + 2 * hourMs);
  expect(rows()).toEqual([["14bb", 100, startMs + 2 * hourMs]]);
});

test("sweeps/1/kept goes on with the seen and the unseen items of a deleted log", () => {
  const ann = new Node("ann");
  for (const afterMs of [0, 1, 2]) {
    ann.nowMs = startMs + afterMs;
    ann.write(logAppend("k", text("item")));
  }
  const keyRef = logKeyRef(ns, "k");
  const items = [...ann.state.live(keyRef)];
  const row = [
    "02 00000010 00000003 000000000400", // It keeps all: 16 unseen items in 3 parts of 1,024 bytes.
    "0000000000000009 000000002000 000000000800", // The work's state is 9, and it takes 2,048 of 8,192 bytes.
    "01a3185c5000ffff 00000020 00000005", // The first item here was seen, as were 32 in 5 parts.
  ];
  const store = withRows({ [`sweeps/1/kept/\x0a${ns}\0\x04log\0k\0`]: row.join("") });
  const { erasures, history } = ann.state;
  const queued = vi.spyOn(history, "add").mockReturnValue();
  const waiting = vi.spyOn(history, "putUnqueued").mockReturnValue(1);
  const held = vi.spyOn(erasures, "add").mockReturnValue();
  const entry = { ...keyRef, epoch: stampOf(startMs + 9) };
  const opening = { keyRef, entry, writer: new Uint8Array(40), stamp: entry.epoch };
  const keeper = keepSwept(store, erasures, { ...opening, keepsHistory: true });
  store.transaction((tx) => {
    keeper.keep(tx, items);
    keeper.complete(tx);
  });

  const ids = erasureIdsOf(erasures.author);
  const seen = queued.mock.calls.map(([, { version }]) => version);
  const unseen = waiting.mock.calls.map(([, , version]) => version);
  expect([...seen, ...unseen].map((part) => [erasureIdOf(part), part.rank % 2 ** 16])).toEqual([
    [ids.seen, 6],
    [ids.seen, 0],
    [ids.main, 4],
    [ids.main, 0],
  ]);
  expect([seen, unseen].map(([, first]) => first!.body!.toHex())).toEqual(["00000021", "00000012"]);
  expect(queued.mock.lastCall![2]).toBe(8_192);
  expect(held.mock.lastCall![2]).toMatchObject({
    unseen: [{ state: 9n }],
    unseenBytes: 2_048,
    waitingBytes: 1_026,
  });
});
