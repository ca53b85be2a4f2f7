import { expect, onTestFinished, test, vi } from "vitest";
import { listJournals } from "../../../src/host/store/journal.ts";
import { CheckpointThread } from "../../../src/host/store/checkpoint-thread.ts";
import { Database, databaseFile } from "../../../src/host/store/database.ts";
import { openStore } from "../../../src/host/store/store.ts";
import { systemClock } from "../../../src/host/system.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

test("a large database is written once three memtables are full, or one has waited", async () => {
  const folder = temporaryFolder();
  Database.create(`${folder}/${databaseFile}`, (tx) =>
    tx.put(Buffer.of(0), Buffer.alloc(50 * 2 ** 20)),
  );
  const store = openStore(folder, { memtableBytes: 1 });
  const writes = vi.spyOn(CheckpointThread.prototype, "write");
  const timers = vi.spyOn(systemClock, "after");
  onTestFinished(() => store.close().finally(() => vi.restoreAllMocks()));
  const put = (at: number) => store.transaction((tx) => tx.put(Buffer.of(at), Buffer.of(at)));
  const untilWritten = () =>
    expect.poll(() => listJournals(folder).length, { timeout: 5_000 }).toBe(1);
  for (const at of [1, 2, 3]) put(at);
  expect(writes).not.toHaveBeenCalled();
  put(4);
  await untilWritten();
  put(5);
  expect(writes).toHaveBeenCalledOnce();
  timers.mock.calls.findLast(([delayMs]) => delayMs === 10_000)![1]();
  await untilWritten();
  expect(writes).toHaveBeenCalledTimes(2);
});
