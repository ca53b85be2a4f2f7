/** A journal is removed only when the database has its transactions, or none of them was acknowledged. */
import { cpSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import type { Store } from "../../../src/core/ports.ts";
import { CheckpointThread } from "../../../src/host/store/checkpoint-thread.ts";
import { Database, databaseFile } from "../../../src/host/store/database.ts";
import { listJournals } from "../../../src/host/store/journal.ts";
import { checkStore } from "../../../src/host/store/store-folder.ts";
import { openStore, type StoreOptions } from "../../../src/host/store/store.ts";
import { codedError } from "../../support/coded-error.ts";
import { silentLog } from "../../../harness/silent-log.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { takeViolations } from "../../support/violations.ts";

function open(folder: string, options?: StoreOptions): Store {
  const store = openStore(folder, options);
  onTestFinished(() => store.close());
  return store;
}

function put(store: Store, key: string): void {
  store.transaction((tx) => tx.put(Buffer.from(key), Buffer.from(key)));
}

function keysOf(store: Store): string[] {
  const rows = store.range({ from: Uint8Array.of(0), to: Uint8Array.of(255) });
  return Array.from(rows, ({ key }) => Buffer.from(key).toString());
}

async function emptyStore(): Promise<string> {
  const folder = temporaryFolder();
  await openStore(folder).close();
  return folder;
}

test("a checkpoint that has written nothing drops no journal", async () => {
  const folder = temporaryFolder();
  const warn = vi.fn<() => void>();
  const store = open(folder, { memtableBytes: 1, log: { ...silentLog, warn } });
  {
    using inThread = vi.spyOn(CheckpointThread.prototype, "write").mockResolvedValue(0);
    using atStop = vi.spyOn(Database.prototype, "checkpoint").mockReturnValue(0);
    for (const key of ["a", "b"]) put(store, key);
    await expect.poll(() => warn).toHaveBeenCalled();
    expect(keysOf(store)).toEqual(["a", "b"]);
    await store.close();
    for (const spy of [inThread, atStop]) expect(spy).toHaveBeenCalled();
  }
  expect(takeViolations()).toEqual(["a journal is dropped only after its checkpoint"]);
  expect(keysOf(open(folder))).toEqual(["a", "b"]);
});

test("a start with the result of an earlier check discards no journal", async () => {
  const [folder, killed] = [await emptyStore(), temporaryFolder()];
  const checked = new Map([[killed, checkStore(folder)!]]);
  const store = open(folder);
  put(store, "a");
  await store.flushed();
  cpSync(folder, killed, { recursive: true });
  await codedError(() => openStore(killed, { checked }), "INTERNAL");
  expect(takeViolations()).toEqual(["a start discards no acknowledged write"]);
  expect(listJournals(killed)).toHaveLength(1);
  expect(keysOf(open(killed))).toEqual(["a"]);
});

test.for(["at once", "in steps"])("a late checkpoint %s undoes no newer one", async (how) => {
  const file = join(await emptyStore(), databaseFile);
  using database = new Database(file);
  const [first, key] = [database.generation, Uint8Array.of(1)];
  const checkpoint = (generation: number, value: number): number => {
    const changes = [{ key, value: Uint8Array.of(value) }];
    return how === "at once"
      ? database.checkpoint(generation, changes)
      : Database.checkpointInSteps(file, generation, changes);
  };
  expect(checkpoint(first + 2, 1)).toBe(first + 2);
  for (const late of [first + 1, first + 2]) expect(checkpoint(late, 2)).toBe(first + 2);
  expect(database.get(key)).toEqual(Uint8Array.of(1));
});
