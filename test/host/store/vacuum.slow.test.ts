import fs, { cpSync, statSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import type { Store } from "../../../src/core/ports.ts";
import { openDatabase } from "../../../src/host/sqlite.ts";
import { CheckpointThread } from "../../../src/host/store/checkpoint-thread.ts";
import { Database, databaseFile } from "../../../src/host/store/database.ts";
import { storeOrigin } from "../../../src/host/store/store-origin.ts";
import { scanStore } from "../../../src/host/store/store-folder.ts";
import { openStore, type StoreOptions } from "../../../src/host/store/store.ts";
import { systemClock } from "../../../src/host/system.ts";
import { openState, register, wallMs } from "../../../harness/state.ts";
import { codedError } from "../../support/coded-error.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { removePointerMaps } from "./older-database.ts";

const MiB = 2 ** 20;
const keyOf = (index: number) => Uint8Array.of(1, index >> 8, index);
const until = (isDone: () => unknown) => vi.waitUntil(isDone, 20_000);
const shrunk = (store: Store) => until(() => store.sizeBytes() < MiB);
afterEach(() => void vi.restoreAllMocks());

/** A closed store with 6 MiB of values, of which a tenth is to be kept. */
async function filledStore(valueBytes = 60_000) {
  const root = temporaryFolder();
  const folder = join(root, "store");
  const file = join(folder, databaseFile);
  const rows = Array.from({ length: (6 * MiB) / valueBytes }, (_, index) => ({
    key: keyOf(index),
    value: Buffer.alloc(valueBytes, `${index},`),
  }));
  const open = (options?: StoreOptions): Store => {
    const store = openStore(folder, { vacuumDelayMs: 1, ...options });
    onTestFinished(() => store.close());
    return store;
  };
  const first = open();
  first.transaction((tx) => rows.forEach(({ key, value }) => tx.put(key, value)));
  await first.close();
  const kept = rows.filter((_, index) => index % 10 === 0);
  const unwanted = rows.filter((_, index) => index % 10 !== 0);
  return { root, file, open, kept, unwanted };
}

/** As an earlier release leaves it: most pages are free. */
async function emptiedStore() {
  const filled = await filledStore();
  removePointerMaps(filled.file);
  using database = new Database(filled.file);
  const removals = filled.unwanted.map(({ key }) => ({ key, value: null }));
  database.checkpoint(database.generation + 1, removals);
  return filled;
}

test.for([300, 60_000])("removing rows of %i bytes shrinks the store in place", async (bytes) => {
  const { root, open, kept, unwanted } = await filledStore(bytes);
  const origin = storeOrigin(root);
  const checked = vi.spyOn(Database.prototype, "space");
  const store = open();
  await until(() => checked.mock.calls.length);
  store.transaction((tx) => unwanted.forEach(({ key }) => tx.remove(key)));
  await shrunk(store);
  expect(kept.every(({ key, value }) => value.equals(store.get(key)!))).toBe(true);
  await store.close();
  expect([...open().range({ from: keyOf(0), to: Uint8Array.of(2) })]).toHaveLength(kept.length);
  expect(storeOrigin(root)).toEqual(origin);
});

test("stores that are opened with free pages shrink without a write, in one thread", async () => {
  const stores = [await emptiedStore(), await emptiedStore()];
  const started = vi.fn();
  process.on("worker", started);
  onTestFinished(() => void process.off("worker", started));
  await Promise.all(stores.map(({ open }) => shrunk(open())));
  expect(started).toHaveBeenCalledTimes(1);
});

test("a store with little to release sets no further timer", async () => {
  const { open } = await filledStore();
  const checked = vi.spyOn(Database.prototype, "space");
  const store = open();
  store.transaction((tx) => tx.remove(keyOf(1)));
  const timers = vi.spyOn(systemClock, "after");
  await until(() => checked.mock.calls.length);
  expect(timers).not.toHaveBeenCalled();
  expect(store.sizeBytes()).toBeGreaterThan(5 * MiB);
});

test("during a slow vacuum writes are acknowledged, and none waits for its lock", async () => {
  const { file, open } = await emptiedStore();
  const vacuum = vi.spyOn(CheckpointThread.prototype, "vacuum");
  const store = open({ memtableBytes: 1 });
  const put = (index: number) => store.transaction((tx) => tx.put(keyOf(index), keyOf(index)));
  const lock = openDatabase(file);
  try {
    lock.exec("BEGIN IMMEDIATE");
    await until(() => vacuum.mock.calls.length);
    const blocking = vi.spyOn(Database.prototype, "checkpoint").mockImplementation(() => {
      throw new Error("this would block the event loop");
    });
    for (let index = 0; index < 32; index++) {
      put(index);
      if (index < 6) await store.flushed();
    }
    expect(store.congestion?.()).toBeDefined();
    await codedError(() => put(32), "OVERLOADED");
    blocking.mockRestore();
  } finally {
    lock.close();
  }
  await shrunk(store);
  put(32);
  for (let index = 0; index <= 32; index++) expect(store.get(keyOf(index))).toEqual(keyOf(index));
});

test.for([
  ["would fill the disk", 1, 100],
  ["would stop writes", 16.5, 100],
  ["cannot yet relieve a disk on which writes have stopped", 0, 8],
] as const)("a vacuum that %s waits for space", async ([, before, after]) => {
  const { open } = await emptiedStore();
  const disk = { type: 0, bsize: MiB, frsize: MiB, blocks: 1_000, bfree: 0, files: 0, ffree: 0 };
  const free = vi.spyOn(fs, "statfsSync").mockReturnValue({ ...disk, bavail: before });
  syncBuiltinESMExports();
  onTestFinished(() => {
    free.mockRestore();
    syncBuiltinESMExports();
  });
  const vacuum = vi.spyOn(CheckpointThread.prototype, "vacuum");
  const store = open();
  await until(() => free.mock.calls.length > 2);
  expect(vacuum).not.toHaveBeenCalled();
  expect(store.bytesNeededToShrink?.()).toBeGreaterThan(17 * MiB);
  free.mockReturnValue({ ...disk, bavail: after });
  await shrunk(store);
  free.mockReturnValue({ ...disk, bavail: before });
  expect(store.bytesNeededToShrink?.()).toBeUndefined();
});

test("a failed vacuum is retried, and closing waits for it", async () => {
  const { file, open } = await emptiedStore();
  const vacuum = vi.spyOn(CheckpointThread.prototype, "vacuum");
  vacuum.mockRejectedValueOnce(new Error("database or disk is full"));
  const store = open();
  await until(() => vacuum.mock.calls.length === 2);
  await store.close();
  expect(statSync(file).size).toBeLessThan(MiB);
});

test("replacing large values shrinks the store although their batches stay", async () => {
  const folder = temporaryFolder();
  const write = (store: Store, values: Record<string, string>): void => {
    const state = openState(store);
    for (let batch = 0; batch < 80; batch++) {
      const entries = Object.entries(values).map(([key, value]) => register(key + batch, value));
      state.author.write([{ namespace: "default", entries }], wallMs);
    }
  };
  const first = openStore(folder);
  write(first, { large: "x".repeat(40_000), small: "kept" });
  await first.close();
  const store = openStore(folder, { vacuumDelayMs: 1 });
  onTestFinished(() => store.close());
  write(store, { large: "" });
  await shrunk(store);
});

test("the journal completes a checkpoint that ended between two steps", async () => {
  const { root, open, kept, unwanted } = await filledStore();
  const store = open({ vacuumDelayMs: 600_000 });
  store.transaction((tx) => unwanted.forEach(({ key }) => tx.remove(key)));
  await store.flushed();
  const image = temporaryFolder();
  cpSync(join(root, "store"), image, { recursive: true });
  {
    const file = join(image, databaseFile);
    using database = new Database(file);
    const removals = unwanted.slice(0, 50).map(({ key }) => ({ key, value: null }));
    const crash = {
      get key(): Uint8Array {
        throw new Error("crash");
      },
      value: null,
    };
    const next = database.generation + 1;
    expect(() => Database.checkpointInSteps(file, next, [...removals, crash])).toThrow("crash");
    expect(database.space().freeBytes).toBeGreaterThan(MiB);
  }
  await openStore(image).close();
  expect(scanStore(image)).toMatchObject({ rows: kept.length, damagedRows: 0, damagedPages: 0 });
});
