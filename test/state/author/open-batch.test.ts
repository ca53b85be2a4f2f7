import { describe, expect, test, vi } from "vitest";
import { decodeUtf8 } from "../../../src/core/codec.ts";
import type { Store } from "../../../src/core/ports.ts";
import { getCounter, listCounters } from "../../../src/crdt/counter.ts";
import {
  getRegister,
  listRegisters,
  registerKeyRef,
  registerKeys,
} from "../../../src/crdt/register.ts";
import type { LocalBatch } from "../../../src/state/author/author.ts";
import { stateLimits } from "../../../src/state/limits.ts";
import { readOpenRows } from "../../../src/state/author/open-batch.ts";
import type { State } from "../../../src/state/state.ts";
import { failingStore } from "../../support/failing-store.ts";
import { digestOf, meet, startNode, type TestNode, until } from "../../support/test-node.ts";
import { memoryStore } from "../../../harness/memory-store.ts";
import { checkTables } from "../check-tables.ts";
import {
  makeBatch,
  openState,
  register,
  somePeer,
  testWriter,
  wallMs,
} from "../../../harness/state.ts";

function watched(store: Store = memoryStore()) {
  const [state, sealed] = [openState(store), [] as LocalBatch[]];
  state.author.onBatchClosed((batch) => sealed.push(batch));
  const put = (key: string, value = "v") =>
    state.author.writeUnsigned("default", register(key, value), wallMs);
  return { store, state, sealed, put };
}

function read(state: State, key: string) {
  const record = getRegister(state, "default", key);
  return record && { text: decodeUtf8(record.value.bytes), stamp: record.stamp };
}

test.each<[string, (state: State) => unknown]>([
  ["a read", (state) => read(state, "a")],
  ["a watch", (state) => state.changesAfter(0n, 10)],
  ["a backup", (state) => state.batchRecordsAfter(0, 1_000)],
  [
    "another write",
    (state) => state.author.write([{ namespace: "x", entries: [register("c", "v")] }], wallMs),
  ],
  [
    "a put to another namespace",
    (state) => state.author.writeUnsigned("x", register("c", "v"), wallMs),
  ],
  ["a repeated key", (state) => state.author.writeUnsigned("default", register("b", "w"), wallMs)],
  [
    "an incoming batch",
    (state) =>
      state.ingest(
        makeBatch({ writer: testWriter("there"), entries: [register("c", "v")] }).bundle(),
        somePeer,
        wallMs,
      ),
  ],
])("%s seals the batch, with the timestamp that its puts returned", (_what, observe) => {
  const { state, sealed, put } = watched();
  const [stamp] = [put("a"), put("b")];
  expect(sealed).toEqual([]);
  observe(state);
  expect(sealed).toMatchObject([{ entries: 2, stamp }]);
  expect(read(state, "a")).toEqual({ text: "v", stamp });
  checkTables(state.signed, [state.author.writer.toHex()]);
});

test("a start signs what a crash left open, exactly as the crashed process would have", () => {
  const [whole, crashed] = [watched(), watched()];
  for (const { state, put } of [whole, crashed]) {
    state.history.start({ ageMs: 60_000, bytes: 1e6 }, wallMs);
    for (const [key, value] of [
      ["a", "old"],
      ["a", "new"],
      ["b", "v"],
    ] as const)
      put(key, value);
  }
  whole.state.author.closeBatch();
  const { state, sealed, store } = watched(crashed.store);
  expect(read(state, "a")?.text).toBe("new");
  expect(sealed).toEqual(whole.sealed.slice(1));
  expect([...state.history.versionsOf({ namespace: "default", key: "a" })]).toHaveLength(1);
  expect(readOpenRows(store)).toEqual([]);
});

test("a seal that the disk refuses loses nothing", () => {
  const store = failingStore(memoryStore());
  const { state, put } = watched(store);
  put("a");
  store.failAfter(0);
  expect(() => put("refused")).toThrow("no space left");
  expect(() => state.author.closeBatch()).toThrow("no space left");
  expect(() => read(state, "a")).toThrow("no space left");
  store.failAfter(Infinity);
  expect([read(state, "a")?.text, read(state, "refused")]).toEqual(["v", undefined]);
  checkTables(store, [state.author.writer.toHex()]);
});

describe("while the disk refuses a seal", () => {
  const page = { prefix: "", after: undefined, limit: 10 };

  function refusing() {
    const store = failingStore(memoryStore());
    const { state, put } = watched(store);
    state.author.write([{ namespace: "other", entries: [register("c", "v")] }], wallMs);
    put("a");
    store.failAfter(0);
    return { store, state };
  }

  test.each<[string, (state: State) => Iterable<unknown>]>([
    ["a list", (state) => listRegisters(state, "default", page).items],
    ["a list of keys", (state) => registerKeys(state, "default", "")],
    ["a read of entries", (state) => state.live(registerKeyRef("default", "a"))],
  ])("%s fails rather than miss an acknowledged put", (_what, list) => {
    const { store, state } = refusing();
    expect(() => [...list(state)]).toThrow("no space left");
    store.failAfter(Infinity);
    expect([...list(state)]).toHaveLength(1);
  });

  test("the list of namespaces and their counts include the put", () => {
    const { state } = refusing();
    expect(state.namespaces()).toEqual(["default", "other"]);
    expect(state.valueCount("default")).toBe(1);
  });

  test("reads that the put cannot affect are served", () => {
    const { state } = refusing();
    expect(listRegisters(state, "other", page).items).toHaveLength(1);
    expect(listCounters(state, "default", page).items).toEqual([]);
    expect(getCounter(state, "default", "a")).toBeUndefined();
    expect(state.changesAfter(0n, 10)).toHaveLength(1);
    expect(readOpenRows(state.signed)).toHaveLength(1);
  });
});

/** Time stands still, so that a slow machine cannot end a run or a batch. */
function freeze(one: TestNode) {
  const { clock, node } = one;
  vi.spyOn(clock, "monotonicMs").mockReturnValue(clock.monotonicMs());
  clock.stoppedAtMs = clock.wallMs();
  const after = clock.after.bind(clock);
  const timer = { fire: () => {} };
  vi.spyOn(clock, "after").mockImplementation((ms, run) => {
    if (ms !== stateLimits.openBatchMs && ms !== stateLimits.putGapMs) return after(ms, run);
    timer.fire = run;
    return () => {};
  });
  const put = (key: string, value = "v") =>
    node.write("default", [register(key, value)], undefined, { isPlainPut: true });
  return { ...one, timer, put };
}

describe("a stream of puts", () => {
  test("begins one by one, and the rest reaches others as one batch", async () => {
    const [a, b] = [startNode("a"), startNode("b")];
    await meet(a, b);
    await until(() => digestOf(a) === digestOf(b));
    const { put, timer } = freeze(a);
    const stamps = [];
    for (let key = 0; key < 30; key++) stamps.push(await put(`${key}`));
    expect(new Set(stamps.slice(0, 4)).size).toBe(4);
    expect(new Set(stamps).size).toBeLessThan(15);
    timer.fire();
    await until(() => read(b.state, "29") !== undefined);
    expect(read(b.state, "29")?.stamp).toBe(stamps[29]);
  });

  test("rarely opens a batch for a client that reads each put", async () => {
    const { put, state, metrics } = freeze(startNode("a"));
    for (let key = 0; key < 40; key++) {
      await put(`${key}`);
      expect(read(state, `${key}`)).toBeDefined();
    }
    expect(metrics.read()["write.sealed"]).toBe(4);
  });

  test("stops at the quota, and all that was acknowledged is there", async () => {
    const { put, state, metrics } = freeze(startNode("a", { quotaBytes: 1_024 * 1_024 }));
    let count = 0;
    const fill = async () => {
      for (; count < 100; count++) await put(`${count}`, "x".repeat(8_000));
    };
    await expect(fill()).rejects.toThrow("quota");
    expect(metrics.read()["write.sealed"]).toBeGreaterThan(0);
    expect(state.valueCount("default")).toBe(count);
    expect(count).toBeLessThanOrEqual(Math.ceil((256 * 1_024) / 8_000));
  });

  test("is sealed by a stop", async () => {
    const { put, node, store } = freeze(startNode("a"));
    for (let key = 0; key < 8; key++) await put(`${key}`);
    expect(readOpenRows(store)).not.toEqual([]);
    node.stop();
    expect(readOpenRows(store)).toEqual([]);
  });
});
