import { existsSync, writeFileSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { expect, test } from "vitest";
import type { ContentStore } from "../../../../src/features/files/content-store.ts";
import { InputCache } from "../../../../src/features/programs/jobs/worker/input-cache.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";

const { signal } = new AbortController();
const input = (cid: string) => ({ cid, name: cid, bytes: 0 });

/** With room for one byte. */
async function cacheIn(folder: string, write: ContentStore["write"]): Promise<InputCache> {
  const cache = new InputCache({ folder, bytesMax: 1, content: { write }, signal });
  await cache.start([]);
  return cache;
}

test("inputs are removed by their real size, whatever their submitter says", async () => {
  const folder = temporaryFolder();
  const cache = await cacheIn(folder, async (_cid, path, { onWritten }) => {
    writeFileSync(path, "12");
    onWritten?.(2);
  });
  await cache.use(input("a"), "submitter", signal);
  await cache.release(["a"]);
  expect(await readdir(folder)).toEqual([]);
});

test("an input that is still written when its job is cancelled does not disturb other jobs", async () => {
  const folder = temporaryFolder();
  const arrived = Promise.withResolvers<void>();
  const cache = await cacheIn(folder, async (cid, path, { onWritten }) => {
    onWritten?.(2);
    if (cid === "large") await arrived.promise;
    writeFileSync(path, "12");
  });
  const cancelled = new AbortController();
  const large = cache.use(input("large"), "submitter", cancelled.signal);
  cancelled.abort(new Error("cancelled"));
  await expect(large).rejects.toThrow("cancelled");
  const path = await cache.use(input("small"), "submitter", signal);
  await cache.release(["small"]);
  expect(existsSync(path)).toBe(false);
  arrived.resolve();
  expect(existsSync(await cache.use(input("large"), "submitter", signal))).toBe(true);
});
