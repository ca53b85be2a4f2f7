import { expect, test, vi } from "vitest";
import { CheckpointThread } from "../../../src/host/store/checkpoint-thread.ts";
import { Database } from "../../../src/host/store/database.ts";
import { openStore } from "../../../src/host/store/store.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

test("a writer that overtakes the thread's checkpoint holds no snapshot that would block it", async () => {
  const thread = Promise.withResolvers<number>();
  using _ = vi.spyOn(CheckpointThread.prototype, "write").mockReturnValue(thread.promise);
  const store = openStore(temporaryFolder(), { memtableBytes: 1 });
  using checkpoints = vi.spyOn(Database.prototype, "checkpoint");
  using holds = vi.spyOn(Database.prototype, "holdSnapshot");
  for (let index = 1; index <= 20; index++)
    store.transaction((tx) => tx.put(Uint8Array.of(index), Uint8Array.of(index)));
  expect(checkpoints).toHaveBeenCalled();
  const lastHold = holds.mock.lastCall;
  thread.reject(new Error("stopped"));
  await store.close();
  expect(lastHold).toEqual([false]);
});
