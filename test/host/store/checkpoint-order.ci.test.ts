/** What must be on disk, or left alone, around a checkpoint and a stop. */
import fs, { cpSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import type { Store } from "../../../src/core/ports.ts";
import { CheckpointThread } from "../../../src/host/store/checkpoint-thread.ts";
import { Database, databaseFile } from "../../../src/host/store/database.ts";
import { listJournals, wasFlushed } from "../../../src/host/store/journal.ts";
import { Memtable } from "../../../src/host/store/memtable.ts";
import { hasStopRecord } from "../../../src/host/store/clean-stop.ts";
import { sizeOf } from "../../../src/host/store/store-folder.ts";
import { openStore, type StoreOptions } from "../../../src/host/store/store.ts";
import { rowsOf } from "../../migrations/stored-rows.ts";
import { breakStore } from "../../support/break-store.ts";
import { codedError } from "../../support/coded-error.ts";
import { replaceBuiltins } from "../../support/replace-builtins.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

const MiB = 2 ** 20;

function open(folder: string, options?: StoreOptions): Store {
  const store = openStore(folder, options);
  onTestFinished(() => store.close().catch(() => undefined));
  return store;
}

/** The value repeats the key. */
function put(store: Store, key: string, bytes = 1): void {
  store.transaction((tx) => tx.put(Buffer.from(key), Buffer.alloc(bytes, key)));
}

const areFlushed = (folder: string): boolean =>
  listJournals(folder).every(({ path }) => wasFlushed(path));

/** Does the thread's work here, which saves its start. `before` may throw. */
function checkpointWithoutThread(folder: string, before?: (inSteps: boolean) => void): void {
  const spy = vi.spyOn(CheckpointThread.prototype, "write");
  onTestFinished(() => spy.mockRestore());
  spy.mockImplementation(async (generation, changes, inSteps = false) => {
    before?.(inSteps);
    using database = new Database(join(folder, databaseFile));
    return database.checkpoint(generation, Memtable.decode(generation, changes).changes());
  });
}

test("a checkpoint leaves the later journal and memtable alone", async () => {
  const [folder, killed] = [temporaryFolder(), temporaryFolder()];
  checkpointWithoutThread(folder);
  const store = open(folder, { memtableBytes: 100 });
  put(store, "a", 100);
  put(store, "b");
  await expect.poll(() => listJournals(folder)).toHaveLength(1);
  put(store, "c", 100);
  await store.flushed();
  cpSync(folder, killed, { recursive: true });
  expect([...rowsOf(killed).keys()]).toEqual(["a", "b", "c"]);
  // These memtables take every buffer that the checkpoint has released.
  for (const key of ["d", "e"]) put(store, key, 100);
  expect(store.get(Buffer.from("b"))).toEqual(new Uint8Array(Buffer.from("b")));
});

test("a checkpoint is written in steps after a failure, once its journals are flushed", async () => {
  const folder = temporaryFolder();
  const calls: string[] = [];
  checkpointWithoutThread(folder, (inSteps) => {
    calls.push(inSteps ? `in steps, flushed: ${areFlushed(folder)}` : "at once");
    if (calls.length === 1) throw new Error("database or disk is full");
  });
  const store = open(folder, { memtableBytes: 1 });
  for (const key of ["a", "b"]) put(store, key);
  await expect.poll(() => calls).toEqual(["at once", "in steps, flushed: true"]);
});

test("a checkpoint is written in steps on a disk that is nearly full", async () => {
  const folder = temporaryFolder();
  const calls: boolean[][] = [];
  checkpointWithoutThread(folder, (inSteps) => void calls.push([inSteps, areFlushed(folder)]));
  const store = open(folder, { memtableBytes: 1 });
  put(store, "a");
  const disk = Object.assign(fs.statfsSync(folder), { bavail: 1, bfree: 1 });
  replaceBuiltins(fs, { statfsSync: () => disk });
  store.transaction(() => undefined, { usesHeadroom: true });
  await expect.poll(() => calls).toEqual([[true, true]]);
});

const rowsFrom = (table: number, fill: number | null) =>
  Array.from({ length: 40 }, (_, index) => ({
    key: Uint8Array.of(table, index),
    value: fill === null ? null : Buffer.alloc(50_000, fill),
  }));

/** A database with 2 MB in table 2. `afterCommit` runs between the steps of a checkpoint. */
function filledDatabase(afterCommit: (file: string, generation: number) => void) {
  const file = join(temporaryFolder(), databaseFile);
  Database.create(file, (tx) => rowsFrom(2, 1).forEach(({ key, value }) => tx.put(key, value!)));
  const database = new Database(file);
  onTestFinished(() => database.close());
  const { generation } = database;
  const spy = vi.spyOn(Database.prototype, "holdSnapshot");
  onTestFinished(() => spy.mockRestore());
  spy.mockImplementation(() => afterCommit(file, generation));
  return { file, database, generation };
}

test("a checkpoint in steps needs little room, since it reuses what it frees", () => {
  const logBytes: number[] = [];
  const { file, generation } = filledDatabase((path) => logBytes.push(sizeOf(`${path}-wal`)));
  const before = sizeOf(file);
  const changes = [...rowsFrom(1, 2), ...rowsFrom(2, null), ...rowsFrom(3, 2).slice(0, 1)];
  Database.checkpointInSteps(file, generation + 1, changes);
  expect(logBytes.length).toBeGreaterThan(4);
  expect(Math.max(...logBytes)).toBeLessThan(MiB);
  expect(sizeOf(file)).toBeLessThan(before + MiB / 4);
});

test("a checkpoint in steps ends when another connection has written a newer one", () => {
  let steps = 0;
  const { file, database, generation } = filledDatabase((path, first) => {
    if (++steps > 1) return;
    using other = new Database(path);
    other.checkpoint(first + 2, rowsFrom(2, 3));
  });
  expect(Database.checkpointInSteps(file, generation + 1, rowsFrom(2, 2))).toBe(generation + 2);
  expect(database.get(Uint8Array.of(2, 39))?.[0]).toBe(3);
});

test("a stop reports a flush that fails, and a failed store gets no checkpoint", async () => {
  for (const failsAtStop of [true, false]) {
    const folder = temporaryFolder();
    const store = open(folder);
    put(store, "a");
    const mend = breakStore();
    const failing = failsAtStop ? store.close() : store.flushed();
    await codedError(() => failing.finally(mend), "STORE_FAILED");
    if (!failsAtStop) await store.close();
    expect(listJournals(folder)).toHaveLength(1);
  }
});

test("a large store that stops during a vacuum waits for it, and leaves no seal", async () => {
  const folder = temporaryFolder();
  checkpointWithoutThread(folder);
  const vacuum = Promise.withResolvers<void>();
  using started = vi.spyOn(CheckpointThread.prototype, "vacuum").mockReturnValue(vacuum.promise);
  using stopped = vi.spyOn(CheckpointThread.prototype, "stop");
  const store = open(folder, { vacuumDelayMs: 1 });
  put(store, "a", 23 * MiB);
  put(store, "b", 10 * MiB);
  store.transaction((tx) => tx.remove(Buffer.from("b")));
  await expect.poll(() => started).toHaveBeenCalled();
  await store.flushed();
  const closed = store.close();
  await new Promise(setImmediate);
  expect(() => store.get(Buffer.from("c"))).toThrow("the store is closed");
  expect(stopped).not.toHaveBeenCalled();
  vacuum.resolve();
  await closed;
  expect(hasStopRecord(folder)).toBe(false);
});
