import {
  closeSync,
  cpSync,
  globSync,
  readFileSync,
  renameSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import type { Store } from "../../../src/core/ports.ts";
import { PackFiles } from "../../../src/features/files/shares/blocks/pack-files.ts";
import { checkHeld, holdFile } from "../../../src/host/disk/held-file.ts";
import { openStore } from "../../../src/host/store/store.ts";
import { breakStore } from "../../support/break-store.ts";
import { needsUnix } from "../../support/skipping.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

const lost = { code: "STORE_LOST" };
const key = Uint8Array.of(1);

function put(store: Store, value: number): Promise<void> {
  store.transaction((tx) => tx.put(key, Uint8Array.of(value)));
  return store.flushed();
}

function open(folder: string): Store {
  const store = openStore(folder);
  onTestFinished(() => store.close());
  return store;
}

async function written(pattern: string): Promise<{ folder: string; store: Store; path: string }> {
  needsUnix("deleting open files");
  const folder = join(temporaryFolder(), "store");
  const store = open(folder);
  await put(store, 1);
  return { folder, store, path: join(folder, globSync(pattern, { cwd: folder })[0] ?? pattern) };
}

test.for([".", "data.db", "data.db-wal", "journal-*"])(
  "no write is confirmed after a copy has replaced %s",
  async (pattern) => {
    const { store, path } = await written(pattern);
    renameSync(path, `${path}.old`);
    cpSync(`${path}.old`, path, { recursive: true });
    await expect(async () => put(store, 2)).rejects.toMatchObject(lost);
  },
);

test.for(["data.db-wal", "journal-*"])(
  "a store without its %s confirms nothing, and saves its writes",
  async (pattern) => {
    const { folder, store, path } = await written(pattern);
    rmSync(path);
    await expect(store.flushed()).rejects.toMatchObject(lost);
    await store.close();
    expect(open(folder).get(key)).toEqual(Uint8Array.of(1));
  },
);

test.for(["data.db", "journal-*"])("an older %s is noticed in the same file", async (pattern) => {
  const { folder, store, path } = await written(pattern);
  const older = readFileSync(path);
  if (pattern === "data.db") await store.close();
  const current = pattern === "data.db" ? open(folder) : store;
  await put(current, 2);
  // File times are coarse.
  await expect
    .poll(() => {
      writeFileSync(path, older);
      return current.flushed().catch((error: unknown) => error);
    })
    .toMatchObject(lost);
});

test.for<[string, string, (bytes: Buffer) => Buffer]>([
  ["zeroed", "STORE_DAMAGED", (bytes) => bytes.fill(0, 0, 4_096)],
  ["emptied", "STORE_LOST", (bytes) => bytes.subarray(0, 0)],
])("a journal that is %s fails with %s, and its writes are saved", async ([, code, change]) => {
  const { folder, store, path } = await written("journal-*");
  writeFileSync(path, change(readFileSync(path)));
  await expect(store.flushed()).rejects.toMatchObject({ code });
  await store.close();
  expect(open(folder).get(key)).toEqual(Uint8Array.of(1));
});

test("a flush that fails during a stop is no loss, and fails the stop", async () => {
  const store = openStore(temporaryFolder());
  store.transaction((tx) => tx.put(key, key));
  const mend = breakStore();
  await expect(store.close().finally(mend)).rejects.toMatchObject({ code: "STORE_FAILED" });
});

test("touching a database raises no alarm", async () => {
  const { store, path } = await written("data.db");
  utimesSync(path, 1, 1);
  await expect(put(store, 2)).resolves.toBeUndefined();
});

test("a file that the system renumbers is not lost", () => {
  const path = join(temporaryFolder(), "file");
  writeFileSync(path, "");
  const file = holdFile(path);
  onTestFinished(() => closeSync(file.descriptor));
  const former = { dev: 1n, ino: 1n };
  expect(() => checkHeld({ ...file, idByPath: former, idByDescriptor: former })).not.toThrow();
});

test("a complete pack is missed, unless it was collected", async () => {
  const folder = temporaryFolder();
  const packs = await PackFiles.open(folder);
  onTestFinished(() => packs.close());
  for (const id of [1, 2, 3]) await packs.openForAppend(id, 0);
  await packs.remove([1]);
  packs.checkFiles();
  rmSync(join(folder, "00000002.pack"));
  expect(() => packs.checkFiles()).toThrow("00000002.pack was deleted");
});
