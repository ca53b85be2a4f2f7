import { closeSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { CheckpointThread } from "../../../src/host/store/checkpoint-thread.ts";
import { Database, databaseFile } from "../../../src/host/store/database.ts";
import { codedError } from "../../support/coded-error.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { holdFile } from "../../../src/host/disk/held-file.ts";

function createStore() {
  const path = join(temporaryFolder(), databaseFile);
  Database.create(path);
  const file = holdFile(path);
  onTestFinished(() => closeSync(file.descriptor));
  const thread = new CheckpointThread(file);
  onTestFinished(() => thread.stop());
  return { thread, checkpoint: () => thread.write(2 ** 33, new Uint8Array(0)) };
}

test("stores that take turns share a thread, and concurrent ones get their own", async () => {
  const started = vi.fn();
  process.on("worker", started);
  onTestFinished(() => void process.off("worker", started));
  const stores = [createStore(), createStore()];
  for (const store of stores) await store.checkpoint();
  expect(started).toHaveBeenCalledTimes(1);
  await Promise.all(stores.map((store) => store.checkpoint()));
  expect(started).toHaveBeenCalledTimes(2);
});

test("closing a store interrupts only its own checkpoint", async () => {
  const [closing, busy, later] = [createStore(), createStore(), createStore()];
  const running = busy.checkpoint();
  await Promise.all([codedError(closing.checkpoint, "SHUTTING_DOWN"), closing.thread.stop()]);
  await expect(Promise.all([running, later.checkpoint()])).resolves.toHaveLength(2);
});
